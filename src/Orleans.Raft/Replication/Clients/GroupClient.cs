using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// A silo's client of one group. Gathers commands into batches for the last known leader, and sends what is
/// unanswered again, under the same sequence numbers, as soon as another leader is known; it never waits for a call
/// to fail (docs/safety/commands.md#sessions, docs/safety/liveness.md#resending).
/// </summary>
internal sealed partial class GroupClient : IGroupClientPort
{
    private readonly Lock _gate = new();
    private readonly RaftGroupId _group;
    private readonly GroupClientSettings _settings;
    private readonly IGroupRoutes _routes;
    private readonly IReplicaScheduler _scheduler;
    private readonly IReplicaClock _clock;

    // Commands and reads that wait for an answer; null while there are none, as in most groups.
    private volatile ClientTasks? _tasks;
    private int _waiting;
    private bool _isFlushPosted;

    // Why requests are refused (see GiveUp); null while they are accepted.
    private string? _givenUpReason;

    private ReplicaId _leader;
    private long _leaderTerm;

    // The leader that was given up last, and of which term it was.
    private ReplicaId _givenUp;
    private long _givenUpTerm;
    private int _nextGuess;
    private TimeSpan _notBefore;

    // After a refusal or timeout, batches have one command until a replica accepts; otherwise each try would encode the
    // whole queue.
    private bool _isProbing;

    // When the replicas were last asked, and since when no replica has confirmed the leader that they were asked about.
    private TimeSpan _askedAt;
    private TimeSpan? _unconfirmedSince;

    // The full disks that a refusal has named since a command was last done, and when.
    private string? _shortage;
    private TimeSpan _shortageAt;

    private long _session;
    private Guid _nonce;
    private long _nextSequence = 1;
    private long _lowWater = 1;
    private TimeSpan _registerAgainAt;

    private long _nextRead;
    private (long Writes, long Reads) _done;

    // When the silo's own replica last answered a read.
    // Until the second time, reads are not diverted from it to the leader, which has failed to answer one.
    private (TimeSpan AnswerAt, TimeSpan DivertsFrom) _own = (default, TimeSpan.MinValue);

    public GroupClient(
        RaftGroupId group,
        GroupClientSettings settings,
        IGroupRoutes routes,
        IReplicaScheduler scheduler,
        IReplicaClock clock
    )
    {
        _group = group;
        _settings = settings;
        _routes = routes;
        _scheduler = scheduler;
        _clock = clock;
        _nextRead = settings.FirstRequest;
    }

    /// <summary>The last known leader, or none.</summary>
    public ReplicaId Leader
    {
        get
        {
            lock (_gate)
            {
                return _leader;
            }
        }
    }

    /// <summary>The commands and reads that have succeeded. Read from any thread.</summary>
    public (long Writes, long Reads) Done => (Volatile.Read(ref _done.Writes), Volatile.Read(ref _done.Reads));

    /// <summary>Commands without an answer.</summary>
    public int WaitingCount => Volatile.Read(ref _waiting);

    /// <summary>Nothing waits, as in most groups at most times: no ticks are needed. Read from any thread.</summary>
    public bool IsIdle => _tasks is null;

    private ClientTasks Tasks => _tasks ??= new ClientTasks(_settings);

    /// <summary>Replicates a command and returns the state machine's answer.</summary>
    public Task<ReadOnlyMemory<byte>> ProposeAsync(ReadOnlyMemory<byte> command, CancellationToken cancellationToken) =>
        ProposeAsync(command, skipsLine: false, cancellationToken);

    /// <summary>The same, for a command that may <see cref="QueuedRequest.SkipsLine">skip the line</see>.</summary>
    public Task<ReadOnlyMemory<byte>> ProposeAsync(
        ReadOnlyMemory<byte> command,
        bool skipsLine,
        CancellationToken cancellationToken
    ) => ProposeAsync(command, skipsLine, heldBytes: 0, veto: null, cancellationToken);

