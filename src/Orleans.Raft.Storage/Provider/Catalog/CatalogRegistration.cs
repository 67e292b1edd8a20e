using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Erasure;
using Orleans.Raft.Storage.Expiry;
using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Registers a provider's catalog, and its part in backups of the whole cluster.</summary>
internal static class CatalogRegistration
{
    public static void AddCatalog(this IServiceCollection services, string name)
    {
        services.AddPart(name, Create);
        services.AddPart<IRaftStorageCatalog>(name, static parts => parts.Own<RaftStorageCatalog>());
        services.AddPart<IRaftStateReader>(name, static parts => parts.Own<RaftStorageCatalog>());
        services.AddPart(name, CreateClientReads);
        services.AddPart<IStateList>(name, static parts => new StateList(parts.Own<RaftStorageCatalog>()));
        services.AddBackupFamily(silo => CreateBackupFamily(new(silo, name)));
    }

    private static RaftStorageCatalog Create(ProviderParts parts)
    {
        var options = parts.Options;
        var router = parts.Router;
        var release = parts.Own<Release>();
        var access = parts.Own<StateAccess>();
        return new RaftStorageCatalog(
            parts.Name,
            router,
            parts.Serializers,
            new GrainIdParseRepair(parts.Silo.GetService<IClusterManifestProvider>()),
            options.MaxStateSize,
            parts.Time,
            parts.Own<LocalIndexes>().Declared,
            parts.Own<IIndexReader>()
        )
        {
            Foreign = parts.Own<StateCopier>(),
            Importer = parts.Own<StateImporter>(),
            History = new(release, router),
            Access = access,
            Feed = new(router, access, options.ChangeRetention, parts.Time),
            Resolve = state => FollowedState.Resolve(state, parts.Name, parts.Silo),
            Unique = parts.Own<UniqueImports>(),
            Rewriter = new(release, router, parts.Own<PayloadGuard>(), options.MaxStateSize),
            RequireWhole = () => MoveHost.RequireWhole(parts.Silo, parts.Name),
            Expiry = ExpiryRegistration.Find(parts),
            FindErasuresAsync = (backup, token) =>
                ErasureRegistration.FindForRestoreAsync(
                    parts.Silo,
                    parts.Name,
                    backup.Earliest,
                    backup.Precedes,
                    token
                ),
        };
    }

    private static ClientReads CreateClientReads(ProviderParts parts) =>
        new(
            parts.Name,
            parts.Options,
            parts.Own<LocalIndexes>().Declared,
            parts.Own<RaftStorageCatalog>(),
            parts.Own<IIndexReader>(),
            new(parts.Serializers, parts.Shared<Serialization.Serializer>())
        );

    private static StateBackupFamily CreateBackupFamily(ProviderParts parts) =>
        new(
            parts.Name,
            parts.Own<RaftStorageCatalog>(),
            parts.Router,
            parts.Options,
            parts.Own<RestoredIndexes>(),
            parts.Time
        );

    private sealed class StateList(RaftStorageCatalog catalog) : IStateList
    {
        public IAsyncEnumerable<RaftStateRecord> ReadAllAsync(CancellationToken cancellationToken) =>
            catalog.ReadStoredAsync(StateRange.All, RaftReadOptions.Linearizable, cancellationToken);
    }
}
