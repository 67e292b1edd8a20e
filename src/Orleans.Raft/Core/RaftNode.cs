using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Core;

/// <summary>
/// One replica of one Raft group as a value machine: inputs are verbs and messages, output is <see cref="Ready"/>. It
/// does no I/O, knows no clock and no thread; calls must not overlap. It decides as etcd's raft library does, but for
/// what docs/raft.md lists.
/// </summary>
/// <remarks>
/// No exception leaves it for a protocol outcome: what cannot be done is refused with a reason, and a broken invariant
/// makes it <see cref="IsFaulted"/>.
/// </remarks>
[Experimental("ORLEANSRAFT001")]
public sealed partial class RaftNode : RaftNode.ITestHooks
{
    private const int MaxKeptTraces = 1_024;

    private static readonly TimeSpan LongestPromise = TimeSpan.FromDays(1);

    // All state is here; the other files hold behaviour, by concern. What must survive a restart is in Ready.HardState
    // and the log, everything else is lost with the process and found again (Raft figure 2).
    private readonly RaftConfig _config;
    private readonly RaftLog _log = null!;
    private readonly ProgressTracker _tracker;
    private readonly ReadRounds _reads = new();
    private readonly MessagePool _pool = new();
    private readonly InputRing _inputs = new();

    // Carries a single proposal; null until there is one.
    private Entry[]? _oneEntry;

    // Null unless tracing is on; then decisions not yet taken, and the last traced values of what is traced by its
    // changes.
    private readonly Queue<TraceEvent>? _trace;
    private ReplicaId _tracedLeader;
    private long _tracedCommit;

    // Messages for the next Ready: those that may leave at once, and those that wait until what was decided before them
    // is durable.
    private readonly List<Message> _afterAppend = [];
    private readonly List<Message> _stepsOnAdvance = [];
    private readonly List<ReadState> _readStates = [];
    private List<Message> _messages = [];

    // One Ready for all: it is a view; null while none was taken since the node became idle. Its last values are
    // what changes are compared with.
    private Ready? _ready;
    private SoftState _readySoftState;
    private HardState _readyHardState;

    // Synchronous mode: the host owes an Advance. A second Ready before it would hand out the same work twice.
    private bool _isAdvancePending;

    // Part of the state, not shared: a replay of one node gives the same timeouts whatever the others do.
    private ElectionJitter _jitter;
    private RaftFault? _fault;

    // Latest monotonic time from the host; moves forward only.
    private TimeSpan _now;
    private bool _hasStarted;

    // No vote and no campaign of its own before this time (docs/safety.md#leases): it was promised to a leader, or the
    // replica may have promised it before it restarted.
    private TimeSpan _promisedUntil;

    // The replica that has this replica's vote in the term. Durable before it is sent, and never another one in the
    // same term (Raft §5.2).
    private ReplicaId _vote;

    // The replica that has proved to lead this term. There is one at most (Raft §5.2), also after it was dropped.
    private ReplicaId _provenLeader;

    // Ticks. On a leader the first counts to the next quorum check and to the end of a transfer, elsewhere to a
    // campaign.
    private int _electionElapsed;
    private int _heartbeatElapsed;
    private int _electionTimeout;

    // Leader only. The replica that leadership is being handed to; whether a TimeoutNow was sent in this term, which
    // ends leases for good.
    private ReplicaId _transferee;
    private bool _hasSentTimeoutNow;

    // Leader only. Index of the latest configuration change in the log; no other one is proposed before it is applied.
    private long _pendingConfIndex;

    // Leader only. Index of its first entry; once that is committed it knows what is committed. The term of the
    // committed entry would not show it: a first snapshot may carry the first leader's term.
    private long _ownFirstIndex;

    // Leader only, with CoalesceAppends: something is to be sent, and its own entries are to be acknowledged, when the
    // next Ready is taken.
    private bool _isBroadcastDue;
    private bool _isOwnAckDue;

    // Leader only. Payload bytes appended in this term and not yet applied.
    private long _uncommittedSize;

    /// <summary>Starts a replica from its durable state. A log that contradicts itself makes it faulted.</summary>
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
            // Etcd panics here. A process with thousands of groups starts, shows which one is damaged and why, and
            // serves the others.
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

    /// <summary>Highest index that is applied and, as things stand, need not be sent to any peer.</summary>
    internal long Consumed
    {
        get
        {
            var index = Applied;
            foreach (var peer in _tracker.Peers)
            {
                index = Role is RaftRole.Leader ? Math.Min(index, peer.Match) : index;
            }

            return index;
        }
    }

    /// <summary>
    /// True when, as things stand, the answers of the append thread would commit nothing and let nothing be applied.
    /// </summary>
    internal bool CanDeferWritten =>
        Role switch
        {
            RaftRole.Follower => Committed < _log.Unstable.Offset && !_log.HasPendingSnapshot,
            RaftRole.Leader => Committed < _log.Unstable.Offset && _tracker.NeedsOthersToCommit(Id),
            RaftRole.Candidate or RaftRole.PreCandidate => false,
        };

    /// <summary>True when it leads, and acknowledgements would commit nothing and let nothing be sent.</summary>
    internal bool CanDeferAcknowledgements
    {
        get
        {
            var canDefer = Role is RaftRole.Leader && Committed == LastIndex && _transferee.IsNone;
            foreach (var peer in _tracker.Peers)
            {
                canDefer &=
                    peer.Id == Id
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

    // In synchronous mode the host stores what a Ready holds before it applies anything of it, so what is committed may
    // be in the same Ready.
    private bool AppliesUnstable => !_config.AsyncStorageWrites;

    private Entry[] OneEntry => _oneEntry ??= new Entry[1];

    private bool HasPromised => _now < _promisedUntil;

    private HardState CurrentHardState => new(Term, _vote, _log.Committed);

    private SoftState CurrentSoftState => new(Leader, Role);

    /// <summary>Copy of what is worth knowing.</summary>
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

    // 0 means as a message's limit, and that may be 0 as well: one entry at a time. A limit of none would mean no entry
    // ever.
    private static long MaxApplyingSize(RaftConfig config) =>
        config.MaxCommittedSizePerReady == 0 ? Math.Max(1, config.MaxSizePerMessage) : config.MaxCommittedSizePerReady;

    /// <summary>What tests may see and turn.</summary>
    internal interface ITestHooks
    {
        /// <summary>The drawn election timeout, until the next change of role.</summary>
        int ElectionTimeout { get; set; }

        /// <summary>Looks at everything; throws what is broken.</summary>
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
