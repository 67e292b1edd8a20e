using System.Text;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>Reads: on the silo's own replica first, on the leader when that does not answer soon
/// (docs/safety/reads.md#lagging-reads).</content>
internal sealed partial class GroupClient
{
    /// <summary>False while each read must pass this client, which may refuse it; roughly, from any thread.</summary>
    public bool TakesDirectReads => _givenUpReason is null && !IsCrowded;

    /// <summary>The time by which it measures requests.</summary>
    public TimeSpan Now => _clock.Now;

    /// <summary>Counts a read that the silo's replica has answered without this client.</summary>
    /// <param name="began">When it was called.</param>
    /// <param name="isOfSeries">Whether it is only a step of a call, and so shows no caller's latency.</param>
    public void OnDirectRead(TimeSpan began, bool isOfSeries)
    {
        lock (_gate)
        {
            var took = _clock.Now - began;
            _done.Reads++;
            _settings.Calls?.OnDone(_group, isWrite: false);
            Measure(isWrite: false, "done", took);
            if (!isOfSeries && !Pacer.IsBackground)
            {
                _settings.Latencies?.Add(took);
            }
        }
    }

    /// <summary>Answers a query from a state that holds every write acknowledged before the call.</summary>
    public Task<ReadOnlyMemory<byte>> ReadAsync(ReadOnlyMemory<byte> query, CancellationToken cancellationToken) =>
        ReadAsync(query, isElsewhere: false, veto: null, cancellationToken);

    /// <summary>
    /// Answers a query; with <paramref name="isElsewhere"/> not on this silo's replica, which lacks rows that others
    /// have.
    /// </summary>
    public Task<ReadOnlyMemory<byte>> ReadAsync(
        ReadOnlyMemory<byte> query,
        bool isElsewhere,
        Func<Exception?>? veto,
        CancellationToken cancellationToken
    )
    {
        var read = new OpenRead(query, _clock.Now) { Veto = veto };
        if (isElsewhere)
        {
            read.Lost.Add(_routes.Local);
        }

        return AnswerAsync(read, cancellationToken);
    }

    /// <summary>Answers a query that may <see cref="QueuedRequest.SkipsLine">skip the line</see>.</summary>
    public Task<ReadOnlyMemory<byte>> ReadAtOnceAsync(
        ReadOnlyMemory<byte> query,
        CancellationToken cancellationToken
    ) => AnswerAsync(new OpenRead(query, _clock.Now) { SkipsLine = true }, cancellationToken);

    /// <summary>Answers a query on the named replica, or on any; the result names the replica.</summary>
    /// <exception cref="RaftException">The named replica can't answer it; no other one is tried.</exception>
    public async Task<ReplicaAnswer> ReadOnAsync(
        ReadOnlyMemory<byte> query,
        ReplicaId replica,
        Func<Exception?>? veto,
        CancellationToken cancellationToken
    )
    {
        var read = new OpenRead(query, _clock.Now)
        {
            Only = replica,
            SkipsLine = true,
            Veto = veto,
        };
        var answer = await AnswerAsync(read, cancellationToken);
        return new ReplicaAnswer(read.By, answer);
    }

    private Task<ReadOnlyMemory<byte>> AnswerAsync(OpenRead read, CancellationToken cancellationToken)
    {
        if (cancellationToken.CanBeCanceled)
        {
            return WithCancellationAsync(read, cancellationToken);
        }

        try
        {
            Begin(read);
            return read.Answer.Task;
        }
        catch (Exception exception)
        {
            return Task.FromException<ReadOnlyMemory<byte>>(exception);
        }
    }

    private void Begin(OpenRead read)
    {
        RefuseIfTooLarge(read.Query);
        var caller = FindCaller();
        lock (_gate)
        {
            if (Admit_Locked(read, caller))
            {
                Start_Locked(read);
                FlushOrGather_Locked(isAlone: Tasks.Reads.Count == 1);
            }
        }
    }

    private void Start_Locked(OpenRead read)
    {
        read.Request = _nextRead++;
        Tasks.ReadLine.Expect(read, Tasks.AnswerBytes);
        Tasks.Reads.Add(read.Request, read);
        Tasks.ReadsToSend.Enqueue(read);
    }

    private async Task<ReadOnlyMemory<byte>> WithCancellationAsync(OpenRead read, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Begin(read);
        try
        {
            return await read.Answer.Task.WaitAsync(cancellationToken);
        }
        finally
        {
            lock (_gate)
            {
                if (!read.Answer.Task.IsCompleted)
                {
                    OnCancelled_Locked(isWrite: false, read);
                    Remove_Locked(read);
                }
            }
        }
    }

    /// <inheritdoc/>
    public void OnReadQueried(long request, ReplicaId by)
    {
        lock (_gate)
        {
            if (_tasks is not null && _tasks.Reads.TryGetValue(request, out var read) && read.To == by)
            {
                // The replica does not lag, so the delay likely comes from a backing storage that all replicas share.
                // Asking the others too would keep that storage from recovering.
                read.SendAgainAt = _clock.Now + ResendDelayOf(read);
            }
        }
    }

