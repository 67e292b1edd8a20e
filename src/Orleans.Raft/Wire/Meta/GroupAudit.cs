using System.Collections.Immutable;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>What an audit has found. Numbers are in the catalog, and are those of the public enum.</summary>
internal enum AuditOutcome
{
    /// <summary>The replicas that answered are a majority, and are identical.</summary>
    Identical = 0,

    /// <summary>Some replicas differ from a majority.</summary>
    Damaged = 1,

    /// <summary>Replicas differ, and it is unknown which of them are right.</summary>
    Disputed = 2,

    /// <summary>The replicas have no state that could be compared.</summary>
    NotComparable = 3,
}

/// <summary>The last audit of a group that had a result (docs/safety/damage.md#audits).</summary>
/// <param name="Group">The group.</param>
/// <param name="Outcome">What it found.</param>
/// <param name="Time">When, by the auditor's clock. Decides only when the next audit is due.</param>
internal sealed record GroupAudit(RaftGroupId Group, AuditOutcome Outcome, DateTimeOffset Time)
{
    /// <summary>The finding in words; empty for identical replicas.</summary>
    public string Detail { get; init; } = "";

    /// <summary>The replicas that differ from a majority.</summary>
    public ImmutableArray<ReplicaId> Damaged { get; init; } = [];

    /// <summary>Replicas from this number on were made after the audit, or after the dispute began.</summary>
    public long NextReplica { get; init; }

    /// <summary>How many audits have found a further replica damaged since all were last identical.</summary>
    public int Strikes { get; init; }

    /// <summary>
    /// What differs are snapshots of a user's state machine, which may write equal states in different ways. Such a
    /// dispute stops no repair.
    /// </summary>
    public bool MayBeHarmless { get; init; }

    /// <summary>Whether a replica is marked as damaged, and is still in its group.</summary>
    public bool ShowsDamage(ReplicaId replica, GroupPlacement placement) =>
        Damaged.Contains(replica) && placement.Replicas.Any(placed => placed.Replica == replica);
}
