using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Hosting;

/// <summary>Applies the <see cref="DataDirectoryRules"/> to a silo, before it creates any file.</summary>
internal sealed class DataDirectoryCheck(IServiceProvider services) : ILifecycleParticipant<ISiloLifecycle>
{
    private RaftOptions Settings => OptionsOf<RaftOptions>();

    private bool IsDevelopment => services.GetService<IHostEnvironment>()?.IsDevelopment() is true;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(DataDirectoryCheck), SiloStages.CheckDirectory, _ =>
            services.GetService<ILogStoreFactory>() is StorageEngine && FindRefusal() is { } refusal
                ? throw new OrleansConfigurationException(refusal)
                : Task.CompletedTask
        );

    private string? FindRefusal()
    {
        var rules = Describe();
        if (Settings.InMemory)
        {
            var key = $"{RaftSectionValidator.RaftSection}:{nameof(Settings.InMemory)}";
            return !IsDevelopment && bool.TryParse(services.GetService<IConfiguration>()?[key], out var isSet) && isSet
                ? rules.FindUnusedData(key)
                : null;
        }

        // A silo with a directory of its own may be a holder whose key HoldsReplicas is the misspelled one.
        var mayKeepData = rules.KeepsData || (rules.Configured is not null && Settings.HoldsReplicas is not false);
        if (rules.HasData)
        {
            return null;
        }

        if (mayKeepData && services.GetService<MistypedSettings>()?.KeyRefusal is { } refusal)
        {
            return refusal;
        }

        return rules.FindRefusal();
    }

    private DataDirectoryRules Describe()
    {
        var silo = services.GetRequiredService<ILocalSiloDetails>();
        var voters = services.GetService<ClusteringVoters>();
        var votes = voters?.SeenBy(silo.Name).Contains(silo.Name, StringComparer.OrdinalIgnoreCase) is true;
        var rules = new DataDirectoryRules(silo.Name, OptionsOf<ClusterOptions>().ServiceId, Settings.DataDirectory)
        {
            KeepsData = Holds(silo.Name, voters is not null, votes) || (votes && voters!.DataDirectory is null),
            Listed = [.. Settings.InitialSilos, .. voters?.Names ?? []],
            IsDevelopment = IsDevelopment,
        };
        return services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(IFeatureHost))
            ? rules
            : rules with
            {
                Silo = voters?.OwnName ?? silo.Name,
                Configured = voters?.DataDirectory ?? Settings.DataDirectory,
                StoreFolder = DataDirectoryRules.TableFolder,
                KeepsData = votes,
            };
    }

    // Without any list of silos, a silo founds a cluster of its own.
    private bool Holds(string silo, bool hasVoters, bool votes) =>
        Settings.HoldsReplicas is true
        || Settings.InitialSilos.Contains(silo)
        || (Settings.InitialSilos.Count == 0 && (hasVoters ? votes : Settings.HoldsReplicas is null));

    private TOptions OptionsOf<TOptions>()
        where TOptions : class => services.GetRequiredService<IOptions<TOptions>>().Value;
}
