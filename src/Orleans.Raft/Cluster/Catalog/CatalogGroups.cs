using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Derives the groups of a cluster, and their placements, from the catalog.</summary>
internal static class CatalogGroups
{
    /// <summary>The meta group, whose first members are the founders.</summary>
    public static readonly RaftGroupId MetaId = new("$meta", 0);

    /// <summary>The catalog with which a cluster begins.</summary>
    public static Catalog Begin(Genesis genesis) =>
        new(genesis.Incarnation, 0, genesis.Silos, [], ImmutableDictionary<RaftGroupId, GroupPlacement>.Empty);

    /// <summary>
    /// One group of a family as it is created: its first replicas are on the family's silos in turn, or where its split
    /// says.
    /// </summary>
    public static GroupDescriptor Group(CatalogFamily family, int index)
    {
        if (family.OriginOf(index) is { } split)
        {
            var first = split.Silos.Select(
                (silo, i) => new GroupMember(new ReplicaId(family.UsedNumbers + i + 1), silo)
            );
            return new GroupDescriptor(new RaftGroupId(family.Name, index), family.Incarnation, [.. first]);
        }

        var members = new GroupMember[family.ReplicationFactor];
        for (var i = 0; i < family.ReplicationFactor; i++)
        {
            var position = (index + i) % family.Silos.Length;
            members[i] = new GroupMember(new ReplicaId(family.UsedNumbers + position + 1), family.Silos[position]);
        }

        return new GroupDescriptor(new RaftGroupId(family.Name, index), family.Incarnation, members);
    }

    /// <summary>Replicas that a group has where nothing else is configured.</summary>
    public const int DefaultReplicationFactor = 3;

    /// <summary>
    /// Completes a planned family: spreads it over all silos in service, with at most one replica of a group on each.
    /// This is how <see cref="MetaCommand.Create"/> is applied, holders or not.
    /// </summary>
    public static CatalogFamily Create(Catalog catalog, CatalogFamily planned)
    {
        var silos = catalog.Silos.Where(silo => !silo.IsRetired).Select(silo => silo.Silo).ToImmutableArray();
        return planned with { ReplicationFactor = Math.Min(planned.ReplicationFactor, silos.Length), Silos = silos };
    }

    /// <summary>
    /// Silos that would keep a group of a new family from electing a leader, because they don't know the family yet.
    /// Without a leader the group's replicas can't be replaced either. Replicas on such silos never ran, and are lost
    /// if the silo keeps its data in memory and stops.
    /// </summary>
    public static ImmutableArray<string> FindLeaderless(CatalogFamily family, Func<string, bool> knows) =>
        [
            .. Enumerable
                .Range(0, Math.Min(family.Groups, family.Silos.Length))
                .Select(index => Group(family, index).Members.Select(member => member.Silo).ToArray())
                .Where(silos => silos.Count(knows) <= silos.Length / 2)
                .SelectMany(silos => silos)
                .Where(silo => !knows(silo))
                .Distinct(StringComparer.Ordinal),
        ];

    /// <summary>All groups of the cluster.</summary>
    public static IEnumerable<RaftGroupId> All(Catalog catalog) =>
        catalog
            .Families.SelectMany(family =>
                Enumerable.Range(0, family.Count).Select(i => new RaftGroupId(family.Name, i))
            )
            .Prepend(MetaId);

    /// <summary>Where the replicas of all groups are.</summary>
    public static IEnumerable<GroupPlacement> Placements(Catalog catalog)
    {
        var stores = catalog
            .Silos.DistinctBy(static one => one.Silo)
            .ToDictionary(static one => one.Silo, static one => one.Store);
        var storeOf = (string silo) => stores.GetValueOrDefault(silo);
        yield return catalog.PlacementOf(MetaId)!;
        foreach (var family in catalog.Families)
        {
            for (var index = 0; index < family.Count; index++)
            {
                var group = new RaftGroupId(family.Name, index);
                yield return catalog.Placements.GetValueOrDefault(group) ?? FirstPlacement(family, group, storeOf);
            }
        }
    }

    /// <summary>
    /// A family's placements, without most of those that repeat another: the groups with which it was created take
    /// turns on its silos, so of those that have not moved, one for each turn stands for all.
    /// </summary>
    public static IEnumerable<GroupPlacement> Samples(Catalog catalog, CatalogFamily family)
    {
        var turns = new HashSet<int>();
        for (var index = 0; index < family.Count; index++)
        {
            var group = new RaftGroupId(family.Name, index);
            if (
                catalog.Placements.TryGetValue(group, out var stored)
                || index >= family.Groups
                || turns.Add(index % Math.Max(1, family.Silos.Length))
            )
            {
                yield return stored ?? catalog.PlacementOf(group)!;
            }
        }
    }

