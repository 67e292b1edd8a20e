using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// One replica of one group: a <see cref="RaftNode"/> and the loop around it. Everything that drives it is posted, and
/// one burst at a time is worked off on the scheduler that owns it then: its grain's while that lives, else the thread
/// pool (docs/safety/liveness.md#replicas-before-grains, #stopping).
/// </summary>
internal sealed partial class Replica : IReplicaLoop
{
    // So that one busy group does not hold a scheduler thread for long.
    private const int MaxBurst = 256;

    private readonly ReplicaContext _context;
    private readonly ReplicaState _state;
    private readonly AppendQueue _appends;
    private readonly LogCompaction _compaction;
    private readonly HandOver _handOver;
    private readonly StandingPublisher _standing;
    private readonly SkippedCommands _skipped;
    private readonly ReplicaInbox _inbox = new();
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // Proposals, reads and snapshots in progress; null while the replica sleeps, as most do.
    private ReplicaTasks? _tasks;

    // Created on the first checksum request; most replicas never get one.
    private ChecksumEntries? _checksumEntries;
    private volatile IReplicaScheduler _scheduler;
    private int _isDraining;
    private int _ticksDue;
    private bool _isStopping;
    private volatile string? _fault;

    // The configuration, and the last log index when it took effect here or this replica became leader. Once a later
    // entry commits, a majority of this configuration has stored that entry and knows that the configuration is in
    // force.
    private ConfState _confState;
    private long _lastBeforeConfiguration;

    // Up to here the log is as the last start found it: any of it may have been applied before.
    private long _lastAtStart;

    // Committed entries that are on their way to the state store; the rest waits.
    private Message? _applying;
    private TimeSpan _applyingSince;
    private Task _committing = Task.CompletedTask;

    // The checksum entry that was just applied, and the batch whose remaining entries wait until the checksum has its
    // view.
    private Guid _checksumId;
    private Message? _interrupted;

    // What counts as applied, and the last entry that the state machine has seen: the state store may not have it yet.
    private long _applied;
    private long _executed;

    // The leader's last known commit index; shows how far this replica lags.
    private long _leaderCommit;

    // Why a healthy replica has stopped applying: the next entry needs newer binaries, or the replica has promised not
    // to apply it. Null otherwise.
    private volatile string? _applyBlockedReason;

    private volatile bool _isAsleep;

    // The tick of its last work decides when it may sleep.
    private long _lastWorkTick;
    private long _leaderContactTick;

    public Replica(
        ReplicaSettings settings,
        IFrameSender outlet,
        IReplicaClock clock,
        IReplicaScheduler scheduler,
        IGroupClientPort client,
        ILogger logger
    )
    {
        _scheduler = scheduler;
        _state = settings.State;
        var stored = Load(settings.Log.Generation, out var damage);
        _applied = stored.Position.Index;
        _confState = stored.Position.Index > 0 ? stored.ConfState : settings.Log.Reader.InitialState.ConfState;
        var config = settings.Node with { Applied = _applied, IsTraced = logger.IsEnabled(LogLevel.Trace) };
        _context = new ReplicaContext(settings with { Node = config }, this, outlet, clock, client, logger);
        _context.Node = new RaftNode(config, new ReplicaLogReader(settings.Log.Reader, _confState, this));
        _lastBeforeConfiguration = _lastAtStart = Node.LastIndex;
        _appends = new AppendQueue(_context);
        _compaction = new LogCompaction(_context, _state);
        _handOver = new HandOver(_context);
        _standing = new StandingPublisher(_context);
        _skipped = new SkippedCommands(settings.Skipped);
        if (damage is not null)
        {
            HasUnreadableState = true;

            // These two say that the state is for other binaries or settings, and not that it is damaged.
            Loss = damage is NotSupportedException or InvalidOperationException ? null : damage.Message;
            Fail($"its saved state can't be read: {damage}");
        }
        else if (Node.Fault is { } fault)
        {
            // Its state does not fit its log. The first burst faults it.
            Loss = fault.Message;
        }
    }

    /// <summary>Which group.</summary>
    public RaftGroupId Group => _context.Group;

    /// <summary>Which replica of it.</summary>
    public ReplicaId Id => _context.Id;

    /// <summary>Why the replica has stopped for good, or null.</summary>
    public string? Fault => _fault;

    /// <summary>Completes when the replica will touch nothing any more.</summary>
    public Task Stopped => _stopped.Task;

    /// <inheritdoc/>
    public bool HasEnded => _fault is not null || _isStopping;

    private RaftNode Node => _context.Node;

    private SiloSettings Silo => _context.Silo;

    private ReplicaTasks Tasks =>
        _tasks ??= new ReplicaTasks(
            new ReplicaProposals(
                _context,
                () => _state.Sessions,
                () => IsApplyStalled,
                () => FullDiskPolicy.WhyNoRoom(_context, this),
                Silo.GivesHints && _state is StoredReplicaState { WriteHints: { } hints } stored
                    ? new LeaderWriteChecks(_context, stored, hints, () => _applied)
                    : null
            ),
            new ReplicaReads(_context, _state.QueryAsync, () => _confState.Voters.Length > 1),
            new SnapshotSender(_context),
            new SnapshotReceiver(_context, Delete)
        );

