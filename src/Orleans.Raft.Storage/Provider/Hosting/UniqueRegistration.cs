using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Registers what a provider's unique indexes need, each as a service under the provider's name.</summary>
internal static class UniqueRegistration
{
    public static void AddUniqueIndexes(this IServiceCollection services, string name)
    {
        services.TryAddKeyedSingleton(name, (provider, _) => new ReservationGroups(Get<IndexGroups>(provider)));
        services.TryAddKeyedSingleton<IIndexShortcut>(name, (provider, _) =>
            new UniqueLookup(Get<ReservationGroups>(provider))
        );
        services.TryAddKeyedSingleton(name, (provider, _) =>
            new UniqueWrites(
                Get<ReservationGroups>(provider),
                Get<LocalIndexes>(provider),
                Get<GroupRouter>(provider),
                new(Get<IndexGroups>(provider), HasWork(provider, name) ? Get<IndexBuilder>(provider) : null)
            )
        );
        services.TryAddKeyedSingleton(name, (provider, _) =>
            new UniqueImports(
                Get<UniqueWrites>(provider),
                Get<ReservationGroups>(provider),
                Get<StateSerializers>(provider)
            )
        );
        services.TryAddKeyedSingleton(name, (provider, _) =>
            new UniqueWork(
                Get<ReservationGroups>(provider),
                Get<LocalIndexes>(provider),
                ActivatorUtilities.CreateInstance<IndexPeers>(provider, name),
                () => ClusterMetadataStore.IsRestoring(provider),
                provider.GetRequiredService<IFeatureHost>(),
                provider.GetSummarizedLog<IndexBuilder>()
            )
        );
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(provider => new Start(provider, name));
        services.AddSingleton<IHealthFindings>(provider => new Start(provider, name));

        T Get<T>(IServiceProvider provider)
            where T : notnull => provider.GetRequiredKeyedService<T>(name);
    }

    /// <summary>Whether this silo declares a unique index for the provider.</summary>
    public static bool IsDeclared(IServiceProvider services, string name) =>
        services.GetRequiredKeyedService<LocalIndexes>(name).All.Any(static index => index.Stored.IsUnique);

    private static bool HasWork(IServiceProvider services, string name) =>
        IFamilyCatalog.Of(services.GetRequiredService<IRaftGroupFactory>()).IsOfCluster && IsDeclared(services, name);

    private sealed class Start(IServiceProvider services, string name)
        : ILifecycleParticipant<ISiloLifecycle>,
            IHealthFindings
    {
        private UniqueWork? Work =>
            field ??= HasWork(services, name) ? services.GetRequiredKeyedService<UniqueWork>(name) : null;

        public IEnumerable<Finding> Find() => Work?.Find() ?? [];

        public void Participate(ISiloLifecycle observer) => Work?.Participate(observer);
    }
}
