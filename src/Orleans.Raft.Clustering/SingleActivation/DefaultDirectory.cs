using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.Hosting;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Makes Orleans' distributed grain directory the default, which is the only one that keeps a grain's entry while silos
/// join and leave. A later call may still add another clustering or another default directory, and Orleans' registration
/// can't be taken back. So this class lets Orleans register the directory in a collection of its own, and adds services
/// that decide when they are created.
/// </summary>
internal static class DefaultDirectory
{
    private const string Name = GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY;
    private const string UnusedName = "raft-unused";

    /// <summary>Whether the silo's default directory is the distributed one.</summary>
    public static bool IsDistributed(IServiceProvider services) =>
        services.GetKeyedService<IGrainDirectory>(Name)?.GetType().Name == OrleansInternals.Directory;

    /// <summary>Adds the directory.</summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="isWanted">Whether the silo uses Raft clustering.</param>
    public static void AddTo(IServiceCollection services, Func<IServiceProvider, bool> isWanted)
    {
        var orleans = new Registrations();
#pragma warning disable ORLEANSEXP003 // Experimental in Orleans 10.
        orleans.AddDistributedGrainDirectory();
#pragma warning restore ORLEANSEXP003
        var directory = orleans
            .Services.Single(static one =>
                one.ServiceType.IsAssignableTo(typeof(IGrainDirectory)) && !one.IsKeyedService
            )
            .ServiceType;
        var used = new ServiceCollection().AddGrainDirectory(Name, static (_, _) => new Unused());
        var unused = new ServiceCollection().AddGrainDirectory(UnusedName, static (_, _) => new Unused());
        foreach (
            var part in orleans.Services.Where(one =>
                one.ServiceType != directory && used.All(other => other.ServiceType != one.ServiceType)
            )
        )
        {
            services.TryAdd(part);
        }

        // These two come first, so that the application's own registrations win.
        services.Insert(
            0,
            ServiceDescriptor.Singleton(directory, provider =>
                IsUsed(provider) ? ActivatorUtilities.CreateInstance(provider, directory) : null!
            )
        );
        services.Insert(
            0,
            ServiceDescriptor.KeyedSingleton(Name, (provider, _) =>
                IsUsed(provider) ? (IGrainDirectory)provider.GetRequiredService(directory) : null!
            )
        );

        // If the application has added the distributed directory under a name, that registration starts it.
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(provider =>
            IsUsed(provider) && services.Count(one => one.ServiceType == directory) == 1
                ? new BriefHandOver(
                    (ILifecycleParticipant<ISiloLifecycle>)provider.GetRequiredService(directory),
                    SiloTime.Of(provider)
                )
                : Clustering.IdleService.Instance
        );

        // Orleans lists the names of all directories, and needs a directory for each name.
        services.Add(unused.Single(static one => one.IsKeyedService));
        services.AddSingleton(NameIn(used).ServiceType, provider =>
            NameIn(IsUsed(provider) ? used : unused).ImplementationFactory!(provider)
        );

        bool IsUsed(IServiceProvider provider) =>
            isWanted(provider)
            && services.Count(static one => one.ServiceType == typeof(IGrainDirectory) && one.ServiceKey is Name) == 1;
    }

    private static ServiceDescriptor NameIn(IServiceCollection registered) =>
        registered.Single(static one =>
            !one.IsKeyedService && one.ServiceType != typeof(ILifecycleParticipant<ISiloLifecycle>)
        );

    private sealed class Registrations : ISiloBuilder
    {
        public IServiceCollection Services { get; } = new ServiceCollection();

        public IConfiguration Configuration { get; } = new ConfigurationBuilder().Build();
    }

    /// <summary>A directory that no grain class names.</summary>
    private sealed class Unused : IGrainDirectory
    {
        public Task<GrainAddress?> Register(GrainAddress address) => Task.FromResult<GrainAddress?>(address);

        public Task<GrainAddress?> Lookup(GrainId grainId) => Task.FromResult<GrainAddress?>(null);

        public Task Unregister(GrainAddress address) => Task.CompletedTask;

        public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;
    }
}
