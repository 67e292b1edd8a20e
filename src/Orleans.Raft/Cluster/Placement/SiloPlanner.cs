using System.Collections.Immutable;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Which replicas move when a silo comes into service or goes out of it.</summary>
internal static class SiloPlanner
{
    /// <summary>
    /// Replicas for a silo: of groups that have fewer than they should, and its share of each family's others, taken
    /// from the silos that hold most of it. The meta group's stay where they are unless one is lacking.
    /// </summary>
    /// <param name="catalog">What is decided.</param>
    /// <param name="silo">The silo that comes.</param>
    /// <param name="configured">How many replicas a family's groups should have, as configured now.</param>
    /// <param name="errors">Makes the error: busy where a group lacks a replica, and the silo's former one has not left
    /// yet.</param>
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
    /// What happens to a silo's replicas when it goes: each moves to the silo that holds fewest of those that have
    /// none of the group, if there is one.
    /// </summary>
    /// <param name="catalog">What is decided.</param>
    /// <param name="silo">The silo that goes.</param>
    /// <param name="isAlive">Whether a silo runs.</param>
    /// <param name="errors">Makes the errors: refused where the silo holds the only replica of a group and no other
    /// silo can take it; busy where the successor of a replica has one that has not left yet, or does not run, since
    /// without waiting for that the group would be left with fewer.</param>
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

            // A replica that is lost already can go without a successor: two silos that are gone for good must not
            // keep each other in service.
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

    /// <summary>Groups with fewer replicas than they should have, and where those are.</summary>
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

    /// <summary>One of some silos that is out of service and has replicas that are to stay; null if none
    /// has.</summary>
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

    // A group that began on fewer silos than it was to have replicas has lacked the rest since.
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
