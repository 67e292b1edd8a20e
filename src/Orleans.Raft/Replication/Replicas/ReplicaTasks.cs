using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// What a replica has under way, and what it has to do for others and has not done yet: commands, reads, snapshots.
/// Apart from the replica, because it is dropped while the replica sleeps: a silo holds thousands that do.
/// </summary>
internal sealed class ReplicaTasks(
    ReplicaProposals proposals,
    ReplicaReads reads,
    SnapshotSender sender,
    SnapshotReceiver receiver
)
{
    /// <summary>Commands.</summary>
    public ReplicaProposals Proposals { get; } = proposals;

    /// <summary>Reads.</summary>
    public ReplicaReads Reads { get; } = reads;

    /// <summary>Snapshots for others.</summary>
    public SnapshotSender Sender { get; } = sender;

    /// <summary>The snapshot that comes in.</summary>
    public SnapshotReceiver Receiver { get; } = receiver;

    /// <summary>Committed entries that wait to be applied, in order.</summary>
    public Queue<Message> ToApply { get; } = new();

    /// <summary>The commands of the entry that is being applied.</summary>
    public List<Command> Commands { get; } = [];

    /// <summary>True when nothing is under way or left to do.</summary>
    public bool IsEmpty =>
        ToApply.Count == 0 && Proposals.IsEmpty && Reads.IsEmpty && Sender.IsEmpty && Receiver.IsEmpty;
}
