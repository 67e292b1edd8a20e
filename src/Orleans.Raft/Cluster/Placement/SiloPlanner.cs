using System.Collections.Immutable;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Which replicas move when a silo comes into service or goes out of it.</summary>
internal static class SiloPlanner
{
    /// <summary>
    /// Plans the replicas for a silo that comes into service: one of each group that has too few, and the silo's share
    /// of each family, taken from the silos that hold the most. The meta group only gains a replica that it lacks.
    /// </summary>
    /// <param name="catalog">What is decided.</param>
    /// <param name="silo">The silo that comes.</param>
    /// <param name="configured">How many replicas a family's groups should have, as configured now.</param>
    /// <param name="errors">Makes the busy error, for a group that lacks a replica while its former replica on the silo
    /// is still leaving.</param>
    public static ImmutableArray<PlacementChange> Admit(
        Catalog catalog,
        string silo,
        Func<string, int> configured,
        IGroupErrors errors
    )
    {
        var changes = ImmutableArray.CreateBuilder<PlacementChange>();
        foreach (var family in CatalogGroups.All(catalog).GroupBy(group => group.Name, StringComparer.Ordinal))
        {
            var placements = family.Select(group => catalog.PlacementOf(group)!).ToArray();
            var free = placements.Where(placement => !placement.IsOn(silo)).ToList();
            var load = LoadOf(placements);
            load.TryAdd(silo, 0);
            var lacking = placements.Where(placement => Lacks(catalog, placement, configured)).ToArray();
            if (lacking.FirstOrDefault(placement => IsLeaving(placement, silo)) is { } waiting)
            {
                throw StillLeaving(waiting, silo, errors);
            }

            foreach (var placement in lacking.Where(placement => !placement.IsOn(silo)))
            {
                changes.Add(new PlacementChange(placement.Group, [silo], []));
                load[silo]++;
                free.Remove(placement);
            }

            if (family.Key != CatalogGroups.MetaId.Name)
            {
                TakeShare(changes, free, load, silo);
            }
        }

        return changes.ToImmutable();
    }

    /// <summary>
    /// Plans the removal of a silo. Each of its replicas moves to the least loaded silo that has no replica of that
    /// group, if there is such a silo.
    /// </summary>
    /// <param name="catalog">What is decided.</param>
    /// <param name="silo">The silo that goes.</param>
    /// <param name="isAlive">Whether a silo runs.</param>
    /// <param name="errors">Makes the errors. Refused: the silo holds a group's only replica, and no other silo can
    /// take it. Busy: the silos that could take a replica don't run, or their former replica is still leaving; going on
    /// would leave the group with fewer replicas.</param>
    public static ImmutableArray<PlacementChange> Retire(
        Catalog catalog,
        string silo,
        Func<string, bool> isAlive,
        IGroupErrors errors
    )
    {
        var placements = CatalogGroups.Placements(catalog).ToArray();
        var load = LoadOf(placements);
        var others = catalog
            .Silos.Where(other => !other.IsRetired && other.Silo != silo)
            .Select(other => other.Silo)
            .ToArray();
        var successors = others.Where(isAlive).ToArray();
        var changes = ImmutableArray.CreateBuilder<PlacementChange>();
        foreach (var placement in placements.Where(placement => placement.StayingOn(silo) is not null))
        {
            var free = others.Where(other => !placement.IsOn(other)).ToArray();
            var successor = free.Where(successors.Contains).MinBy(other => load.GetValueOrDefault(other));
            if (successor is null && successors.FirstOrDefault(other => IsLeaving(placement, other)) is { } former)
            {
                throw StillLeaving(placement, former, errors);
            }

            // A replica on a silo that does not run may leave without a successor: two silos that are gone for good
            // must not keep each other in service.
            if (successor is null && free.Length > 0 && isAlive(silo))
            {
                throw errors.Busy(
                    $"{placement.Group} has a replica on {silo}, and no silo that could take it runs: "
                        + $"{string.Join(", ", free)}. Start one of them or another silo, or remove them first, then ask "
                        + $"again. Nothing was changed."
                );
            }

            if (successor is null && placement.Staying().Count() == 1)
            {
                throw errors.Refused(
                    $"{placement.Group} has its only replica on {silo}, and no other silo that is in service can take "
                        + $"it. Nothing was changed."
                );
            }

            changes.Add(new PlacementChange(placement.Group, successor is null ? [] : [successor], [silo]));
            if (successor is not null)
            {
                load[successor] = load.GetValueOrDefault(successor) + 1;
            }
        }

        return changes.ToImmutable();
    }

