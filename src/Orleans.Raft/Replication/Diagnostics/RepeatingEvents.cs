using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Replication;

/// <summary>
/// Which of a silo's log events a <see cref="SummarizingLogger"/> summarizes: those that can occur with every message,
/// request or round. The others report a change of state once, and are never held back.
/// </summary>
internal static class RepeatingEvents
{
    /// <summary>The placeholders that tell the subjects of these events apart.</summary>
    public static readonly string[] Subjects = ["Group", "Peer", "Reason", "What"];

    /// <summary>Whether lines of an event and level are summarized.</summary>
    public static bool Contains(EventId id, LogLevel level) =>
        (RaftEvent)id.Id is RaftEvent.ChannelRefused
        || (
            level >= LogLevel.Warning
            && (RaftEvent)id.Id
                is RaftEvent.CallRejected
                    or RaftEvent.ClientRejected
                    or RaftEvent.CompactionFailed
                    or RaftEvent.DiskAnswers
                    or RaftEvent.DiskHangs
                    or RaftEvent.GrainNotReached
                    or RaftEvent.ReadElsewhere
                    or RaftEvent.ReplicaHeldUp
                    or RaftEvent.RoundFailed
                    or RaftEvent.SnapshotSent
                    or RaftEvent.StateNotSaved
        );
}
