using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// A replica's commands, reads and snapshots in progress. A separate object, which is dropped while the replica sleeps:
/// a silo holds thousands of sleeping replicas.
/// </summary>
/// <param name="Proposals">Commands.</param>
/// <param name="Reads">Reads.</param>
/// <param name="Sender">Snapshots for others.</param>
/// <param name="Receiver">The snapshot that comes in.</param>
internal sealed record ReplicaTasks(
    ReplicaProposals Proposals,
    ReplicaReads Reads,
    SnapshotSender Sender,
    SnapshotReceiver Receiver
)
{
    /// <summary>Committed entries that wait to be applied.</summary>
    public ApplyQueue ToApply { get; } = new();

    /// <summary>The commands of the entry that is being applied.</summary>
    public List<Command> Commands { get; } = [];

    /// <summary>True when nothing is under way or left to do.</summary>
    public bool IsEmpty => ToApply.IsEmpty && Proposals.IsEmpty && Reads.IsEmpty && Sender.IsEmpty && Receiver.IsEmpty;
}