    /// <summary>Groups with fewer replicas than they should have, each with the silos of its replicas.</summary>
    public static IReadOnlyDictionary<RaftGroupId, string[]> FindLacking(
        Catalog catalog,
        Func<string, int> configured
    ) =>
        CatalogGroups
            .Placements(catalog)
            .Where(placement => Lacks(catalog, placement, configured))
            .ToDictionary(
                placement => placement.Group,
                placement => placement.Replicas.Select(replica => replica.Silo).ToArray()
            );

    /// <summary>
    /// One of the given silos that is out of service but has replicas that are not leaving; null if there is none.
    /// </summary>
    public static string? FindRetiredSuccessor(Catalog catalog, IReadOnlySet<string> silos) =>
        CatalogGroups
            .Placements(catalog)
            .SelectMany(placement => placement.Staying())
            .Select(replica => replica.Silo)
            .FirstOrDefault(silo => silos.Contains(silo) && catalog.BindingOf(silo)!.IsRetired);

    private static void TakeShare(
        ImmutableArray<PlacementChange>.Builder changes,
        List<GroupPlacement> free,
        Dictionary<string, int> load,
        string silo
    )
    {
        var share = load.Values.Sum() / load.Count;
        while (load[silo] < share)
        {
            var best = free.SelectMany(placement => placement.Staying().Select(replica => (placement, replica.Silo)))
                .OrderByDescending(pair => load[pair.Silo])
                .ThenBy(pair => pair.placement.Group.Index)
                .FirstOrDefault();
            if (best.placement is null || load[best.Silo] <= load[silo] + 1)
            {
                return;
            }

            changes.Add(new PlacementChange(best.placement.Group, [silo], [best.Silo]));
            load[silo]++;
            load[best.Silo]--;
            free.Remove(best.placement);
        }
    }

    private static Dictionary<string, int> LoadOf(IEnumerable<GroupPlacement> placements) =>
        placements
            .SelectMany(placement => placement.Staying())
            .CountBy(replica => replica.Silo, StringComparer.Ordinal)
            .ToDictionary(StringComparer.Ordinal);

    private static bool Lacks(Catalog catalog, GroupPlacement placement, Func<string, int> configured) =>
        placement.Staying().Count() < FactorOf(catalog, placement.Group, configured);

    // A family that was created on all silos may have been limited by their number; then the configured factor counts.
    private static int FactorOf(Catalog catalog, RaftGroupId group, Func<string, int> configured)
    {
        if (group == CatalogGroups.MetaId)
        {
            var founders = catalog.Silos.Count(silo => !silo.Replica.IsNone);
            return Math.Max(founders, CatalogGroups.DefaultReplicationFactor);
        }

        var family = catalog.Families.First(family => family.Name == group.Name);
        return family.ReplicationFactor < family.Silos.Length
            ? family.ReplicationFactor
            : Math.Max(family.ReplicationFactor, configured(family.Name));
    }

    private static Exception StillLeaving(GroupPlacement placement, string silo, IGroupErrors errors) =>
        errors.Busy(
            $"{placement.Group} needs a replica on {silo}, whose former one has not left yet. Wait until all groups "
                + $"are whole, then ask again. Nothing was changed."
        );

    private static bool IsLeaving(GroupPlacement placement, string silo) =>
        placement.Replicas.Any(replica => replica.IsLeaving && replica.Silo == silo);
}
