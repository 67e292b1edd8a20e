using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>A replica's status.</content>
internal sealed partial class Replica
{
    /// <summary>Entries known to be committed and not applied here, roughly; read from any thread.</summary>
    public long Lag =>
        Math.Max(0, Math.Max(Volatile.Read(ref _leaderCommit), Node.Committed) - Volatile.Read(ref _applied));

    /// <summary>The last entry that it has applied; read from any thread.</summary>
    public long Applied => Volatile.Read(ref _applied);

    /// <inheritdoc cref="ReplicaContext.RemoteReads"/>
    public long RemoteReads => _context.RemoteReads;

    /// <summary>The generation of its rows in the state store, roughly; read from any thread.</summary>
    public long Generation => _state.Generation;

    /// <summary>Bytes of its log; 0 if the log does not know them. Read from any thread.</summary>
    public long LogBytes => (_context.Settings.Log.Reader as ISizedLog)?.Bytes ?? 0;

    /// <summary>True while it has a vote, as far as it has applied; read from any thread.</summary>
    public bool IsVoter => _confState.Voters.Contains(Id);

    /// <summary>Where its rows are, for a state of which another store has a part; else null.</summary>
    public ReplicaRowsLocation? Place => _state.Place;

    /// <summary>
    /// Its applied rows, for any thread; null while they must not be read. What was read from them is valid only if they
    /// are still the same object afterwards.
    /// </summary>
    public IStateReader? Rows => _fault is null && !IsQuarantined ? (_state as StoredReplicaState)?.Rows : null;

    /// <summary>The same, unless a part of the state is in another store. A snapshot replaces the object.</summary>
    public GenerationRows? WholeRows => _state.IsProjected ? null : Rows as GenerationRows;

    /// <inheritdoc cref="StoredReplicaState.ExceedsCache"/>
    public bool ExceedsCache => _state is StoredReplicaState { ExceedsCache: true };

    /// <inheritdoc cref="IKeyedStateMachine.SlotOf"/>
    public int SlotOf(ReadOnlySpan<byte> key) => (_state as StoredReplicaState)?.Keyed?.SlotOf(key) ?? -1;

    /// <summary>Begins to measure the loop; null if the state machine knows no slots.</summary>
    /// <param name="middle">The first slot that a split would give away.</param>
    public LoopMeter? BeginMetering(int middle) =>
        _context.Meter = (_state as StoredReplicaState)?.Keyed is { } keyed ? new LoopMeter(keyed, middle) : null;

    /// <summary>Ends <see cref="BeginMetering"/>.</summary>
    public void EndMetering() => _context.Meter = null;

    /// <summary>Completes when further commands have become visible in <see cref="Rows"/>, but not for a snapshot.</summary>
    public Task? NextChange => (_state as StoredReplicaState)?.NextChange;

    /// <summary>True while it leads, roughly; read from any thread.</summary>
    public bool IsLeader => _context.Soft.Role == RaftRole.Leader && _fault is null && !_stopped.Task.IsCompleted;

    /// <summary>The leader it follows, or itself; none while it knows none; roughly, from any thread.</summary>
    public ReplicaId Leader => _context.Soft.Leader;

    /// <summary>
    /// The last term in which it led and handed leadership over by itself; 0 if it never did; read from any thread.
    /// </summary>
    public long GivenAwayTerm => _handOver.GivenAwayTerm;

    /// <inheritdoc cref="HandOver.Cause"/>
    public LeadCause LeadCause => _handOver.Cause;

    /// <summary>The command on which the state machine threw; null if it did not.</summary>
    public CommandLogPosition? StoppedAt => _skipped.StoppedAt;

    /// <summary>
    /// True when it has faulted because its saved state can't be read, or its state machine does not take it.
    /// </summary>
    public bool HasUnreadableState { get; private set; }

    /// <summary>
    /// True when the replica has finished no burst for ten election timeouts: its state machine hangs, or a read from
    /// the disk. Its inbox would grow without bound, and each item keeps the whole batch that it came in. Read from any
    /// thread.
    /// </summary>
    public bool IsHanging => Volatile.Read(ref _ticksDue) > 10 * _context.Settings.Node.ElectionTicks;

    /// <summary>Things that wait for a burst, roughly; read from any thread.</summary>
    public int InboxCount => Math.Max(0, _inbox.Count - _inbox.DeferredCount);

    /// <summary>
    /// True while the replica is a voter with an empty log and has known no leader for four election timeouts: the
    /// other replicas are not there yet. Read from any thread.
    /// </summary>
    public bool IsUntouched =>
        _context.Soft.Leader.IsNone
        && Node.LastIndex == 0
        && _context.Ticks > 4 * _context.Settings.Node.ElectionTicks
        && _confState.Voters.Contains(Id);

    /// <summary>
    /// Whether the voters on some silos are a majority, as far as this replica knows; from any thread.
    /// </summary>
    public bool MayDecide(Func<string, bool> isThere)
    {
        var state = _confState;
        var peers = _context.Peers.All;
        return IsMajority(state.Voters) && (state.VotersOutgoing.IsEmpty || IsMajority(state.VotersOutgoing));

        bool IsMajority(ImmutableArray<ReplicaId> voters) =>
            voters.Count(voter => peers.Any(peer => peer.Id == voter && isThere(peer.Silo))) > voters.Length / 2;
    }

