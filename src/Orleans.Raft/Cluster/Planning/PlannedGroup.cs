using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>A replica of the catalog, with its silo and its report.</summary>
/// <param name="Placed">The replica in the catalog.</param>
/// <param name="Silo">Its silo.</param>
/// <param name="Report">What it has reported; null if nothing.</param>
/// <param name="IsVoter">It votes, by the newest configuration that was reported.</param>
internal sealed record PlannedReplica(PlacedReplica Placed, PlannedSilo Silo, ReplicaReport? Report, bool IsVoter)
{
    /// <summary>It votes, has caught up, and knows a leader.</summary>
    public bool Works => IsVoter && ReplicaFindings.Works(Report);

    /// <summary>It is being copied.</summary>
    public bool IsComing => !Placed.IsLeaving && !IsVoter;
}

/// <summary>A group while a plan is drafted: its placement, and what its replicas have reported.</summary>
internal sealed class PlannedGroup
{
    /// <summary>Puts a placement and its replicas' reports together.</summary>
    public PlannedGroup(GroupPlacement placement, Func<PlacedReplica, (PlannedSilo Silo, ReplicaReport? Report)> find)
    {
        Placement = placement;
        var found = placement.Replicas.Select(find).ToArray();
        var reports = found.Select(static one => one.Report).OfType<ReplicaReport>().ToArray();
        var leader = reports.Where(static one => one.Role == (int)RaftRole.Leader).MaxBy(static one => one.Applied);
        var voters = (leader ?? reports.MaxBy(static one => one.Applied))?.Voters;
        Replicas =
        [
            .. placement.Replicas.Select(
                (placed, i) =>
                    new PlannedReplica(
                        placed,
                        found[i].Silo,
                        found[i].Report,
                        voters?.Contains(placed.Replica.Value) ?? true
                    )
            ),
        ];
        Staying = [.. Replicas.Where(static one => !one.Placed.IsLeaving).Select(static one => one.Silo)];
        Voters = voters?.Count ?? Replicas.Length;
        Leader = leader is null ? null : Replicas.First(one => ReferenceEquals(one.Report, leader)).Silo;
        CanDecide = leader is not null && ReplicaFindings.HasMajority(reports);
        Bytes = reports.Select(static one => one.Bytes).DefaultIfEmpty().Max();
        Working = Replicas.Count(static one => one.Works);
        IsMoving = Replicas.Any(static one => one.IsComing || one.Placed.IsLeaving);
    }

    /// <summary>The group in the catalog.</summary>
    public GroupPlacement Placement { get; }

    /// <summary>Its id.</summary>
    public RaftGroupId Id => Placement.Group;

    /// <summary>Its family.</summary>
    public string Family => Id.Name;

    /// <summary>It holds the catalog.</summary>
    public bool IsControl => Id == CatalogGroups.MetaId;

    /// <summary>Its replicas, leaving or not.</summary>
    public PlannedReplica[] Replicas { get; }

    /// <summary>The silos of the replicas that are not leaving.</summary>
    public PlannedSilo[] Staying { get; }

    /// <summary>The number of its voting replicas; of both halves while a change is under way.</summary>
    public int Voters { get; }

    /// <summary>The silo of its leader; null if no leader has answered.</summary>
    public PlannedSilo? Leader { get; }

    /// <summary>Its leader and a majority have answered, so it can carry out a move.</summary>
    public bool CanDecide { get; }

    /// <summary>The size of its largest replica.</summary>
    public long Bytes { get; }

    /// <summary>The number of its replicas that work.</summary>
    public int Working { get; }

    /// <summary>A replica is coming or leaving.</summary>
    public bool IsMoving { get; }

    /// <inheritdoc cref="UnregisteredGroups.IsAbandoned"/>
    public bool IsAbandoned =>
        UnregisteredGroups.IsAbandoned(Placement, silo =>
            Replicas.First(one => one.Silo.Name == silo).Silo.Seen.Report
        );

    /// <summary>Its last audit; null if it has had none.</summary>
    public GroupAudit? Audit { get; init; }

    /// <summary>Its replicas differ, and it is unknown which of them are right.</summary>
    public bool IsDisputed => Audit is { Outcome: AuditOutcome.Disputed, MayBeHarmless: false };

    /// <summary>The plan has a step for it already. It gets one at most.</summary>
    public bool HasStep { get; set; }

    /// <summary>It may get a step.</summary>
    public bool IsOpen => CanDecide && !HasStep;

    /// <summary>It may get a step that is not needed: it is not placed by hand, and all its replicas work and agree.</summary>
    public bool IsAtEase => IsOpen && !IsMoving && !Placement.IsPinned && !IsDisputed && Working == Replicas.Length;

    /// <summary>Whether the catalog marks a replica as damaged. The replica may not know that yet.</summary>
    public bool IsMarked(PlannedReplica replica) => Audit?.ShowsDamage(replica.Placed.Replica, Placement) is true;

    /// <summary>
    /// Whether a silo's replica may be destroyed without a successor: intact replicas on other silos are a
    /// majority, now and after the move that is under way (docs/safety/damage.md#rebuilding).
    /// </summary>
    /// <param name="silo">The silo.</param>
    /// <param name="counts">Whether another silo can be counted on.</param>
    public bool IsSafeWithout(string silo, Func<PlannedSilo, bool> counts)
    {
        var intact = Array.FindAll(Replicas, one =>
            one.Silo.Name != silo && one.Works && counts(one.Silo) && !IsMarked(one)
        );
        return !IsDisputed
            && intact.Length > Voters / 2
            && intact.Count(static one => !one.Placed.IsLeaving) > Staying.Length / 2;
    }

    /// <summary>Whether a silo has a replica, leaving or not. One in a data directory that it has lost does not count.</summary>
    public bool IsOn(PlannedSilo silo)
    {
        foreach (var replica in Replicas)
        {
            if (replica.Silo == silo && replica.Placed.Store == silo.Binding.Store)
            {
                return true;
            }
        }

        return false;
    }
}