    /// <inheritdoc/>
    public void OnReadAnswer(
        long request,
        ReplicaId by,
        RefusalKind kind,
        ReplicaId leader,
        long term,
        ReadOnlyMemory<byte> answer
    )
    {
        lock (_gate)
        {
            if (!leader.IsNone && (kind == RefusalKind.None || leader != by))
            {
                SetLeader_Locked(leader, term);
            }
            else if (_leader == by && (kind == RefusalKind.NotLeader || (kind == RefusalKind.Gone && leader.IsNone)))
            {
                // A leader that only lacks the requested rows names itself, and still leads.
                ForgetLeader_Locked();
            }

            if (_tasks is null || !_tasks.Reads.TryGetValue(request, out var read))
            {
                return;
            }

            switch (kind)
            {
                case RefusalKind.None:
                    End_Locked(read, "done");
                    _settings.Calls?.OnDone(_group, isWrite: false);
                    Tasks.ReadLine.OnAnswer(_clock.Now);
                    Tasks.AnswerBytes += (answer.Length - Tasks.AnswerBytes) / 8;
                    if (by == _routes.Local)
                    {
                        _own.AnswerAt = _clock.Now;
                    }

                    read.By = by;
                    read.Complete(answer);
                    break;
                case RefusalKind.Failed when !read.IsDiverted && read.To == by:
                    Refuse_Locked(
                        read,
                        $"the state machine failed on the query: {Encoding.UTF8.GetString(answer.Span)}"
                    );
                    break;
                case RefusalKind.Gone when read.Only == by && !by.IsNone:
                    Refuse_Locked(read, $"replica {by} can't answer this query any more, and no other can.");
                    break;
                default:
                    if (read.To == by)
                    {
                        OnUnanswered_Locked(read);
                        read.AvoidsLocal |= by == _routes.Local;
                        if (kind == RefusalKind.Gone)
                        {
                            read.Lost.Add(by);
                            if (!answer.IsEmpty)
                            {
                                read.Cause = DescribeLack(by, answer.Span);
                            }
                        }

                        read.To = ReplicaId.None;
                        read.SendAgainAt = _clock.Now + _settings.RetryAfter;
                    }

                    break;
            }
        }
    }

    private static string DescribeLack(ReplicaId replica, ReadOnlySpan<byte> reason) =>
        $"Replica {replica} can't read its data: {Encoding.UTF8.GetString(reason).TrimEnd('.')}. Check the disks or "
        + "the backing storage of the group's silos.";

    private void End_Locked(OpenRead read, string outcome)
    {
        Remove_Locked(read);
        _done.Reads += outcome is "done" ? 1 : 0;
        Measure(read, outcome);
    }

    private void Remove_Locked(OpenRead read)
    {
        if (read.Place is null && Tasks.Reads.Remove(read.Request) && Tasks.ReadLine.Length > 0)
        {
            PostFlush_Locked();
        }

        Tasks.ReadLine.Leave(read);
    }

    private Exception Expired_Locked(OpenRead read) =>
        _settings.Errors.Unavailable(
            $"{_group}: no replica could answer the read within {_settings.Budget}. "
                + $"{read.Cause ?? "Is a majority of the group's silos running? See Troubleshooting in the manual."} "
                + DescribeTarget_Locked()
        );

    private void Refuse_Locked(OpenRead read, string reason)
    {
        End_Locked(read, "failed");
        read.Answer.TrySetException(_settings.Errors.Refused($"{_group}: {reason}"));
    }

    private void FlushReads_Locked()
    {
        for (var count = Tasks.ReadsToSend.Count; count > 0; count--)
        {
            var read = Tasks.ReadsToSend.Dequeue();
            if (Tasks.Reads.ContainsKey(read.Request))
            {
                SendRead_Locked(read);
            }
        }
    }

    private void SendRead_Locked(OpenRead read)
    {
        var mayUseLocal = read.Only.IsNone && _routes.ReadsLocally && !read.AvoidsLocal && !read.HasLost(_routes.Local);
        read.IsDiverted = mayUseLocal && !read.SkipsLine && _routes.PrefersLeader && MayDivert_Locked(read);
        var useLocal = mayUseLocal && !read.IsDiverted;
        if (useLocal)
        {
            read.To = _routes.Local;
        }
        else
        {
            read.To = read.Only.IsNone ? Target_Locked() : read.Only;
        }

        if (read.Only.IsNone && read.HasLost(read.To))
        {
            read.To = NextOther_Locked(read);
        }

        read.AvoidsLocal = false;

        // The own replica gets a short time, since it may lag; the leader gets longer.
        var mayLag = useLocal && read.To != _leader;
        read.SendAgainAt = _clock.Now + (mayLag ? _settings.LocalResendAfter : ResendDelayOf(read));
        if (!_routes.TrySend(read.To, ChannelItemKind.Read, read.Request, read.Query))
        {
            PassOver(read);
            read.SendAgainAt = _clock.Now + _settings.RetryAfter;
        }
    }

