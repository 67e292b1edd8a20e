using System;
using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>How reads are made linearizable (thesis §6.4).</summary>
[Experimental("ORLEANSRAFT001")]
public enum ReadOnlyOption
{
    /// <summary>Each read is confirmed by a round of heartbeats that starts after it. The default.</summary>
    Safe = 0,

    /// <summary>
    /// A leader whose lease holds answers at once. Danger: correct only while clocks drift apart less than
    /// <see cref="RaftConfig.ClockDriftPercent"/>; a suspended machine whose monotonic clock stops breaks it. Without a
    /// lease it acts as <see cref="Safe"/>.
    /// </summary>
    LeaseBased = 1,
}

/// <summary>
/// Settings of a <see cref="RaftNode"/>. The defaults are etcd's, except where etcd's behaviour can lose a decision or
/// leave a group stuck for ever.
/// </summary>
[Experimental("ORLEANSRAFT001")]
public sealed record RaftConfig
{
    /// <summary>The value that turns a size limit off.</summary>
    public const long NoLimit = long.MaxValue;

    /// <summary>This replica.</summary>
    public required ReplicaId Id { get; init; }

    /// <summary>
    /// Ticks without a leader after which a follower campaigns; the actual number is drawn from [this, twice this).
    /// </summary>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>Ticks between heartbeats.</summary>
    public int HeartbeatTicks { get; init; } = 1;

    /// <summary>Seed of the election timeouts. Replicas of one group should differ; the id is mixed in.</summary>
    public ulong ElectionSeed { get; init; }

    /// <summary>
    /// Last index that the state machine holds durably. Null: the state machine is at the start of the log.
    /// </summary>
    public long? Applied { get; init; }

    /// <summary>
    /// Encoded bytes of entries in one message; at least one entry is always sent, so 0 means one entry a message.
    /// Default: no limit.
    /// </summary>
    public long MaxSizePerMessage { get; init; } = NoLimit;

    /// <summary>
    /// Encoded bytes of committed entries handed out and not yet applied; 0 means the same as
    /// <see cref="MaxSizePerMessage"/>. Default: no limit.
    /// </summary>
    public long MaxCommittedSizePerReady { get; init; } = NoLimit;

    /// <summary>
    /// Payload bytes proposed by this leader and not yet applied, beyond which proposals are refused. Default: no
    /// limit.
    /// </summary>
    public long MaxUncommittedSize { get; init; } = NoLimit;

    /// <summary>Append messages in flight to one peer. Default: no limit.</summary>
    public int MaxInflightMessages { get; init; } = int.MaxValue;

    /// <summary>Payload bytes in flight to one peer; 0 means no limit. One message may exceed it.</summary>
    public long MaxInflightBytes { get; init; }

    /// <summary>Reads that may wait for a new leader's first commit. Default 10,000.</summary>
    public int MaxPendingReads { get; init; } = 10_000;

    /// <summary>
    /// Ask for votes before raising the term (thesis §9.6), so that a replica that was cut off does not depose a
    /// working leader.
    /// </summary>
    public bool PreVote { get; init; }

    /// <summary>
    /// A leader steps down when no quorum has answered for an election timeout; followers that have a leader ignore
    /// candidates (thesis §6.2, §4.2.3).
    /// </summary>
    public bool CheckQuorum { get; init; }

    /// <summary>How reads are made linearizable.</summary>
    public ReadOnlyOption ReadOnlyOption { get; init; }

    /// <summary>
    /// How long, by its own monotonic time, this replica refuses to vote or campaign after a heartbeat and after its
    /// start. Zero: no promise, and a leader gets no lease from this replica. For lease reads: at most the shortest
    /// time in which <see cref="ElectionTicks"/> pass.
    /// </summary>
    public TimeSpan VotePromise { get; init; }

    /// <summary>
    /// Percentage of each promise that a leader does not count in its lease, since clocks run at different rates.
    /// Default 10.
    /// </summary>
    public int ClockDriftPercent { get; init; } = 10;

    /// <summary>
    /// The node sends entries in messages to a local append thread, which stores them, and to an apply thread, which
    /// applies them. The host does not call Advance.
    /// </summary>
    public bool AsyncStorageWrites { get; init; }

    /// <summary>
    /// Vote requests leave only when the candidate's own term and vote are durable. Default true; etcd's behaviour is
    /// false. Danger when false together with <see cref="AsyncStorageWrites"/>: a candidate that loses power may
    /// campaign, and win, a second time in one term, with another log (docs/safety/history.md#durable-votes);
    /// pre-vote does not prevent it. Without asynchronous writes it makes no difference.
    /// </summary>
    public bool VoteRequestsWaitForDisk { get; init; } = true;

    /// <summary>
    /// The node answers requests of an old term, and candidates, replicas that refuse a vote, and followers that are
    /// ahead of their leader send their commit position. The receiver commits up to that position if its log agrees.
    /// Without this a group can be stuck for ever in four ways. A removed or demoted leader has a longer log than the
    /// remaining members, which don't know yet that the removal is committed and still need its vote. The replica with
    /// the longest log does not know yet that it has become a voter. A member with an old configuration raises its term
    /// beyond the others' without getting their votes, or wins and depends on members that are gone. A voter that was
    /// demoted while it campaigned ignores its leader. Default true; etcd's behaviour is false.
    /// </summary>
    public bool ExplainRefusals { get; init; } = true;

