using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Unique;

/// <summary>Registers the parts of a provider's unique indexes.</summary>
internal static class UniqueRegistration
{
    public static void AddUniqueIndexes(this IServiceCollection services, string name)
    {
        services.AddPart(name, static parts => new ReservationGroups(parts.Own<IndexGroups>()));
        services.AddPart<IIndexShortcut>(name, static parts => new UniqueLookup(parts.Own<ReservationGroups>()));
        services.AddPart(name, CreateWrites);
        services.AddPart(name, static parts => new UniqueImports(
            parts.Own<UniqueWrites>(),
            parts.Own<ReservationGroups>(),
            parts.Serializers
        ));
        services.AddPart(name, CreateWork);
        services.AddWork(name, static parts => HasWork(parts) ? parts.Own<UniqueWork>() : null);
    }

    /// <summary>What a provider's writes must pass; null if this silo declares no unique index for it.</summary>
    public static UniqueWrites? Find(ProviderParts parts) => IsDeclared(parts) ? parts.Own<UniqueWrites>() : null;

    private static bool IsDeclared(ProviderParts parts) =>
        parts.Own<LocalIndexes>().All.Any(static index => index.Stored.IsUnique);

    private static bool HasWork(ProviderParts parts) => parts.IsOfCluster && IsDeclared(parts);

    private static UniqueWrites CreateWrites(ProviderParts parts)
    {
        var builder = HasWork(parts) ? parts.Own<IndexBuilder>() : null;
        return new(
            parts.Own<ReservationGroups>(),
            parts.Own<LocalIndexes>(),
            parts.Router,
            new(parts.Own<IndexGroups>(), builder)
        );
    }

    private static UniqueWork CreateWork(ProviderParts parts) =>
        new(
            parts.Own<ReservationGroups>(),
            parts.Own<LocalIndexes>(),
            parts.Own<IndexPeers>(),
            () => ClusterMetadataStore.IsRestoring(parts.Silo),
            parts.Host,
            parts.Silo.GetSummarizedLog<IndexBuilder>()
        );
}