    /// <summary>
    /// Gives the replica to another scheduler. What the former one has already been handed runs there to its end; a
    /// burst is never on two.
    /// </summary>
    public void MoveTo(IReplicaScheduler scheduler) => _scheduler = scheduler;

    /// <summary>Moves the replica to <paramref name="to"/> if it still runs on <paramref name="from"/>.</summary>
    public void MoveBack(IReplicaScheduler from, IReplicaScheduler to) =>
        Interlocked.CompareExchange(ref _scheduler, to, from);

    /// <summary>True while the replica runs on this scheduler.</summary>
    public bool IsOn(IReplicaScheduler scheduler) => ReferenceEquals(_scheduler, scheduler);

    /// <summary>
    /// Posts an event, from any thread. While the replica hangs, events that their senders repeat are dropped.
    /// </summary>
    public void Post(in ReplicaWork work)
    {
        if (IsHanging && TryTurnAway(work))
        {
            return;
        }

        if (_inbox.Enqueue(work))
        {
            Wake();
        }
    }

    /// <summary>
    /// Posts a tick. Ticks that pile up are capped: a replica that was stalled must not storm
    /// (docs/safety/liveness.md#ticks).
    /// </summary>
    public void PostTick()
    {
        if (Interlocked.Increment(ref _ticksDue) == 1)
        {
            Wake();
        }
    }

    /// <summary>Runs a function on the replica's scheduler, between bursts.</summary>
    /// <exception cref="Exception">The replica has faulted or stopped (<see cref="IGroupErrors.Refused"/>).</exception>
    public Task<T> AskAsync<T>(Func<RaftNode, T> question) => AskAsync(() => question(Node));

    /// <summary>Answers a query from what is applied now.</summary>
    /// <exception cref="StateElsewhereException">This replica can't answer; another one may.</exception>
    public async Task<ReadOnlyMemory<byte>> QueryAsync(ReadOnlyMemory<byte> query) =>
        await await AskAsync(() =>
            IsQuarantined
                ? throw new StateElsewhereException($"it {QuarantineReason}")
                : _state.QueryAsync(query).AsTask()
        );

    // Unreadable saved state faults this replica only; the silo and its other groups still start.
    private AppliedState Load(long generation, out Exception? damage)
    {
        damage = null;
        try
        {
            return _state.Load(generation);
        }
        catch (Exception exception)
        {
            damage = exception;
            return AppliedState.None;
        }
    }

    private void Wake()
    {
        if (Interlocked.Exchange(ref _isDraining, 1) == 0)
        {
            _scheduler.Post(static replica => ((Replica)replica!).Drain(), this);
            if (_isAsleep)
            {
                _context.Settings.NeedTicks();
            }
        }
    }

    private void Drain()
    {
        try
        {
            if (_fault is null && !_stopped.Task.IsCompleted)
            {
                var meter = _context.Meter;
                var began = meter is null ? default : Platform.Current.WorkTime;
                Burst();
                meter?.OnBurst(began);
            }
            else
            {
                RefuseInbox();
            }
        }
        catch (Exception exception)
        {
            // One group's fault must not become another's: this replica stops here and keeps the evidence.
            Fail(exception.ToString());
        }
        finally
        {
            // A full fence, so that the inbox is checked after the flag is cleared: a concurrent Post may still see the
            // flag set, and then schedules no burst.
            Interlocked.Exchange(ref _isDraining, 0);
            if (!_inbox.IsEmpty || Volatile.Read(ref _ticksDue) > 0)
            {
                Wake();
            }
        }
    }

    private void Burst()
    {
        _context.Now = _context.Clock.Now;

        // Before the ticks: a heartbeat carries the commit index only as far as its addressee has acknowledged.
        HandleInbox(_inbox.DeferredCount);
        var hasTicked = RunTicks();
        HandleInbox(MaxBurst);
        if (_isStopping)
        {
            // The caller that waited for the stop may have reopened log and rows by now.
            return;
        }

        Node.GatherCommitted(MayApplyLater && !hasTicked ? MaxGathered : 0);
        do
        {
            // Finished entries and read rounds make room for those that gathered meanwhile.
            _tasks?.Proposals.Propose();
            _tasks?.Proposals.Runs.Decide();
            _tasks?.Reads.StartRound();
            ProcessReady();
        } while (_tasks is { Reads.MayStartRound: true } or { Proposals.MayPropose: true });

        _tasks?.Proposals.SendAnswers();
        while (Node.TryTakeTrace(out var decision))
        {
            ReplicaEvents.LogDecision(_context.Logger, Group, Id, decision.Term, decision);
        }

        _compaction.SaveIfWanted(_applied, _confState, isApplying: _applying is not null);
        if (Node.IsFaulted)
        {
            Fail(Node.Fault!.ToString());
        }
        else if (_isAsleep)
        {
            ShrinkAsleep();
        }
        else
        {
            // Completed writes and acknowledgements that unblock no call wait for the next burst. They are half of an
            // entry's events, and Raft tolerates the delay.
            _inbox.Defer(Node.CanDeferWritten, Node.CanDeferAcknowledgements);
        }
    }