    /// <summary>
    /// Why the replica is no caught-up voter with a leader, or null if it is one; roughly, from any thread.
    /// </summary>
    public string? WhyNotReady(long maxLag)
    {
        if (_fault is { } fault)
        {
            return $"has faulted: {fault}";
        }

        if (IsHanging)
        {
            return "hangs: its state machine does not return, or a read from the disk";
        }

        if (WhyStalled is { } held)
        {
            return held;
        }

        if (!_confState.Voters.Contains(Id))
        {
            return "has no vote yet";
        }

        if (_context.Soft.Leader.IsNone)
        {
            return WireTexts.KnowsNoLeader;
        }

        return Lag > maxLag ? $"is {Lag} entries behind" : null;
    }

    /// <summary>
    /// How long the replica has waited for the silo's state store, and the bytes of committed entries in its log that it
    /// has yet to apply. Nothing for a replica that lags for a reason of its own. Roughly, from any thread.
    /// </summary>
    public (TimeSpan Wait, long Bytes) Behind(TimeSpan now) =>
        _isAsleep || HasEnded || IsHanging || _applyBlockedReason is not null || _state.IsProjected
            ? default
            : (
                StoreWait(now),
                _confState.Voters.Contains(Id)
                    ? Math.Max(0, Node.Committed - Volatile.Read(ref _applied)) * (_tasks?.ToApply.EntryBytes ?? 0)
                    : 0
            );

    /// <summary>The replica's report.</summary>
    /// <exception cref="RaftException">It has faulted or stopped.</exception>
    public Task<ReplicaReport> ReportAsync() => AskAsync(Report);

    /// <summary>
    /// Whether the replica is a working copy, from any thread and without waiting for the replica, which may hang.
    /// </summary>
    public ReplicaReport ReportBriefly()
    {
        var state = _confState;
        var hang = IsHanging ? WireTexts.Hangs : "";
        return new ReplicaReport
        {
            Group = Group.ToString(),
            Replica = Id.Value,
            Role = (int)(IsLeader ? RaftRole.Leader : RaftRole.Follower),
            Voters = { state.Voters.Union(state.VotersOutgoing).Select(static voter => voter.Value) },
            Applied = Volatile.Read(ref _applied),
            Fault = _fault is null ? hang : "has faulted",
            HeldUp = _fault is null ? WhyNotReady(GroupRuntime.ReadyLag) ?? "" : "",
            StoppedEntry = StoppedAt?.Entry ?? 0,
            StoppedOffset = StoppedAt?.Offset ?? 0,
        };
    }

    private bool IsApplyWaiting => _applying is not null || _tasks is { ToApply.WaitsForRows: true };

    private TimeSpan StoreWait(TimeSpan now) =>
        !_state.IsProjected && IsApplyWaiting ? now - _applyingSince : TimeSpan.Zero;

    // True while committed entries can't be applied: the silo must be upgraded, or the backing storage exceeds
    // MaxBacklog or StallLimit.
    private bool IsApplyStalled => WhyNotServing is not null || StalledFor is not null;

    // How long the backing storage has stalled the apply; TimeSpan.MaxValue for a backlog, which waiting does not cure.
    // Null without a stall.
    private TimeSpan? StalledFor
    {
        get
        {
            if (!_state.IsProjected)
            {
                return null;
            }

            if (IsBackingStuck)
            {
                return _context.Clock.Now - _applyingSince;
            }

            return Node.Committed - _applied > Silo.MaxBacklog ? TimeSpan.MaxValue : null;
        }
    }

    private bool IsBackingStuck =>
        _state.IsProjected && IsApplyWaiting && _context.Clock.Now - _applyingSince > Silo.StallLimit;

    // A leader that is held up takes no more commands, so its lag does not show it. Read from any thread.
    private string? WhyStalled
    {
        get
        {
            if (WhyNotServing is { } reason)
            {
                return reason;
            }

            if (IsBackingStuck)
            {
                return $"is blocked by its backing storage: {_state.Refusal ?? "it does not answer"}";
            }

            if (StoreWait(_context.Clock.Now) > 5 * Silo.StallLimit)
            {
                return "is blocked by its silo's state store";
            }

            return _state.IsFetching
                ? $"is no full copy: {_state.Refusal ?? "it fetches the payloads that it lacks from the other replicas"}"
                : null;
        }
    }

    private ReplicaReport Report()
    {
        var status = Node.Status();
        return new ReplicaReport
        {
            Group = Group.ToString(),
            Replica = Id.Value,
            Role = (int)status.SoftState.Role,
            Term = status.HardState.Term,
            Committed = status.HardState.Commit,
            Applied = _applied,
            Voters =
            {
                status.ConfState.Voters.Union(status.ConfState.VotersOutgoing).Select(replica => replica.Value),
            },
            Learners =
            {
                status.ConfState.Learners.Union(status.ConfState.LearnersNext).Select(replica => replica.Value),
            },
            Peers =
            {
                status.Peers.Select(peer => new PeerReport
                {
                    Replica = peer.Id.Value,
                    State = Describe(peer.State),
                    Match = peer.Match,
                    IsActive = peer.IsRecentlyActive,
                }),
            },
            HeldUp = WhyStalled ?? "",
            IsPartial = _state.IsFetching,
            LastTerm = Node.LastId.Term,
            LastIndex = status.LastIndex,
        };
    }

    private static string Describe(ProgressState state) =>
        state switch
        {
            ProgressState.Probe => "probe",
            ProgressState.Replicate => "replicate",
            ProgressState.Snapshot => "snapshot",
        };
}
