using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>Kind of a <see cref="TraceEvent"/>.</summary>
[Experimental("ORLEANSRAFT001")]
public enum TraceKind
{
    /// <summary>The replica entered a role, perhaps the same one in a new term.</summary>
    RoleEntered = 0,

    /// <summary>The known leader changed, possibly to none.</summary>
    LeaderChanged,

    /// <summary>The replica granted a vote or a pre-vote; the position is the candidate's last entry.</summary>
    VoteGranted,

    /// <summary>The replica refused a vote; the position is the candidate's last entry.</summary>
    VoteRefused,

    /// <summary>A leader's entries don't fit on this log; the position is where the logs may agree.</summary>
    AppendRejected,

    /// <summary>The commit index moved; the position has no term.</summary>
    Committed,

    /// <summary>A peer's <see cref="ProgressState"/> changed; the position is what the peer has acknowledged.</summary>
    PeerStateChanged,

    /// <summary>A snapshot goes to a peer.</summary>
    SnapshotSent,

    /// <summary>A snapshot has replaced the log, and is to be stored.</summary>
    SnapshotRestored,

    /// <summary>A configuration change was applied; the position is how far the log was applied before it.</summary>
    ConfigurationChanged,

    /// <summary>
    /// A committed configuration change is impossible in the configuration at hand, and changed nothing.
    /// </summary>
    ConfigurationKept,

    /// <summary>The leader hands leadership to a peer.</summary>
    TransferStarted,

    /// <summary>The hand-over has ended, whether it succeeded or not.</summary>
    TransferEnded,

    /// <summary>TimeoutNow was sent to a peer; from now on this leader has no lease.</summary>
    TimeoutNowSent,

    /// <summary>A message or a verb was refused or ignored; the event has the reason.</summary>
    InputRefused,

    /// <summary>An invariant broke; the replica will do nothing any more.</summary>
    Faulted,
}
