using System.Collections.Immutable;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Builds a catalog from the voters of the 0.1.0 preview. Each voter has saved its state at a different entry and reads
/// later changes from its log. All must get the same catalog, so saved states and changes both go through
/// <see cref="Of"/> (docs/safety/voters.md#earlier-directories).
/// </summary>
internal static class PreviewVoters
{
    /// <summary>
    /// Whether the catalog is still derived from the group's configuration. True until the first silo registers
    /// itself, which happens after all entries of the earlier release; from then on the configuration follows the
    /// catalog.
    /// </summary>
    public static bool FollowsConfiguration(Catalog catalog) => catalog.Silos.All(static silo => silo.OpenCounter == 0);

    /// <summary>A voter's replica.</summary>
    public static PlacedReplica Place(VoterBinding voter) =>
        new(voter.Replica, voter.Key, voter.Store, IsLeaving: false);

    /// <summary>
    /// The catalog after a configuration change. The change's context holds the binding of a new voter.
    /// </summary>
    public static Catalog Change(Catalog catalog, long index, ConfChangeV2 change, ConfState members)
    {
        var placement = catalog.PlacementOf(CatalogGroups.MetaId)!;
        var replicas = change.Context.IsEmpty
            ? placement.Replicas
            : placement.Replicas.Add(Place(VoterBinding.Decode(change.Context)));

        // A replica that a joint change removes stays in the outgoing half until the next change.
        var removed = placement
            .Replicas.Where(static replica => replica.IsLeaving)
            .Select(static replica => replica.Replica)
            .Union(
                change
                    .Changes.Where(static single => single.Type == ConfChangeType.RemoveNode)
                    .Select(static single => single.Replica)
            )
            .Except([.. members.Voters, .. members.VotersOutgoing, .. members.Learners]);
        return Of(catalog.Cluster, index, replicas, members, placement.Removed.Union(removed));
    }

    /// <summary>The catalog of a configuration.</summary>
    /// <param name="cluster">The group's incarnation.</param>
    /// <param name="index">Index of the entry that the catalog reflects.</param>
    /// <param name="replicas">The replicas in the order of their numbers; removed ones may be among them.</param>
    /// <param name="members">The configuration.</param>
    /// <param name="removed">Numbers of removed replicas, which are never used again.</param>
    public static Catalog Of(
        Guid cluster,
        long index,
        IEnumerable<PlacedReplica> replicas,
        ConfState members,
        IEnumerable<ReplicaId> removed
    )
    {
        var present = replicas.ExceptBy(removed, static replica => replica.Replica).ToArray();

        // A learner is marked as leaving: the log does not say which voter it was to replace, and that voter may be
        // back on its own directory. An outgoing voter is marked, too, but keeps its replica: the outgoing half may
        // need its vote.
        var leaving = members.Learners.Union(members.VotersOutgoing.Except(members.Voters)).ToArray();
        var placement = new GroupPlacement(
            CatalogGroups.MetaId,
            removed.Append(present[^1].Replica).Max(static replica => replica.Value) + 1,
            [.. present.Select(replica => replica with { IsLeaving = leaving.Contains(replica.Replica) })],
            [.. removed.Order()]
        );

        // The bindings have no open counters, since starts in the log don't change the catalog. The table has the
        // counters, and voters check connections against the table.
        var silos = placement
            .Replicas.GroupBy(static replica => replica.Silo)
            .Select(static same => same.FirstOrDefault(static replica => !replica.IsLeaving) ?? same.Last())
            .Select(static bound => new SiloBinding(bound.Replica, bound.Silo, bound.Store, 0, default));
        return new Catalog(
            cluster,
            index,
            [.. silos],
            [],
            ImmutableDictionary<RaftGroupId, GroupPlacement>.Empty.Add(CatalogGroups.MetaId, placement)
        );
    }
}