    private void HandleInbox(int most)
    {
        for (var i = 0; i < most && !_isStopping && _inbox.TryDequeue(out var work); i++)
        {
            Handle(work);
        }
    }

    private bool RunTicks()
    {
        var due = Math.Min(Interlocked.Exchange(ref _ticksDue, 0), _context.Settings.Node.ElectionTicks);
        if (due == 0)
        {
            return false;
        }

        // Before the node has something new to say, a heartbeat for example, which would wake others.
        SleepIfIdle();
        for (var i = 0; i < due && !_isAsleep; i++)
        {
            _context.Ticks++;
            Node.Tick(_context.Now);
            CampaignAsFirstChoice();
        }

        _handOver.OnTick(_applyBlockedReason, StalledFor, Node.Committed - _applied);
        HandOverIfQuarantined();
        _appends.StoreCommitWhenQuiet();
        _tasks?.Reads.OnTick();
        _tasks?.Sender.OnTick();
        _tasks?.Receiver.OnTick();
        return true;
    }

    // Picks the first leader after all silos of a group have started. Left to chance, two of three groups would get a
    // leader on the wrong silo, and moving a thousand leaders wakes all those groups again. The replica that was
    // created first campaigns before the others' timeouts end, and repeatedly, since they may start a little later.
    // With pre-vote this disturbs no leader: voters that have one refuse. A group of one has no others to wait for.
    private void CampaignAsFirstChoice()
    {
        var members = _context.Settings.Group.Members;
        var timeout = _context.Settings.Node.ElectionTicks;
        var turn = members.Count == 1 ? 1 : Math.Clamp(timeout / 4, 1, 5);
        var turns = Silo.AnyLeadsFirst ? members.Count : 1;
        if (
            _context.Ticks <= 2 * timeout
            && _context.Ticks % turn == 0
            && Node.Leader.IsNone
            && Node.Role is not RaftRole.Candidate
            && _context.Settings.Node.PreVote
            && members[(int)(_context.Ticks / turn % turns)].Replica == Id
        )
        {
            Node.Campaign(_context.Now);
        }
    }

    private void Handle(in ReplicaWork work)
    {
        // The clock is read for each event, since the process may have paused. With a time from before the pause, a
        // lease would last too long and a promise not to vote too short (docs/safety/reads.md#leases).
        _context.Now = _context.Clock.Now;
        switch (work.Kind)
        {
            case ReplicaWorkKind.Item:
                OnItem(work.Silo!, work.Item, (string?)work.Payload);
                break;
            case ReplicaWorkKind.Propose:
                WakeUp(isLeaderLost: false);
                Tasks.Proposals.Take(null, work.Data);
                break;
            case ReplicaWorkKind.Read:
                WakeUp(isLeaderLost: false);
                Tasks.Reads.Take(new PendingRead(new ReadId(null, work.Number), work.Data), WhyNotServing is not null);
                break;
            case ReplicaWorkKind.Written:
                OnWritten();
                break;
            case ReplicaWorkKind.Applied:
                OnApplied((Message)work.Payload!);
                break;
            case ReplicaWorkKind.WriteFailed:
                if (work.Payload is LogStoreException)
                {
                    _handOver.CampaignSuccessor();
                }

                throw (Exception)work.Payload!;
            case ReplicaWorkKind.Unreachable:
                foreach (var peer in _context.Peers.All)
                {
                    if (peer.Id != Id && string.Equals(peer.Silo, work.Silo, StringComparison.Ordinal))
                    {
                        Node.ReportUnreachable(peer.Id);
                    }
                }

                break;
            case ReplicaWorkKind.SiloChanged:
                OnSiloChanged(work.Silo!, isLost: work.Number != 0);
                break;
            case ReplicaWorkKind.Question:
                ((ReplicaCall)work.Payload!).Run();
                break;
            case ReplicaWorkKind.Stop:
                Stop();
                break;
            case ReplicaWorkKind.Action:
                ((Action)work.Payload!)();
                break;
            default:
                throw new InvalidOperationException($"{Group} replica {Id}: unknown work {work.Kind}.");
        }
    }

    private Task<T> AskAsync<T>(Func<T> question)
    {
        var answer = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        Post(
            new ReplicaWork(
                ReplicaWorkKind.Question,
                Payload: new ReplicaCall(
                    () =>
                    {
                        try
                        {
                            answer.TrySetResult(question());
                        }
                        catch (Exception exception)
                        {
                            // A question changes nothing, so its failure does not fault the replica.
                            answer.TrySetException(exception);
                        }
                    },
                    exception => answer.TrySetException(exception)
                )
            )
        );
        return answer.Task;
    }
}
