namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// In a healed cluster, no replica could move to a zone that has fewer of its group's other replicas. Pinned groups
/// stay, and so do disputed ones, where a move could delete the only intact replica.
/// </summary>
internal static class ZoneCheck
{
    public static Task AwaitAsync(SimCluster cluster) =>
        cluster.World.UntilAsync("the replicas are not spread over the zones", Health.Limit, () =>
            cluster.Mix.Zones == 0 ? null : FindCrowded(cluster).FirstOrDefault()
        );

    private static IEnumerable<string> FindCrowded(SimCluster cluster) =>
        from placement in CatalogGroups.Placements(cluster.Catalog!)
        where !placement.IsPinned && !Health.IsDisputed(cluster, placement.Group)
        let zones = placement.Replicas.CountBy(one => cluster[one.Silo].Zone!).ToDictionary()
        let crowded = zones.MaxBy(static zone => zone.Value)
        from free in cluster.Present
        where
            free.HoldsReplicas && !placement.IsOn(free.Name) && zones.GetValueOrDefault(free.Zone!) < crowded.Value - 1
        select $"{placement.Group} has {crowded.Value} in {crowded.Key}, and {free.Name} in {free.Zone} could take one";
}
