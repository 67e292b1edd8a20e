using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>
/// One replica of one Raft group, as a deterministic state machine: inputs are verbs (method calls) and messages,
/// output is <see cref="Ready"/>. It has no I/O, clock or thread; calls must not overlap. It decides as etcd's raft
/// library does, except as listed in docs/internals/raft.md.
/// </summary>
/// <remarks>
/// The node never throws for a protocol outcome: it refuses with a reason what cannot be done, and a broken invariant
/// sets <see cref="IsFaulted"/>.
/// </remarks>
[Experimental("ORLEANSRAFT001")]
public sealed partial class RaftNode : RaftNode.ITestHooks
{
    private const int MaxKeptTraces = 1_024;

    private static readonly TimeSpan LongestPromise = TimeSpan.FromDays(1);

    // All state is in this file; the other files hold behaviour, by concern. Only Ready.HardState and the log must
    // survive a restart; the node rebuilds the rest (Raft figure 2).
    private readonly RaftConfig _config;
    private readonly RaftLog _log = null!;
    private readonly ProgressTracker _tracker;
    private readonly ReadRounds _reads = new();
    private readonly MessagePool _pool = new();
    private readonly InputRing _inputs = new();

    // Reused list for a single proposal; created on first use.
    private Entry[]? _oneEntry;

    // Decisions that the host has not taken yet (null unless tracing is on), and the leader and commit index that were
    // traced last.
    private readonly Queue<TraceEvent>? _trace;
    private ReplicaId _tracedLeader;
    private long _tracedCommit;

    // Output for the next Ready. _messages may leave at once; _afterAppend waits until all earlier decisions are
    // durable. In synchronous mode, _stepsOnAdvance holds this replica's messages to itself until Advance.
    private readonly List<Message> _afterAppend = [];
    private readonly List<Message> _stepsOnAdvance = [];
    private readonly List<ReadState> _readStates = [];
    private List<Message> _messages = [];

    // The one Ready instance, which every call reuses; null until the first call and after Shrink. The two states are
    // those last handed out, kept to detect changes.
    private Ready? _ready;
    private SoftState _readySoftState;
    private HardState _readyHardState;

    // Synchronous mode: the host has yet to call Advance. A second Ready before that would hand out the same work
    // twice.
    private bool _isAdvancePending;

    // Each node has its own generator, so a replay of one node gives the same timeouts whatever other nodes do.
    private ElectionJitter _jitter;
    private RaftFault? _fault;

    // Latest monotonic time from the host; moves forward only.
    private TimeSpan _now;
    private bool _hasStarted;

    // This replica neither votes nor campaigns before this time (docs/safety/reads.md#leases). It has promised that
    // to a leader, or may have before it restarted.
    private TimeSpan _promisedUntil;

    // This replica's vote in the current term. Durable before it is sent, and never changed within a term (Raft §5.2).
    private ReplicaId _vote;

    // The replica that has proved to lead this term; a term has at most one (Raft §5.2). Kept when Leader is cleared.
    private ReplicaId _provenLeader;

    // In ticks. On a leader _electionElapsed counts towards the next quorum check and the end of a transfer; on other
    // replicas, towards a campaign.
    private int _electionElapsed;
    private int _heartbeatElapsed;
    private int _electionTimeout;

    // Leader only. The group has woken since the last quorum check, so the next one does not end the leadership.
    private bool _hasJustWoken;

    // Leader only. The target of a leadership transfer, and whether a TimeoutNow was sent, which rules out leases for
    // the rest of the term.
    private ReplicaId _transferee;
    private bool _hasSentTimeoutNow;

    // Leader only. Index of the latest configuration change in the log; no other one is proposed before it is applied.
    private long _pendingConfIndex;

    // Leader only. Index of the leader's first entry; once that is committed, the leader knows all that is committed.
    // Comparing terms would not do: an initial snapshot may carry the first leader's term.
    private long _ownFirstIndex;

    // Leader only, with CoalesceAppends: the next Ready must send appends, or acknowledge the leader's own entries.
    private bool _isBroadcastDue;
    private bool _isOwnAckDue;

    // Leader only. Payload bytes appended in this term and not yet applied.
    private long _uncommittedSize;

    /// <summary>Starts a replica from its durable state. The replica faults if that state is inconsistent.</summary>
    /// <param name="config">Settings.</param>
    /// <param name="log">Durable log; read synchronously, from inside the verbs.</param>
    /// <exception cref="ArgumentException">A setting is out of range.</exception>
    public RaftNode(RaftConfig config, ILogReader log)
    {
        ArgumentNullException.ThrowIfNull(config);
        ArgumentNullException.ThrowIfNull(log);
        config.Validate();
        _config = config;
        _jitter = new ElectionJitter(ElectionJitter.Mix(config.ElectionSeed, config.Id));
        _tracker = new ProgressTracker(config.MaxInflightMessages, config.MaxInflightBytes);
        _trace = config.IsTraced ? new Queue<TraceEvent>() : null;
        try
        {
            _log = new RaftLog(log, MaxApplyingSize(config));
            Recover(log);
        }
        catch (Exception exception)
        {
            // Etcd panics here. A process with thousands of groups must still start, report the damaged group, and
            // serve the others.
            Fail(exception);
        }
    }

    /// <summary>This replica.</summary>
    public ReplicaId Id => _config.Id;

