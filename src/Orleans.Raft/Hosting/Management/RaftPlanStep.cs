using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft;

/// <summary>A step of the autopilot or a request of an operator: advised, under way, or in the list of events.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Orleans.Raft.RaftPlanStep")]
public sealed class RaftPlanStep
{
    /// <summary>What it is for.</summary>
    [Id(0)]
    public RaftPlanStepKind Kind { get; init; }

    /// <summary>Why it is taken.</summary>
    [Id(1)]
    public string Reason { get; init; } = "";

    /// <summary>When it was decided, by the deciding silo's clock; null if it is only advised, or that is unknown.</summary>
    [Id(2)]
    public DateTimeOffset? Time { get; init; }

    /// <summary>The group whose replicas move, such as <c>orders/3</c>; null if it moves none.</summary>
    [Id(3)]
    public string? Group { get; init; }

    /// <summary>The silos whose replica goes.</summary>
    [Id(4)]
    public ImmutableArray<string> From { get; init; } = [];

    /// <summary>The silos that get a replica.</summary>
    [Id(5)]
    public ImmutableArray<string> To { get; init; } = [];

    /// <summary>The silo that died, returned, or was added or removed; otherwise null.</summary>
    [Id(6)]
    public string? Silo { get; init; }

    /// <summary>One line: <c>orders/3 moves from s2 to s4: s2 is dead</c>.</summary>
    public override string ToString() =>
        Group is null ? Reason : $"{Group} {PlanEvent.DescribeMove(To, From)}: {Reason}";
}

/// <summary>What a <see cref="RaftPlanStep"/> is for. Later releases may add values.</summary>
public enum RaftPlanStepKind
{
    /// <summary>A move that the autopilot did not decide, such as the replacement of a lost data directory.</summary>
    Other = 0,

    /// <summary>An operator's request.</summary>
    Request = 1,

    /// <summary>A silo has been down for <c>RaftOptions.DeadAfter</c>.</summary>
    Death = 2,

    /// <summary>A dead silo works again.</summary>
    Return = 3,

    /// <summary>A family's replication factor follows the configuration.</summary>
    Factor = 4,

    /// <summary>A move whose target is dead or full gets another target, or is called off.</summary>
    Redirect = 5,

    /// <summary>A lost replica is replaced.</summary>
    Repair = 6,

    /// <summary>A group gets replicas up to its replication factor.</summary>
    Grow = 7,

    /// <summary>A replica leaves a silo that is to hold none.</summary>
    Drain = 8,

    /// <summary>A replica leaves a disk that is nearly full.</summary>
    Relieve = 9,

    /// <summary>A replica moves to another zone.</summary>
    Spread = 10,

    /// <summary>A group loses the replicas beyond its lowered replication factor.</summary>
    Shrink = 11,

    /// <summary>A replica moves to a silo that has fewer.</summary>
    Balance = 12,

    /// <summary>A replica or a data directory was found damaged. The reason says where the evidence is.</summary>
    Damage = 40,

    /// <summary>A damaged replica is replaced, on another silo or in place.</summary>
    Rebuild = 41,

    /// <summary>A group's replicas differ, and no majority agrees. Nothing is changed.</summary>
    Dispute = 42,

    /// <summary>A group gives half of its slots to a new group, or has done so. The reason names both.</summary>
    Split = 70,
}