    /// <summary>The silos that have a replica, leaving or not.</summary>
    public static HashSet<string> Occupied(Catalog catalog) =>
        catalog
            .Families.SelectMany(family => Samples(catalog, family))
            .Prepend(catalog.PlacementOf(MetaId)!)
            .SelectMany(static placement => placement.Replicas)
            .Select(static replica => replica.Silo)
            .ToHashSet(StringComparer.Ordinal);

    /// <summary>A silo's place among the catalog's silos; -1 if it is not there.</summary>
    public static int PlaceOf(this Catalog catalog, string silo)
    {
        for (var i = 0; i < catalog.Silos.Length; i++)
        {
            if (catalog.Silos[i].Silo == silo)
            {
                return i;
            }
        }

        return -1;
    }

    /// <summary>A silo's binding; null if the catalog does not know it.</summary>
    public static SiloBinding? BindingOf(this Catalog catalog, string silo)
    {
        var place = PlaceOf(catalog, silo);
        return place >= 0 ? catalog.Silos[place] : null;
    }

    /// <summary>Where a group's replicas are; null if the catalog does not know the group.</summary>
    public static GroupPlacement? PlacementOf(this Catalog catalog, RaftGroupId group)
    {
        if (catalog.Placements.TryGetValue(group, out var placement))
        {
            return placement;
        }

        // The catalog stores a placement once a replica moves or a store is replaced. Without one, the group is still
        // on its first stores.
        if (group == MetaId)
        {
            var founders = catalog.Silos.Where(silo => !silo.Replica.IsNone).ToArray();
            return new GroupPlacement(
                MetaId,
                founders.Max(silo => silo.Replica.Value) + 1,
                [.. founders.Select(silo => new PlacedReplica(silo.Replica, silo.Silo, silo.Store, false))],
                []
            );
        }

        var family = catalog.Families.FirstOrDefault(family => family.Name == group.Name);
        return family is null || group.Index >= family.Count
            ? null
            : FirstPlacement(family, group, silo => catalog.BindingOf(silo)?.Store ?? default);
    }

    /// <summary>How many of a group's staying replicas are in a silo's zone, not counting the one on another silo.</summary>
    public static int CountInZone(this Catalog catalog, GroupPlacement placement, string silo, string except) =>
        catalog.BindingOf(silo) is { Zone: { Length: > 0 } zone }
            ? placement
                .Staying()
                .Count(replica => replica.Silo != except && catalog.BindingOf(replica.Silo)?.Zone == zone)
            : 0;

    /// <summary>Replicas of a group that run or may come back: those whose store is still their silo's.</summary>
    public static IEnumerable<PlacedReplica> MayRun(this Catalog catalog, RaftGroupId group) =>
        PlacementOf(catalog, group)!
            .Replicas.Where(replica => BindingOf(catalog, replica.Silo)?.Store == replica.Store);

    /// <summary>Commands that a group skips, or has been asked to skip.</summary>
    public static ImmutableArray<SkippedCommand> SkippedBy(this Catalog catalog, RaftGroupId group) =>
        [.. catalog.Skipped.Where(skipped => skipped.Group == group)];

    /// <summary>Whether two placements say the same.</summary>
    public static bool IsSame(GroupPlacement left, GroupPlacement right) =>
        ReferenceEquals(left, right)
        || (
            (left.NextReplica, left.RecoveredAt) == (right.NextReplica, right.RecoveredAt)
            && left.Replicas.SequenceEqual(right.Replicas)
            && left.Removed.SequenceEqual(right.Removed)
        );

    /// <summary>
    /// The group as its placement has it. A recovery gives the group's messages a new incarnation, so that they can't be
    /// confused with those of the replicas that it has removed.
    /// </summary>
    public static GroupDescriptor Describe(GroupPlacement placement, long incarnation) =>
        new(placement.Group, Math.Max(incarnation, placement.RecoveredAt), placement.Replicas.Select(Member).ToArray())
        {
            Removed = placement.Removed,
        };

    /// <summary>The group as a silo has recorded it beside its log.</summary>
    public static GroupDescriptor Describe(
        RaftGroupId group,
        long incarnation,
        ImmutableArray<PlacedReplica> members
    ) => new(group, incarnation, members.Select(Member).ToArray());

    private static GroupMember Member(PlacedReplica replica) =>
        new(replica.Replica, replica.Silo) { Store = replica.Store, IsLeaving = replica.IsLeaving };

    private static GroupPlacement FirstPlacement(CatalogFamily family, RaftGroupId group, Func<string, Guid> storeOf)
    {
        var replicas = Group(family, group.Index).Members.Select(Place);
        return new GroupPlacement(group, family.FirstNumbersOf(group.Index) + 1, [.. replicas], []);

        PlacedReplica Place(GroupMember member) =>
            new(member.Replica, member.Silo, storeOf(member.Silo), IsLeaving: false);
    }
}