    /// <summary>
    /// If a leadership transfer kept the leader from leaving a joint configuration automatically, the leader leaves it
    /// when the transfer is given up. When false the leader waits for the next applied entry, so a group without writes
    /// stays joint and can't change its members. Default true; etcd's behaviour is false.
    /// </summary>
    public bool LeaveJointAfterTransfer { get; init; } = true;

    /// <summary>
    /// A leader sends appends and new commit indexes once per Ready and peer, instead of once per proposal and
    /// acknowledgement. Saves messages when proposals come in bursts, and changes no decision. Default false, because
    /// etcd's recorded traces list every message.
    /// </summary>
    public bool CoalesceAppends { get; init; }

    /// <summary>
    /// A leader sends no extra message for a new commit index: the index goes with the next append or heartbeat, or at
    /// once to a peer whose read waits for it. Halves a leader's messages when writes are few; other replicas apply up
    /// to <see cref="HeartbeatTicks"/> later. Needs <see cref="CoalesceAppends"/>. Default false, to match etcd's
    /// recorded traces.
    /// </summary>
    public bool DeferCommitNews { get; init; }

    /// <summary>
    /// Reads that arrive while a round of heartbeats confirms earlier reads share the next round, instead of starting a
    /// round with each Ready. Saves a busy leader messages; a read waits for two rounds at most. Default false, to
    /// match etcd's recorded traces.
    /// </summary>
    public bool GatherReads { get; init; }

    /// <summary>
    /// A follower's request for a read index carries the follower's term, and so confirms the leader as an answer to a
    /// heartbeat would. If follower and leader form a quorum, as among three voters, the read takes two messages
    /// instead of six. Default false, to match etcd's recorded traces.
    /// </summary>
    public bool ReadRequestsConfirm { get; init; }

    /// <summary>A leader that is removed or demoted steps down when it applies the change.</summary>
    public bool StepDownOnRemoval { get; init; }

    /// <summary>Followers refuse proposals instead of sending them to the leader.</summary>
    public bool DisableProposalForwarding { get; init; }

    /// <summary>
    /// The leader appends a configuration change even while another is pending. The host must make sure that each
    /// change is valid.
    /// </summary>
    public bool DisableConfChangeValidation { get; init; }

    /// <summary>
    /// The leader refuses a configuration change that cannot be made now. When false it appends an empty entry instead,
    /// as in etcd's recorded traces.
    /// </summary>
    public bool RefuseConfChanges { get; init; }

    /// <summary>
    /// The node records its decisions for <see cref="RaftNode.TryTakeTrace"/>. When false it creates no events.
    /// </summary>
    public bool IsTraced { get; init; }

    /// <summary>Checks ranges and relations.</summary>
    /// <exception cref="ArgumentException">Names the setting, its value and what is allowed.</exception>
    public void Validate()
    {
        Require(!Id.IsNone && !Id.IsLocalThread && Id.Value > 0, nameof(Id), Id, "a positive replica number");
        Require(HeartbeatTicks > 0, nameof(HeartbeatTicks), HeartbeatTicks, "at least 1");
        Require(
            ElectionTicks > HeartbeatTicks,
            nameof(ElectionTicks),
            ElectionTicks,
            $"more than HeartbeatTicks ({HeartbeatTicks})"
        );
        Require(
            ElectionTicks <= int.MaxValue / 2,
            nameof(ElectionTicks),
            ElectionTicks,
            "at most half of int.MaxValue"
        );
        Require(MaxSizePerMessage >= 0, nameof(MaxSizePerMessage), MaxSizePerMessage, "0 or more");
        Require(MaxCommittedSizePerReady >= 0, nameof(MaxCommittedSizePerReady), MaxCommittedSizePerReady, "0 or more");
        Require(MaxUncommittedSize >= 0, nameof(MaxUncommittedSize), MaxUncommittedSize, "0 or more");
        Require(MaxInflightMessages > 0, nameof(MaxInflightMessages), MaxInflightMessages, "at least 1");
        Require(MaxInflightBytes >= 0, nameof(MaxInflightBytes), MaxInflightBytes, "0 (no limit) or more");
        Require(
            MaxInflightBytes == 0 || MaxSizePerMessage == NoLimit || MaxInflightBytes >= MaxSizePerMessage,
            nameof(MaxInflightBytes),
            MaxInflightBytes,
            $"at least MaxSizePerMessage ({MaxSizePerMessage})"
        );
        Require(MaxPendingReads > 0, nameof(MaxPendingReads), MaxPendingReads, "at least 1");
        Require(
            VotePromise >= TimeSpan.Zero && VotePromise <= TimeSpan.FromDays(1),
            nameof(VotePromise),
            VotePromise,
            "zero to one day"
        );
        Require(ClockDriftPercent is >= 0 and < 100, nameof(ClockDriftPercent), ClockDriftPercent, "0 to 99");
        Require(
            ReadOnlyOption is ReadOnlyOption.Safe || CheckQuorum,
            nameof(CheckQuorum),
            CheckQuorum,
            "true with ReadOnlyOption.LeaseBased: a leader without a quorum must step down"
        );
        Require(
            !DeferCommitNews || CoalesceAppends,
            nameof(DeferCommitNews),
            DeferCommitNews,
            $"false without {nameof(CoalesceAppends)}"
        );
    }

    private static void Require<T>(bool condition, string setting, T value, string allowed)
    {
        if (!condition)
        {
            throw new ArgumentException($"RaftConfig.{setting} is {value}; allowed: {allowed}.");
        }
    }
}