    /// <summary>
    /// The same, for a caller that <see cref="QueuedRequest.HeldBytes">holds more</see> while it waits, or has a
    /// <see cref="QueuedRequest.Veto"/>.
    /// </summary>
    public Task<ReadOnlyMemory<byte>> ProposeAsync(
        ReadOnlyMemory<byte> command,
        bool skipsLine,
        long heldBytes,
        Func<Exception?>? veto,
        CancellationToken cancellationToken
    )
    {
        cancellationToken.ThrowIfCancellationRequested();
        RefuseIfTooLarge(command);
        var pending = new PendingCommand(command, _clock.Now)
        {
            SkipsLine = skipsLine,
            HeldBytes = heldBytes,
            Veto = veto,
        };
        var caller = FindCaller();
        lock (_gate)
        {
            var isUnderWay = Admit_Locked(pending, caller);
            _waiting++;
            if (isUnderWay)
            {
                Start_Locked(pending, pending.CameAt);
                FlushOrGather_Locked(isAlone: Tasks.Batches.Count == 0 && Tasks.Queue.Count == 1);
            }
        }

        return cancellationToken.CanBeCanceled
            ? WithCancellationAsync(pending, cancellationToken)
            : pending.Answer.Task;
    }

    /// <summary>How long the oldest command, or the oldest read, has waited for its answer; zero if none waits.</summary>
    public TimeSpan LongestWait(bool isWrite)
    {
        lock (_gate)
        {
            var deadline = isWrite
                ? _tasks?.ByDeadline.FirstOrDefault(static command => !command.IsFinished)?.Deadline
                : _tasks?.Reads.Values.Min(static read => (TimeSpan?)read.Deadline);
            return deadline is { } end ? AgeOf(end, _clock.Now) : TimeSpan.Zero;
        }
    }

    /// <summary>Time passes: deadlines, repeats, retries.</summary>
    public void OnTick()
    {
        if (IsIdle)
        {
            // A request that arrives right now has no deadline before the next tick.
            return;
        }

        lock (_gate)
        {
            var now = _clock.Now;
            DecideGrace_Locked(now);
            ExpireCommands_Locked(now);
            WatchBatches_Locked(now);
            OnReadTick_Locked(now);
            WatchLine_Locked(isWrite: true, now);
            WatchLine_Locked(isWrite: false, now);
            AdvanceLines_Locked(now);
            if (Tasks.IsEmpty)
            {
                // Only a tick clears it, so the ticks that were requested for these tasks keep coming until then.
                _tasks = null;
            }
            else if ((Tasks.Queue.Count > 0 || Tasks.ReadsToSend.Count > 0) && now >= _notBefore)
            {
                PostFlush_Locked();
            }
        }
    }

    /// <inheritdoc/>
    public void OnLeader(ReplicaId leader, long term)
    {
        lock (_gate)
        {
            SetLeader_Locked(leader, term);
        }
    }

    /// <inheritdoc/>
    public void OnRegistered(Guid nonce, long session)
    {
        lock (_gate)
        {
            if (_session == 0 && nonce == _nonce)
            {
                _session = session;
                _registerAgainAt = default;
                PostFlush_Locked();
            }
        }
    }

    /// <inheritdoc/>
    public void OnAnswer(long session, long sequence, bool isExpired, ReadOnlyMemory<byte> answer)
    {
        lock (_gate)
        {
            if (session != _session || _tasks is null || !_tasks.Numbered.Remove(sequence, out var command))
            {
                return;
            }

            // The answer shows that a replica takes commands, although it does not say which.
            _isProbing = false;
            _shortage = null;
            Settle_Locked(command);
            if (!isExpired)
            {
                Finish_Locked(command, "done");
                _done.Writes++;
                _settings.Calls?.OnDone(_group, isWrite: true);
                Tasks.CommandLine.OnAnswer(_clock.Now);
                command.Complete(answer);
                while (Tasks.ByDeadline.TryPeek(out var oldest) && oldest.IsFinished)
                {
                    // Dequeued now, not by the next tick: the payload would survive a garbage collection.
                    Tasks.ByDeadline.Dequeue();
                }
            }
            else
            {
                OnExpired_Locked(command);
            }

            if (Tasks.Queue.Count > 0 || Tasks.CommandLine.Length > 0)
            {
                PostFlush_Locked();
            }
        }
    }