    private bool MayDivert_Locked(OpenRead read) =>
        !_leader.IsNone && _leader != _routes.Local && !read.HasLost(_leader) && _clock.Now >= _own.DivertsFrom;

    // The leader is busy, its disk hangs, or the answer fits no message. The own replica may have none of these troubles.
    private void OnUnanswered_Locked(OpenRead read)
    {
        if (read.IsDiverted)
        {
            _own.DivertsFrom = _clock.Now + (10 * _settings.ResendAfter);
        }
    }

    // One silent replica may be down. Several are more likely slow, and repeats would make them slower, so the delay
    // doubles.
    private TimeSpan ResendDelayOf(OpenRead read) =>
        Backoff.Doubling(_settings.ResendAfter, times: 4).After(read.SilentCount - 1);

    private static void PassOver(OpenRead read)
    {
        if (!read.To.IsNone)
        {
            read.Lost.Add(read.To);
            read.To = ReplicaId.None;
        }
    }

    // A replica that does not lead answers linearizable reads as well: it gets the index from the leader.
    private ReplicaId NextOther_Locked(OpenRead read)
    {
        var others = _routes.Replicas.Where(replica => !read.HasLost(replica)).ToArray();
        if (others.Length > 0)
        {
            return others[Guess_Locked(others.Length)];
        }

        // All replicas were tried in vain; the first ones may be able to answer by now.
        read.Lost.Clear();
        return _routes.Replicas[Guess_Locked(_routes.Replicas.Count)];
    }

    private void OnReadTick_Locked(TimeSpan now)
    {
        var grace = ResendGrace;

        // The silo's own replica gets no grace once it has stopped answering: the leader may be well.
        var stalled = now - _own.AnswerAt > _settings.ResendAfter / 2 ? _routes.Local : ReplicaId.None;
        foreach (var read in Tasks.Reads.Values)
        {
            if (Tasks.ReadLine.HasExpired(read, now))
            {
                End_Locked(read, "unavailable");
                var error = Expired_Locked(read);
                read.Answer.TrySetException(Failed_Locked(isWrite: false, _settings.Budget, error));
            }
            else if ((read.To.IsNone || read.To == stalled ? now : now - grace) >= read.SendAgainAt)
            {
                // A leader that is slow to answer a read still leads: commands must not look for another one because of
                // it. If there is another one, the next replica's answer names it.
                OnUnanswered_Locked(read);
                read.SilentCount += read.To.IsNone ? 0 : 1;
                PassOver(read);
                read.SendAgainAt = TimeSpan.MaxValue;
                Tasks.ReadsToSend.Enqueue(read);
            }
        }
    }

    private void RetryReads_Locked(ReplicaId refusedBy)
    {
        foreach (var read in Tasks.Reads.Values)
        {
            if (read.To == refusedBy && read.SendAgainAt != TimeSpan.MaxValue)
            {
                read.AvoidsLocal |= refusedBy == _routes.Local;
                read.To = ReplicaId.None;
                read.SendAgainAt = _clock.Now + _settings.RetryAfter;
            }
        }
    }

    // A new leader is known: what waited for one goes on at once.
    private void MoveReads_Locked()
    {
        foreach (var read in Tasks.Reads.Values)
        {
            if (
                read.Only.IsNone
                && read.SendAgainAt != TimeSpan.MaxValue
                && read.To != _leader
                && (read.To.IsNone || read.To != _routes.Local)
            )
            {
                // It may not have answered for want of a leader.
                read.Lost.Remove(_leader);
                read.SendAgainAt = TimeSpan.MaxValue;
                Tasks.ReadsToSend.Enqueue(read);
            }
        }
    }

    private sealed class OpenRead(ReadOnlyMemory<byte> query, TimeSpan cameAt) : QueuedRequest(query.Length, cameAt)
    {
        private HashSet<ReplicaId>? _lost;

        public ReadOnlyMemory<byte> Query { get; } = query;

        public long Request { get; set; }

        /// <summary>The only replica that can answer the read; none where any can.</summary>
        public ReplicaId Only { get; init; }

        /// <summary>The replica that has answered it.</summary>
        public ReplicaId By { get; set; }

        /// <summary>The replica that it was last sent to; none once that has refused it or has timed out.</summary>
        public ReplicaId To { get; set; }

        /// <summary>True if it was last sent to the leader only because the leader's cache may have the row.</summary>
        public bool IsDiverted { get; set; }

        /// <summary>True when the next try goes to the leader rather than to the silo's own replica.</summary>
        public bool AvoidsLocal { get; set; }

        /// <summary>
        /// Replicas that can't answer it, even where they lead, or have timed out. Not tried again before all
        /// others.
        /// </summary>
        public HashSet<ReplicaId> Lost => _lost ??= [];

        public bool HasLost(ReplicaId replica) => _lost is not null && _lost.Contains(replica);

        /// <summary>The last reason that a replica gave for lacking the requested rows; null if none did.</summary>
        public string? Cause { get; set; }

        /// <summary>Number of replicas that have timed out in a row.</summary>
        public int SilentCount { get; set; }

        public TimeSpan SendAgainAt { get; set; } = TimeSpan.MaxValue;
    }
}
