using System.Collections.Immutable;

namespace Orleans.Raft;

/// <summary>The last comparison of a group's replicas. See <c>RaftOptions.AuditInterval</c>.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.RaftGroupAudit")]
public sealed class RaftGroupAudit
{
    /// <summary>When it ended, by the clock of the silo that ran it.</summary>
    [Id(0)]
    public DateTimeOffset Time { get; init; }

    /// <summary>What it found.</summary>
    [Id(1)]
    public RaftAuditResult Result { get; init; }

    /// <summary>The finding in words; empty if the replicas are identical.</summary>
    [Id(2)]
    public string Detail { get; init; } = "";

    /// <summary>The silos whose replica it found damaged, and which still have that replica.</summary>
    [Id(3)]
    public ImmutableArray<string> Damaged { get; init; } = [];
}

/// <summary>What a <see cref="RaftGroupAudit"/> has found. Later releases may add values.</summary>
public enum RaftAuditResult
{
    /// <summary>The replicas that answered were a majority, and were identical.</summary>
    Identical = 0,

    /// <summary>A replica differs from a majority. It serves no request, and the autopilot rebuilds it.</summary>
    Damaged = 1,

    /// <summary>Replicas differ, and no majority agrees. An operator has to decide which of them is right.</summary>
    Disputed = 2,

    /// <summary>The group's state can't be compared, for example because its state machine has no snapshots.</summary>
    NotComparable = 3,
}
