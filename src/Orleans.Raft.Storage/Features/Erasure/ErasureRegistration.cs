using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>Registers a provider's part in erasures.</summary>
internal static class ErasureRegistration
{
    /// <summary>Adds it, and with the first one what all providers of a silo share.</summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="name">The provider.</param>
    /// <param name="longestLifeOf">How long a row outlives a retention at most.</param>
    public static void AddErasures(
        this IServiceCollection services,
        string name,
        Func<TimeSpan, TimeSpan?> longestLifeOf
    )
    {
        RaftErasures.AddTo(services);
        services.AddSingleton(silo =>
        {
            var parts = new ProviderParts(silo, name);
            var options = parts.Options;
            return new ErasedStates(
                name,
                parts.Router,
                parts.Own<StateAccess>(),
                parts.Own<LocalIndexes>(),
                parts.Own<ReservationGroups>(),
                parts.Time
            )
            {
                RequireWhole = () => MoveHost.RequireWhole(silo, name),
                IsWhole = () => MoveHost.IsWhole(silo, name),
                KeyRetention = options.Move is null ? longestLifeOf(options.ClearedStateRetention) : null,
                FeedRetention = longestLifeOf(options.ChangeRetention),
            };
        });
    }

    /// <summary>See <see cref="ErasureFinder.FindForProviderAsync"/>; none outside a cluster.</summary>
    public static Task<ErasureEntry[]> FindForRestoreAsync(
        IServiceProvider silo,
        string provider,
        DateTimeOffset since,
        Func<ErasureEntry, bool> isLater,
        CancellationToken cancellationToken
    ) =>
        ClusterMetadataStore.Of(silo) is null
            ? Task.FromResult<ErasureEntry[]>([])
            : silo.GetRequiredService<ErasureFinder>()
                .FindForProviderAsync(provider, since, isLater, cancellationToken);
}
