using System.Collections.Immutable;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>Which replicas move when a silo comes into service or goes out of it.</content>
internal static partial class ClusterPlanner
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
    /// <param name="keepsReplicas">Whether the request takes a drain back, which no such group may prevent.</param>
    public static ImmutableArray<PlacementChange> Admit(
        Catalog catalog,
        string silo,
        Func<string, int> configured,
        IGroupErrors errors,
        bool keepsReplicas = false
    )
    {
        RequireWilling(catalog.BindingOf(silo), errors);
        var changes = ImmutableArray.CreateBuilder<PlacementChange>();
        foreach (var family in CatalogGroups.All(catalog).GroupBy(group => group.Name, StringComparer.Ordinal))
        {
            var placements = family.Select(group => catalog.PlacementOf(group)!).ToArray();
            var free = placements.Where(placement => !placement.IsOn(silo)).ToList();
            var load = LoadOf(placements);
            load.TryAdd(silo, 0);
            var lacking = placements.Where(placement => Lacks(catalog, placement, configured)).ToArray();
            if (!keepsReplicas && lacking.FirstOrDefault(placement => IsLeaving(placement, silo)) is { } waiting)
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
                TakeShare(catalog, changes, free, load, silo);
            }
        }

        return changes.ToImmutable();
    }

    /// <summary>
    /// Plans the end of a drain: the replicas that the silo still has stay, and their successors are called off. A move
    /// whose successor already votes is finished, and so is that of a replica that is damaged or does not answer
    /// (docs/safety/liveness.md#drains).
    /// </summary>
    /// <param name="catalog">What is decided.</param>
    /// <param name="seen">Shows which replicas vote.</param>
    /// <param name="silo">The silo that was drained or removed.</param>
    /// <param name="configured">How many replicas a family's groups should have, as configured now.</param>
    public static ImmutableArray<CatalogStep> TakeBack(
        Catalog catalog,
        Observations seen,
        string silo,
        Func<string, int> configured
    )
    {
        if (catalog.BindingOf(silo) is not { IsRetired: true } binding)
        {
            return [];
        }

        var steps = ImmutableArray.CreateBuilder<CatalogStep>();
        foreach (var group in new ObservedCluster(catalog, seen).Groups)
        {
            var own = group.Replicas.LastOrDefault(one => one.Placed.Silo == silo && one.Placed.Store == binding.Store);
            var isFaulted = own?.Report is { Fault: not ("" or WireTexts.Hangs) };
            if (own is not { Placed.IsLeaving: true } || group.IsMarked(own) || isFaulted)
            {
                continue;
            }

            var keep = new CatalogStep.Keep(group.Id, own.Placed.Replica);
            if (Lacks(catalog, group.Placement, configured))
            {
                steps.Add(keep);
            }
            else if (
                own.Report is not null
                && group.Replicas.LastOrDefault(static one => one.IsComing) is { } successor
            )
            {
                steps.Add(keep);
                steps.Add(new CatalogStep.Move(new PlacementChange(group.Id, [], [successor.Silo.Name])));
            }
        }

        return steps.ToImmutable();
    }

    /// <summary>
    /// The silos for which a group's move has to wait: those that are down, if the replicas that stay have no majority
    /// without them, or if they are to get a replica (docs/safety/liveness.md#drains).
    /// </summary>
    /// <param name="staying">The silos of the replicas that the group has after the move.</param>
    /// <param name="coming">Those of them that don't vote yet.</param>
    /// <param name="isDown">Whether a silo, or its replica of the group, is down.</param>
    public static string[] FindAwaited(string[] staying, IEnumerable<string> coming, Func<string, bool> isDown)
    {
        string[] down = [.. staying.Where(isDown)];
        var hasMajority = staying.Length - down.Length > staying.Length / 2;
        return hasMajority ? [.. down.Intersect(coming)] : down;
    }

    /// <summary>
    /// Plans the removal of a silo. Each of its replicas moves to the least loaded holder that has no replica of that
    /// group, in the zone that has the fewest. If there is none, a holder's replica moves to another running silo,
    /// provided that a majority of the group stays on holders.
    /// </summary>
    /// <param name="catalog">What is decided.</param>
    /// <param name="silo">The silo that goes.</param>
    /// <param name="isAlive">Whether a silo runs.</param>
    /// <param name="errors">Makes the errors. Refused: the silo holds a group's only replica, and no other silo can
    /// take it, or the group would have no majority on holders. Busy: the holders that could take a replica don't run,
    /// or their former replica is still leaving; going on would leave the group with fewer replicas.</param>
    public static ImmutableArray<PlacementChange> Retire(
        Catalog catalog,
        string silo,
        Func<string, bool> isAlive,
        IGroupErrors errors
    )
    {
        var placements = CatalogGroups.Placements(catalog).ToArray();
        var load = LoadOf(placements);
        var holders = Holders.Of(catalog).Where(other => other != silo).ToArray();
        var successors = holders.Where(isAlive).ToArray();

        // The newest first: it is the likeliest to have been started as the replacement. Using one silo for all groups
        // leaves the operator one silo to add or remove. The replicas of a worker don't go to the next worker.
        var isHolder = Holders.Of(catalog).Contains(silo);
        var others = Holders.Eligible(catalog).Where(other => isHolder && isAlive(other)).Reverse().ToArray();
        var changes = ImmutableArray.CreateBuilder<PlacementChange>();
        foreach (var placement in placements.Where(placement => placement.StayingOn(silo) is not null))
        {
            var free = holders.Where(other => !placement.IsOn(other)).ToArray();
            var successor = free.Where(successors.Contains)
                .MinBy(other => (catalog.CountInZone(placement, other, silo), load.GetValueOrDefault(other)));
            if (successor is null)
            {
                RequireNoHolderLater(placement, silo, isAlive(silo) ? free : [], successors, errors);
                successor = others.FirstOrDefault(other => !placement.IsOn(other));
            }

            if (successor is null && placement.Staying().Count() == 1)
            {
                throw errors.Refused(
                    $"{placement.Group} has its only replica on {silo}, and no other silo that is in service can take "
                        + $"it. Nothing was changed."
                );
            }

            var change = new PlacementChange(placement.Group, successor is null ? [] : [successor], [silo]);
            RequireHolders(catalog, change, errors);
            changes.Add(change);
            if (successor is not null)
            {
                load[successor] = load.GetValueOrDefault(successor) + 1;
            }
        }

        return changes.ToImmutable();
    }

    /// <summary>
    /// Refuses a change that relies more on silos that are no holders, unless a majority of the group stays on holders:
    /// then the group survives the loss of all other silos (docs/safety/history.md#holders).
    /// </summary>
    public static void RequireHolders(Catalog catalog, PlacementChange change, IGroupErrors errors)
    {
        if (CatalogMoves.TryMove(ref catalog, change) is not null)
        {
            // An impossible move is refused by the control group, with its own reason.
            return;
        }

        var holders = Holders.Of(catalog).ToHashSet(StringComparer.Ordinal);
        var added = change.Add.FirstOrDefault(silo => !holders.Contains(silo));
        if (added is null && change.Leave.Count(holders.Contains) <= change.Add.Length)
        {
            return;
        }

        RequireWilling(added is null ? null : catalog.BindingOf(added), errors);
        var staying = catalog.PlacementOf(change.Group)!.Staying().Select(static replica => replica.Silo).ToArray();
        if (staying.Count(holders.Contains) <= staying.Length / 2)
        {
            throw errors.Refused(
                $"{change.Group} would be on {string.Join(", ", staying)}, with no majority on holders. If "
                    + $"{added ?? staying.First(silo => !holders.Contains(silo))} has a lasting volume, call AddSiloAsync "
                    + "for it first, or run 'orleans-raft silo add SILO'. If not, add another holder, or remove the "
                    + "silos that are no holders first. Nothing was changed."
            );
        }
    }

    /// <summary>
    /// Replicas that the control group should have because a family has them: the most that all groups of one family
    /// have. A family that survives two failures is of little use while its catalog survives one.
    /// </summary>
    public static int LargestFactor(Catalog catalog) =>
        catalog
            .Families.Select(family =>
                CatalogGroups
                    .Samples(catalog, family)
                    .Select(static one => one.Staying().Count())
                    .DefaultIfEmpty()
                    .Min()
            )
            .DefaultIfEmpty()
            .Max();

    /// <summary>
    /// Replicas that the control group keeps whatever is configured: because it began with them, or because a family has
    /// them. In a cluster with zones, a further replica may give one zone the majority. There the founders don't count,
    /// and a family's replicas only if that many on living silos can survive any zone, or no number can.
    /// </summary>
    public static int CountKeptReplicas(Catalog catalog)
    {
        var largest = LargestFactor(catalog);
        if (catalog.Silos.All(static silo => silo.Zone.Length == 0))
        {
            return Math.Max(largest, catalog.Silos.Count(static silo => silo.IsFounder));
        }

        var zones = catalog
            .Silos.Where(Holders.Includes)
            .GroupBy(static silo => (silo.Zone, silo.Zone.Length > 0 ? "" : silo.Silo))
            .Select(static zone => zone.Count(static silo => !silo.IsDead))
            .ToArray();
        var mostInZone = (largest - 1) / 2;
        return zones.Length < 3 || zones.Sum(living => Math.Min(living, mostInZone)) >= largest ? largest : 0;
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
    /// The replicas that the configuration asks of a group. Those that the control group has beyond that, because it began
    /// on more silos, don't count.
    /// </summary>
    public static int ConfiguredFor(Catalog catalog, RaftGroupId group, Func<string, int> configured) =>
        group != CatalogGroups.MetaId
            ? FactorOf(catalog, group, configured)
            : catalog
                .Families.Select(family => FactorOf(catalog, new RaftGroupId(family.Name, 0), configured))
                .Append(CatalogGroups.DefaultReplicationFactor)
                .Max();

    private static void RequireWilling(SiloBinding? silo, IGroupErrors errors)
    {
        if (silo is { HolderSetting: HolderSetting.Declines })
        {
            throw errors.Refused(
                $"{silo.Silo} takes no replicas: its RaftOptions.HoldsReplicas is false. Nothing was changed."
            );
        }
    }

    // Throws if a holder could take the replica later. For a silo that does not run, absent holders are not passed in:
    // two silos that are gone for good must not keep each other in service.
    private static void RequireNoHolderLater(
        GroupPlacement placement,
        string silo,
        string[] absent,
        string[] running,
        IGroupErrors errors
    )
    {
        if (running.FirstOrDefault(other => IsLeaving(placement, other)) is { } former)
        {
            throw StillLeaving(placement, former, errors);
        }

        if (absent.Length > 0)
        {
            throw errors.Busy(
                $"{placement.Group} has a replica on {silo}, and no silo that could take it runs: "
                    + $"{string.Join(", ", absent)}. Start one of them or another holder, or remove them first, then "
                    + "ask again. Nothing was changed."
            );
        }
    }

    private static void TakeShare(
        Catalog catalog,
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
                .Where(pair =>
                    catalog.CountInZone(pair.placement, silo, pair.Silo)
                    <= catalog.CountInZone(pair.placement, pair.Silo, pair.Silo)
                )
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
            return Math.Max(ConfiguredFor(catalog, group, configured), CountKeptReplicas(catalog));
        }

        var family = catalog.Families.First(family => family.Name == group.Name);
        if (catalog.TargetOf(family.Name) is { } target)
        {
            return target.Factor;
        }

        if (family.ReplicationFactor < family.Silos.Length)
        {
            return family.ReplicationFactor;
        }

        return Math.Max(family.ReplicationFactor, configured(family.Name));
    }

    private static Exception StillLeaving(GroupPlacement placement, string silo, IGroupErrors errors) =>
        errors.Busy(
            $"{placement.Group} needs a replica on {silo}, whose former one has not left yet. Wait until all groups "
                + "are fully replicated, then try again. Nothing was changed."
        );

    private static bool IsLeaving(GroupPlacement placement, string silo) =>
        placement.Replicas.Any(replica => replica.IsLeaving && replica.Silo == silo);
}
