using System.Collections.Concurrent;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.States;
using Orleans.Runtime.Placement;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Chooses among the silos that have the grain's class and provider: the silo that Orleans' placement hint names, else
/// the silo of the last known leader, else any. A wrong guess of the leader costs a hop and nothing else, so no silo is
/// called and nothing is waited for. Grains do not follow leaders that gather on one silo.
/// </summary>
internal sealed class RaftPlacementDirector(
    IFeatureHost raft,
    IClusterManifestProvider manifests,
    IOptions<ClusterOptions> cluster,
    PerProvider<GroupRouter> routers
) : IPlacementDirector
{
    private readonly ConcurrentDictionary<string, GroupRouter> _routers = new(StringComparer.Ordinal);

    /// <inheritdoc/>
    public async Task<SiloAddress> OnAddActivation(
        PlacementStrategy strategy,
        PlacementTarget target,
        IPlacementContext context
    )
    {
        var candidates = PreferWithProvider(context.GetCompatibleSilos(target), target.GrainIdentity.Type);
        if (IPlacementDirector.GetPlacementHint(target.RequestContextData, candidates) is { } hint)
        {
            return hint;
        }

        var leader = await LeaderSiloAsync((RaftPlacement)strategy, target.GrainIdentity);
        return leader is not null && candidates.Contains(leader)
            ? leader
            : candidates[Platform.Current.Random.Next(candidates.Length)];
    }

    // If no silo has the provider, any silo is chosen; the activation then fails with Orleans' error that names it.
    private SiloAddress[] PreferWithProvider(SiloAddress[] compatible, GrainType type)
    {
        var manifestOf = manifests.Current.Silos;
        var preferred = Array.FindAll(compatible, silo =>
            !manifestOf.TryGetValue(silo, out var manifest)
            || RaftPlacement.PropertiesOn(manifest, type)?.Properties.ContainsKey(RaftPlacement.NoProviderProperty)
                is not true
        );
        return preferred.Length > 0 ? preferred : compatible;
    }

    // A silo that only places grains need not have their provider.
    private GroupRouter RouterOf(string provider) =>
        routers.Find(provider) ?? new(cluster.Value.ServiceId, provider, raft.Groups);

    private async Task<SiloAddress?> LeaderSiloAsync(RaftPlacement placement, GrainId grain)
    {
        if (raft.Groups.Find(placement.ProviderName) is null)
        {
            return null;
        }

        var router = _routers.GetOrAdd(placement.ProviderName, RouterOf);
        var location = await router.LocateAsync(grain, placement.StateName, CancellationToken.None);
        if (raft.PlaceGrain(location.Group.Id) is { } spread)
        {
            return raft.Peers.FindActive(spread);
        }

        if (
            raft.TryFind(location.Group.Id, out var runtime)
            && runtime.Descriptor.SiloOf(runtime.Client.Leader) is { } silo
        )
        {
            return raft.Peers.FindActive(silo);
        }

        return null;
    }
}