    /// <inheritdoc/>
    public void OnRefused(ReplicaId by, RefusalKind kind, ReplicaId leader, long term, RefusedCommands refused)
    {
        lock (_gate)
        {
            if (_tasks is not null)
            {
                TakeBack_Locked(by, refused);
            }

            if (refused.Shortage is not null)
            {
                _shortage = refused.Shortage;
                _shortageAt = _clock.Now;
            }

            _registerAgainAt = default;
            if (kind == RefusalKind.Busy)
            {
                // A busy replica still leads. A client that only guessed its target learns that here.
                SetLeader_Locked(leader, term);
                _isProbing = true;
                _notBefore = _clock.Now + BusyPause_Locked();
                return;
            }

            if (leader == by || leader.IsNone)
            {
                leader = ReplicaId.None;
            }

            SetLeader_Locked(leader, term);
            if (_leader == by || _leader.IsNone)
            {
                // Waits before the next try: without a leader, tries would circle the replicas as fast as the network
                // allows.
                ForgetLeader_Locked();
            }
        }
    }

    /// <summary>Takes an answer of a replica on another silo.</summary>
    /// <exception cref="WireFormatException">The body does not match the kind.</exception>
    public void Receive(in ChannelItem item)
    {
        switch (item.Kind)
        {
            case ChannelItemKind.Answers:
                OnAnswers(ClientCodec.ReadAnswers(item.Body));
                break;
            case ChannelItemKind.Refusal:
                var refusal = ClientCodec.ReadRefusal(item.Body);
                OnRefused(
                    item.From,
                    (RefusalKind)refusal.Kind,
                    refusal.Leader,
                    refusal.Term,
                    new RefusedCommands(refusal.Session, refusal.Sequences) { Shortage = refusal.Shortage }
                );
                break;
            case ChannelItemKind.ReadAnswer:
                var read = ClientCodec.ReadQueryAnswer(item.Body);
                OnReadAnswer(read.Request, item.From, (RefusalKind)read.Kind, read.Leader, read.Term, read.Data);
                break;
            default:
                throw new WireFormatException($"{_group}: an item of kind {item.Kind} is not for a group client.");
        }
    }

    /// <summary>
    /// With a reason, fails all waiting requests and refuses new ones; with null, accepts requests again. For a silo
    /// that stops: its grains must not wait for a majority that is gone (docs/safety/liveness.md#stopping).
    /// </summary>
    public void GiveUp(string? reason)
    {
        lock (_gate)
        {
            _givenUpReason = reason;
            if (reason is null || _tasks is null)
            {
                return;
            }

            while ((Tasks.CommandLine.First ?? Tasks.ReadLine.First) is { } request)
            {
                FailInLine_Locked(request, "unavailable", GivenUp(reason));
            }

            while (Tasks.ByDeadline.TryDequeue(out var command))
            {
                if (!command.IsFinished)
                {
                    // As when its budget ends: what every replica refused was not done (docs/safety/commands.md#refusals).
                    Abandon_Locked(command, command.OpenAttempts == 0 ? "unavailable" : "unknown");
                    command.Answer.TrySetException(
                        command.OpenAttempts == 0 ? GivenUp(reason) : Unknown(command, $"no answer will come: {reason}")
                    );
                }
            }

            foreach (var read in Tasks.Reads.Values)
            {
                End_Locked(read, "unavailable");
                read.Answer.TrySetException(GivenUp(reason));
            }
        }
    }

