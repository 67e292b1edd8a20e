using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Rows;

/// <summary>The options that every <see cref="RowFamily"/> has.</summary>
/// <param name="Source">The name of the public options class that they come from, for errors.</param>
/// <param name="Groups">The number of groups, or -1 to leave it to the cluster. Groups split if it is raised.</param>
/// <param name="ReplicationFactor">The replicas of each group.</param>
/// <param name="RequestTimeout">Null for <see cref="RaftOptions.RequestTimeout"/>.</param>
internal sealed record RowFamilyOptions(string Source, int Groups, int ReplicationFactor, TimeSpan? RequestTimeout)
{
    /// <inheritdoc cref="RaftGroupFamily.MaxCommandBytes"/>
    public int MaxCommandBytes { get; init; }
}

/// <summary>Registers a <see cref="RowFamily"/>, as a service whose key is its name.</summary>
internal static partial class RowFamilyRegistration
{
    // An upper bound for a page or a command, with the longest key and the headers of all layers.
    private const int LargestMessage = 2 * RowRangeReader.PageBytes;

    /// <summary>Whether a family is registered.</summary>
    public static bool HasRowFamily(this IServiceCollection services, string name) =>
        services.Any(service => service.ServiceType == typeof(RowFamily) && name.Equals(service.ServiceKey));

    /// <summary>Adds a family with its groups, the check of its options and its part in backups.</summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="name">The family's name. Must never change, since stored data is found by it.</param>
    /// <param name="machine">Applies its commands.</param>
    /// <param name="optionsOf">Gets its options as they are now, from the silo's start on.</param>
    /// <param name="backupOf">Gets its part in backups. By default, that has all rows as they are.</param>
    public static IServiceCollection AddRowFamily(
        this IServiceCollection services,
        string name,
        IRowMachine machine,
        Func<IServiceProvider, RowFamilyOptions> optionsOf,
        Func<IServiceProvider, IBackupFamily>? backupOf = null
    )
    {
        services.AddRaft();
        services.AddRaftEngine();

        // Runs before the groups' validator, whose errors would name options that the user has not set.
        services.Insert(
            0,
            ServiceDescriptor.Transient<IConfigurationValidator>(provider => new Validator(provider, optionsOf))
        );
        services.AddKeyedSingleton(name, (provider, _) =>
            new RowFamily(name, provider.GetRequiredService<IRaftGroupFactory>(), ClusterMetadataStore.Of(provider))
        );
        services.AddBackupFamily(
            backupOf
                ?? (
                    provider => new RowBackupFamily(
                        provider.GetRequiredKeyedService<RowFamily>(name),
                        SiloTime.Of(provider)
                    )
                )
        );
        return services.AddSingleton(provider =>
        {
            var options = optionsOf(provider);
            RefuseStorageOfSameName(provider, name);
            return new RaftGroupFamily(
                name,
                new RaftGroupOptions
                {
                    Groups = options.Groups,
                    ReplicationFactor = options.ReplicationFactor,
                    RequestTimeout = options.RequestTimeout,
                },
                (_, origin) => new SplitMachine(origin, new SlotMachine(origin, machine))
            )
            {
                MaxCommandBytes = options.MaxCommandBytes,
                Splitting = new FamilySplitting(() => optionsOf(provider).Groups, machine.WhyNeverSplit)
                {
                    IsRestoring = () => ClusterMetadataStore.IsRestoring(provider),
                },
            };
        });
    }

    /// <summary>Lets leaders propose what <see cref="IRowMachine.FindWork"/> finds, at an interval.</summary>
    public static IServiceCollection AddRowWork(this IServiceCollection services, string name, TimeSpan interval)
    {
        services.TryAddKeyedSingleton(name, (provider, _) =>
            ActivatorUtilities.CreateInstance<RowWork>(
                provider,
                provider.GetRequiredKeyedService<RowFamily>(name),
                interval
            )
        );
        return services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(provider =>
            provider.GetRequiredKeyedService<RowWork>(name)
        );
    }

    /// <summary>Refuses an option that is out of its range.</summary>
    /// <exception cref="OrleansConfigurationException">It is.</exception>
    public static void Check<T>(string source, string option, T value, T least, T most)
        where T : IComparable<T>
    {
        if (value.CompareTo(least) < 0 || value.CompareTo(most) > 0)
        {
            throw new OrleansConfigurationException($"{source}: {option} is {value}; it must be {least} to {most}.");
        }
    }

    // Checked here because groups are created before options are validated, and two families can't share a name.
    private static void RefuseStorageOfSameName(IServiceProvider services, string name)
    {
        var keyed = services.GetRequiredService<IServiceProviderIsKeyedService>();
        if (keyed.IsKeyedService(typeof(IStateList), name))
        {
            throw new OrleansConfigurationException(
                $"The Raft grain storage '{name}' has a name that is reserved for other groups. Give it another name."
            );
        }
    }

    [LoggerMessage(
        EventId = 1,
        Level = LogLevel.Warning,
        Message = "{Options}: RequestTimeout is {RequestTimeout}, and grain calls are given up after "
            + "SiloMessagingOptions.ResponseTimeout = {ResponseTimeout}: callers will not hear how a write ended"
    )]
    private static partial void LogLongBudget(
        ILogger logger,
        string options,
        TimeSpan requestTimeout,
        TimeSpan responseTimeout
    );

    private sealed class Validator(IServiceProvider services, Func<IServiceProvider, RowFamilyOptions> optionsOf)
        : IConfigurationValidator
    {
        public void ValidateConfiguration()
        {
            var (source, groups, factor, timeout) = optionsOf(services);
            var second = TimeSpan.FromSeconds(1);
            if (groups != FamilySettings.AutomaticGroups)
            {
                Check(source, nameof(RowFamilyOptions.Groups), groups, 1, SlotMap.Count);
            }

            Check(source, nameof(RowFamilyOptions.ReplicationFactor), factor, 1, 9);
            Check(source, nameof(RowFamilyOptions.RequestTimeout), timeout ?? second, second, TimeSpan.FromMinutes(5));
            var raft = services.GetRequiredService<IOptions<RaftOptions>>().Value;
            if (raft.LaneWindowBytes < LargestMessage)
            {
                throw new OrleansConfigurationException(
                    $"{nameof(RaftOptions)}.{nameof(RaftOptions.LaneWindowBytes)} is {raft.LaneWindowBytes}; with the "
                        + $"groups of {source} it must be {LargestMessage} or more."
                );
            }

            var response = services.GetRequiredService<IOptions<SiloMessagingOptions>>().Value.ResponseTimeout;
            var budget = timeout ?? raft.RequestTimeout;
            if (budget >= response)
            {
                LogLongBudget(services.GetRequiredService<ILogger<RowFamily>>(), source, budget, response);
            }
        }
    }
}
