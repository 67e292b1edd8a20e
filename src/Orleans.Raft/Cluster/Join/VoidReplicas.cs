using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>The replicas that a silo must not run or create, because its directory is a restored copy.</summary>
internal sealed class VoidReplicas
{
    // A group of three or more has a majority without any one replica.
    private const int OthersNeeded = 2;

    private readonly HashSet<(RaftGroupId, ReplicaId)> _listed;

    public VoidReplicas(RestoredCopyState copyState)
    {
        IsAll = copyState.IsAllVoid;
        _listed = [.. copyState.Void.Select(static replica => (replica.Group, replica.Replica))];
    }

    /// <summary>The directory is no copy, or all its replicas have been replaced.</summary>
    public static VoidReplicas None { get; } = new(RestoredCopyState.None);

    /// <summary>Every replica is void, since they are not listed yet.</summary>
    public bool IsAll { get; }

    /// <summary>No replica is void.</summary>
    public bool IsEmpty => !IsAll && _listed.Count == 0;

    /// <summary>Whether a replica is void.</summary>
    public bool Contains(RaftGroupId group, ReplicaId replica) => IsAll || _listed.Contains((group, replica));

    /// <summary>
    /// Lists the void replicas. These include replicas that the catalog places on the store and that the copy lacks:
    /// the original created them, so they have voted and acknowledged.
    /// </summary>
    /// <param name="catalog">A catalog that is newer than the copy's start.</param>
    /// <param name="store">The restored store.</param>
    /// <param name="local">The replicas that the copy has.</param>
    /// <param name="before">The list that the copy had, if it was taken during an earlier replacement.</param>
    public static ImmutableArray<VoidReplica> List(
        Catalog catalog,
        Guid store,
        IEnumerable<(RaftGroupId Group, ReplicaId Replica)> local,
        ImmutableArray<VoidReplica> before
    )
    {
        var placed =
            from placement in CatalogGroups.Placements(catalog)
            from replica in placement.Replicas
            where replica.Store == store
            select (placement.Group, replica.Replica);
        var found = placed
            .Concat(local)
            .Select(static replica => new VoidReplica(replica.Group, replica.Replica, VoidReplicaStage.Stopped));
        return [.. before.Concat(found).DistinctBy(static replica => (replica.Group, replica.Replica))];
    }

    /// <summary>
    /// The next step in the replacement of a void replica: its entry afterwards, null when nothing is left to do, and
    /// the change to propose, if any. The replica is removed first, since a store has one replica of a group at most.
    /// </summary>
    /// <param name="catalog">A catalog that is newer than the silo's start, and that the silo has followed.</param>
    /// <param name="silo">The silo with the restored directory.</param>
    /// <param name="entry">The replica.</param>
    /// <param name="local">The group's replica that the silo has now, or none.</param>
    public static (VoidReplica? Entry, PlacementChange? Change) Next(
        Catalog catalog,
        string silo,
        VoidReplica entry,
        ReplicaId local
    )
    {
        if (catalog.PlacementOf(entry.Group) is not { } placement)
        {
            return (catalog.Dropped.Any(drop => drop.Name == entry.Group.Name) ? null : entry, null);
        }

        var staying = placement.StayingOn(silo);
        if (staying?.Replica == entry.Replica)
        {
            return placement.Staying().Count() - 1 >= OthersNeeded
                ? (entry with { Stage = VoidReplicaStage.Leaving }, new PlacementChange(entry.Group, [], [silo]))
                : (entry with { Stage = VoidReplicaStage.Indispensable }, null);
        }

        if (local == entry.Replica || placement.Replicas.Any(replica => replica.Replica == entry.Replica))
        {
            // The group's leader has not removed it yet, or this silo has not erased it.
            return (
                entry.Stage is VoidReplicaStage.Indispensable ? entry with { Stage = VoidReplicaStage.Stopped } : entry,
                null
            );
        }

        // A replica that an operator has moved or removed does not come back.
        return
            staying is null
            && entry.Stage is VoidReplicaStage.Leaving
            && catalog.BindingOf(silo) is { IsRetired: false }
            ? (entry, new PlacementChange(entry.Group, [silo], []))
            : (null, null);
    }
}