    /// <summary>
    /// Drops the session and what is known of leaders, since the group was recovered. A session is named by an index of
    /// the log. If the recovery has lost that entry, another silo's session may get the same name
    /// (docs/safety/history.md#group-recovery).
    /// </summary>
    /// <param name="reroute">Switches the routes to the recovered group. Nothing is sent while it runs.</param>
    public void StartOver(Action reroute)
    {
        lock (_gate)
        {
            reroute();
            RenewSession_Locked();
            _leader = ReplicaId.None;
            _leaderTerm = 0;
            _givenUp = ReplicaId.None;
            _givenUpTerm = 0;
            _registerAgainAt = default;
            _routes.NeedTicks();
        }
    }

    private void OnAnswers(CommandAnswersMessage body)
    {
        if (body.Nonce != default)
        {
            OnRegistered(body.Nonce, body.Session);
        }

        foreach (var answer in body.Answers)
        {
            OnAnswer(body.Session, answer.Sequence, answer.IsExpired, answer.Data);
        }
    }

    private void RefuseIfTooLarge(ReadOnlyMemory<byte> request)
    {
        if (request.Length > _settings.MaxRequestBytes)
        {
            throw _settings.Errors.Refused(
                $"{_group}: a request of {request.Length} bytes; silos send each other up to "
                    + $"{_settings.MaxRequestBytes}, by SiloMessagingOptions.MaxMessageBodySize. Nothing was done."
            );
        }
    }

    private void TakeBack_Locked(ReplicaId by, RefusedCommands refused)
    {
        CountRefusals_Locked(refused);
        for (var i = Tasks.Batches.Count - 1; i >= 0; i--)
        {
            if (Tasks.Batches[i].To == by)
            {
                Requeue_Locked(Tasks.Batches[i]);
            }
        }

        RetryReads_Locked(by);
    }

    private void SetLeader_Locked(ReplicaId leader, long term)
    {
        if (term >= _leaderTerm && !leader.IsNone)
        {
            _unconfirmedSince = null;
        }

        if (term < _leaderTerm || (term == _leaderTerm && leader == _leader))
        {
            return;
        }

        if (leader.IsNone)
        {
            if (term > _leaderTerm)
            {
                // An election goes on; what was sent to the former leader may still be answered, so it stays until a
                // new one is known.
                _leader = ReplicaId.None;
                _leaderTerm = term;
            }

            return;
        }

        if (term == _givenUpTerm && leader == _givenUp && _clock.Now < _notBefore)
        {
            // A replica may still name a deposed leader, and commands would bounce between the two as fast as the
            // network allows. The same leader in a new term is accepted at once.
            return;
        }

        _leader = leader;
        _leaderTerm = term;
        _isProbing = false;
        _notBefore = default;
        _registerAgainAt = default;
        if (_tasks is null)
        {
            // No command or read waits for a leader.
            return;
        }

        for (var i = Tasks.Batches.Count - 1; i >= 0; i--)
        {
            if (Tasks.Batches[i].To != leader || Tasks.Batches[i].Term < term)
            {
                Requeue_Locked(Tasks.Batches[i]);
            }
        }

        MoveReads_Locked();
        PostFlush_Locked();
    }

    private void ForgetLeader_Locked()
    {
        if (!_leader.IsNone)
        {
            _givenUp = _leader;
            _givenUpTerm = _leaderTerm;
        }

        _leader = ReplicaId.None;
        _isProbing = true;
        _notBefore = _clock.Now + _settings.RetryAfter;
    }

    // A single command leaves at once; commands that arrive while others are under way gather for a moment.
    private void FlushOrGather_Locked(bool isAlone)
    {
        if (!isAlone || _isFlushPosted)
        {
            PostFlush_Locked();
            return;
        }

        // Suppresses the caller's ExecutionContext: work that starts here serves all callers.
        using var flow = ExecutionContext.IsFlowSuppressed() ? default : ExecutionContext.SuppressFlow();
        Flush_Locked();
    }