    /// <summary>Its role.</summary>
    public RaftRole Role { get; private set; }

    /// <summary>Latest term seen.</summary>
    public long Term { get; private set; }

    /// <summary>The leader of <see cref="Term"/>, if known.</summary>
    public ReplicaId Leader { get; private set; }

    /// <summary>True once an invariant broke; from then on every verb is refused.</summary>
    public bool IsFaulted => _fault is not null;

    /// <summary>Why it faulted, with evidence.</summary>
    public RaftFault? Fault => _fault;

    /// <summary>Highest index known to be committed.</summary>
    public long Committed => _log?.Committed ?? 0;

    /// <summary>Highest index reported as applied.</summary>
    public long Applied => _log?.Applied ?? 0;

    /// <summary>Last index of the log.</summary>
    public long LastIndex => _log?.LastIndex ?? 0;

    /// <summary>Term and index of the log's last entry.</summary>
    internal EntryId LastId => _log?.LastId ?? default;

    /// <summary>Highest index that is applied and that no peer currently needs from this replica.</summary>
    internal long Consumed
    {
        get
        {
            var index = Applied;
            foreach (var peer in _tracker.Peers)
            {
                if (Role is RaftRole.Leader)
                {
                    index = Math.Min(index, peer.Match);
                }
            }

            return index;
        }
    }

    /// <summary>
    /// True when the append thread's answers would currently neither commit an entry nor allow one to be applied.
    /// </summary>
    internal bool CanDeferWritten =>
        Role switch
        {
            RaftRole.Follower => Committed < _log.Unstable.Offset && !_log.HasPendingSnapshot,
            RaftRole.Leader => Committed < _log.Unstable.Offset && _tracker.NeedsOthersToCommit(Id),
            RaftRole.Candidate or RaftRole.PreCandidate => false,
        };

    /// <summary>True on a leader for which acknowledgements would currently cause no commit and no message.</summary>
    internal bool CanDeferAcknowledgements
    {
        get
        {
            var canDefer = Role is RaftRole.Leader && Committed == LastIndex && _transferee.IsNone;
            foreach (var peer in _tracker.Peers)
            {
                canDefer &=
                    peer.Id == Id
                    || WaitsForRun(peer)
                    || (peer.State is ProgressState.Replicate && peer.Next > LastIndex && !MustSendCommit(peer));
            }

            return canDefer;
        }
    }

    void ITestHooks.AssertInvariants() => Sweep();

    int ITestHooks.ElectionTimeout
    {
        get => _electionTimeout;
        set => _electionTimeout = value;
    }

    MembershipConfig ITestHooks.Membership => _tracker.Config;

    ReadOnlySpan<PeerProgress> ITestHooks.Peers => _tracker.Peers;

    bool ITestHooks.HasLeaseAt(TimeSpan now) => Role is RaftRole.Leader && HasLeaseAt(now);

    // In synchronous mode the host stores a Ready's entries before it applies any, so one Ready may hand out an entry
    // both to store and to apply.
    private bool AppliesUnstable => !_config.AsyncStorageWrites;

    private Entry[] OneEntry => _oneEntry ??= new Entry[1];

    private bool HasPromised => _now < _promisedUntil;

    private HardState CurrentHardState => new(Term, _vote, _log.Committed);

    private SoftState CurrentSoftState => new(Leader, Role);

    /// <summary>Returns a copy of the node's state, for diagnostics.</summary>
    public RaftStatus Status()
    {
        var peers = Array.Empty<PeerStatus>();
        if (Role is RaftRole.Leader)
        {
            peers = new PeerStatus[_tracker.Count];
            for (var i = 0; i < peers.Length; i++)
            {
                peers[i] = _tracker.At(i).Status();
            }
        }

        return new RaftStatus(
            Id,
            new HardState(Term, _vote, Committed),
            new SoftState(Leader, Role),
            Applied,
            LastIndex,
            _transferee,
            _tracker.ConfState(),
            peers,
            _fault
        );
    }

    /// <inheritdoc/>
    public override string ToString() =>
        IsFaulted
            ? $"replica={Id} faulted: {_fault!.Message}"
            : $"replica={Id} {Role} term={Term} leader={Leader} {_log}";

    // 0 means the same as MaxSizePerMessage, which may also be 0 (one entry at a time). The result is at least 1, since
    // a limit of 0 would never let an entry be applied.
    private static long MaxApplyingSize(RaftConfig config) =>
        config.MaxCommittedSizePerReady == 0 ? Math.Max(1, config.MaxSizePerMessage) : config.MaxCommittedSizePerReady;

    /// <summary>Internals that tests may read and set.</summary>
    internal interface ITestHooks
    {
        /// <summary>The drawn election timeout, until the next change of role.</summary>
        int ElectionTimeout { get; set; }

        /// <summary>Checks all invariants; throws if one is broken.</summary>
        void AssertInvariants();

        /// <summary>The configuration in force.</summary>
        MembershipConfig Membership { get; }

        /// <summary>
        /// The progress of all members, as known here, if this replica leads; without the copy that
        /// <see cref="Status"/> makes.
        /// </summary>
        ReadOnlySpan<PeerProgress> Peers { get; }

        /// <summary>True if it leads and would answer a read by its lease at that time.</summary>
        bool HasLeaseAt(TimeSpan now);
    }
}
