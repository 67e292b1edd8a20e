using System.Collections.Immutable;

namespace Orleans.Raft.Wire;

/// <summary>What the planner may do, from the most cautious mode on. Numbers are sent between silos.</summary>
internal enum AutopilotMode
{
    /// <summary>It plans no move.</summary>
    Off = 0,

    /// <summary>It shows its plan, and stores no move.</summary>
    Advise = 1,

    /// <summary>It stores its moves.</summary>
    On = 2,
}

/// <summary>What a step is for. Numbers are in the catalog, and are those of the public enum.</summary>
internal enum StepKind
{
    /// <summary>The planner did not decide it, or only a later release knows the kind.</summary>
    Other = 0,

    /// <summary>An operator's request.</summary>
    Request = 1,

    /// <summary>A silo counts as dead.</summary>
    Death = 2,

    /// <summary>A dead silo works again.</summary>
    Return = 3,

    /// <summary>A family gets another replication factor.</summary>
    Factor = 4,

    /// <summary>A move gets another target, or is called off.</summary>
    Redirect = 5,

    /// <summary>A lost replica is replaced.</summary>
    Repair = 6,

    /// <summary>A group gets further replicas.</summary>
    Grow = 7,

    /// <summary>A replica leaves a silo that is to hold none.</summary>
    Drain = 8,

    /// <summary>A replica leaves a disk that is nearly full.</summary>
    Relieve = 9,

    /// <summary>A replica moves to another zone.</summary>
    Spread = 10,

    /// <summary>A group loses replicas beyond its factor.</summary>
    Shrink = 11,

    /// <summary>A replica moves to a silo that has fewer.</summary>
    Balance = 12,

    /// <summary>A replica or a data directory was found damaged.</summary>
    Damage = 40,

    /// <summary>A damaged replica is replaced.</summary>
    Rebuild = 41,

    /// <summary>A group's replicas differ, and no majority agrees.</summary>
    Dispute = 42,

    /// <summary>A group is split, or its split is complete.</summary>
    Split = 70,
}

/// <summary>A step as operators see it, and as the catalog's list of events keeps it.</summary>
/// <param name="Kind">What it is for.</param>
/// <param name="Reason">Why it is taken.</param>
internal sealed record PlanEvent(StepKind Kind, string Reason)
{
    /// <summary>How many events the catalog keeps. Logs are replayed, so this never changes.</summary>
    public const int Kept = 200;

    /// <summary>When it was proposed, by the proposer's clock; for display only.</summary>
    public DateTimeOffset Time { get; init; }

    /// <summary>The silo that it is about, if it is about one; else empty.</summary>
    public string Silo { get; init; } = "";

    /// <summary>The replicas that it moves, if any.</summary>
    public PlacementChange? Change { get; init; }

    /// <summary>The number of the first replica that it adds.</summary>
    public long FirstReplica { get; init; }

    /// <summary>Whether this step has added a replica.</summary>
    public bool HasAdded(RaftGroupId group, long replica) =>
        Change?.Group == group && replica >= FirstReplica && replica < FirstReplica + Change.Add.Length;

    /// <inheritdoc/>
    public override string ToString() =>
        Change is null ? Reason : $"{Change.Group} {DescribeMove(Change.Add, Change.Leave)}: {Reason}";

    /// <summary>A move as the predicate of a sentence about its group.</summary>
    public static string DescribeMove(ImmutableArray<string> add, ImmutableArray<string> leave)
    {
        if (add.IsEmpty)
        {
            return $"leaves {string.Join(", ", leave)}";
        }

        if (leave.IsEmpty)
        {
            return $"gets a replica on {string.Join(", ", add)}";
        }

        return $"moves from {string.Join(", ", leave)} to {string.Join(", ", add)}";
    }
}

/// <summary>
/// The replication factor of a family whose configuration has changed. The family's own factor defines its first
/// replicas, and never changes.
/// </summary>
/// <param name="Family">The family.</param>
/// <param name="Factor">Replicas that its groups should have.</param>
/// <param name="Highest">The highest factor that it has had. Copies beyond that were added by hand.</param>
internal sealed record FamilyTarget(string Family, int Factor, int Highest);