    private void PostFlush_Locked()
    {
        if (!_isFlushPosted)
        {
            _isFlushPosted = true;
            _scheduler.PostFlush(static client => ((GroupClient)client!).Flush(), this);
        }
    }

    // Where to send: the last known leader; else the silo's own replica, which names it; else each in turn.
    private ReplicaId Target_Locked()
    {
        if (!_leader.IsNone)
        {
            return _leader;
        }

        var replicas = _routes.Replicas;
        return replicas.Count == 0 ? ReplicaId.None : replicas[Guess_Locked(replicas.Count)];
    }

    // Kept small: in a group without a leader for days, the count would overflow.
    private int Guess_Locked(int count)
    {
        var guess = _nextGuess % count;
        _nextGuess = guess + 1;
        return guess;
    }

    private void RefuseIfGivenUp_Locked()
    {
        if (_givenUpReason is { } reason)
        {
            throw GivenUp(reason);
        }
    }

    private Exception Failed_Locked(bool isWrite, TimeSpan waited, Exception error)
    {
        _settings.Calls?.OnFailed(_group, isWrite, waited, error.Message);
        return error;
    }

    // A caller whose own time limit is shorter than the budget sees no other failure.
    private void OnCancelled_Locked(bool isWrite, QueuedRequest request)
    {
        var deadline = LineOf_Locked(isWrite).DeadlineOf(request);
        var waited = AgeOf(deadline, _clock.Now);
        if (waited >= _settings.ResendAfter / 2)
        {
            var error = $"{_group}: the caller cancelled it after {waited.TotalMilliseconds:0} ms without an answer.";
            _settings.Calls?.OnFailed(_group, isWrite, waited, error);
        }
    }

    private Exception GivenUp(string reason) => _settings.Errors.Unavailable($"{_group}: {reason}. It was not done.");

    /// <summary>
    /// Commands and reads that wait for an answer. A separate object, because a silo holds thousands of idle clients.
    /// </summary>
    private sealed class ClientTasks(GroupClientSettings settings)
    {
        /// <summary>
        /// Commands that have left the line and are to be sent, in order; what is sent again goes before them.
        /// </summary>
        public LinkedList<PendingCommand> Queue { get; } = new();

        /// <summary>Commands with a number, answered by number. Their lowest is the low-water mark.</summary>
        public Dictionary<long, PendingCommand> Numbered { get; } = [];

        /// <summary>The commands that have left the line, in that order, which is that of their deadlines.</summary>
        public Queue<PendingCommand> ByDeadline { get; } = new();

        /// <summary>Commands that have been sent.</summary>
        public List<SentBatch> Batches { get; } = [];

        /// <summary>The commands of a batch while it is encoded.</summary>
        public List<Command> Encoding { get; } = [];

        /// <summary>Reads that have left the line, by number.</summary>
        public Dictionary<long, OpenRead> Reads { get; } = [];

        /// <summary>Those of them that are to be sent, for the first time or again.</summary>
        public Queue<OpenRead> ReadsToSend { get; } = new();

        public RequestQueue CommandLine { get; } = new(settings);

        public RequestQueue ReadLine { get; } = new(settings);

        /// <summary>The last tick at which the silo was crowded.</summary>
        public TimeSpan? CrowdedAt { get; set; }

        /// <summary>The last of those at which it also lacked processor time.</summary>
        public TimeSpan? OverworkedAt { get; set; }

        /// <summary>The usual size of an answer to a read. It begins high, since the first reads may be many.</summary>
        public int AnswerBytes { get; set; } = 64 << 10;

        public bool IsEmpty =>
            ByDeadline.Count == 0
            && Queue.Count == 0
            && Numbered.Count == 0
            && Batches.Count == 0
            && CommandLine.IsIdle
            && ReadLine.IsIdle;
    }
}
