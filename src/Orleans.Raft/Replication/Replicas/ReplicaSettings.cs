using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>What makes a replica.</summary>
internal sealed record ReplicaSettings
{
    /// <summary>The group and its members.</summary>
    public required GroupDescriptor Group { get; init; }

    /// <summary>Settings of the node, with the replica's number.</summary>
    public required RaftConfig Node { get; init; }

    /// <summary>
    /// The log, opened. Its owner number is the replica's activation number: it fences, and it names the incarnation.
    /// </summary>
    public required GroupLog Log { get; init; }

    /// <summary>What is applied, and where it is kept.</summary>
    public required ReplicaState State { get; init; }

    /// <summary>Commands that the replica passes over, or has promised not to apply.</summary>
    public ImmutableArray<SkippedCommand> Skipped { get; init; } = [];

    /// <summary>
    /// First read context. Random in every incarnation, so that a late answer to a former one matches no read
    /// (docs/safety/history.md#incarnations).
    /// </summary>
    public required long FirstReadContext { get; init; }

    /// <summary>Called when a replica that slept is awake, or at work.</summary>
    public required Action NeedTicks { get; init; }

    /// <summary>What all replicas of the silo have in common.</summary>
    public required SiloSettings Silo { get; init; }
}
