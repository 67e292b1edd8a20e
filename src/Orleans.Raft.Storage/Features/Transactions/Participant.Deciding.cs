using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

// The messages by which a transaction is decided, and the reminders for those that are lost.
internal sealed partial class Participant<T>
{
    // In a message to prepare: the manager lacks the vote.
    private static readonly AccessCounter Reminder = new() { Reads = -1 };

    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);
    private static readonly Backoff Reminders = new(Tick / 2, 4 * Tick);

    // A state in use drops its commit records with its next write.
    private static readonly TimeSpan CollectionDelay = 2 * Tick;

    /// <inheritdoc/>
    public async Task PrepareAsync(Guid id, AccessCounter accesses, DateTime at, ParticipantId manager)
    {
        if (accesses.Equals(Reminder) && (_lock.Find(id) ?? Find(id)) is { } known)
        {
            if (known.Stage is TransactionStage.Voted)
            {
                peers.Vote(manager, id, at, refusal: null);
            }

            return;
        }

        if (TryEnlist(id, accesses, at, manager))
        {
            return;
        }

        var own = TryUnlock(id, accesses, at);
        if (own is { HasChange: true })
        {
            own.Manager = manager;
            Enqueue(own);
            return;
        }

        // A manager of Orleans or of release 0.7.0 stores no mark. Then only a write keeps other activations from
        // changing what the transaction has read.
        var isValid = own is not null && await TripAsync(TripKind.Write);
        peers.Vote(manager, id, at, isValid ? null : new Refusal(TransactionalStatus.BrokenLock));
    }

    /// <inheritdoc/>
    public Task<TransactionalStatus> ManageAsync(
        Guid id,
        AccessCounter accesses,
        DateTime at,
        List<ParticipantId> writers,
        int participants
    )
    {
        var own = TryUnlock(id, accesses, at) ?? new(id) { Time = at };
        own.Answer = new(TaskCreationOptions.RunContinuationsAsynchronously);
        own.Ballot.Writers = writers;
        own.Ballot.Needed = participants - 1;
        if (own is { HasChange: true, Ballot.Refusal: null })
        {
            own.Limit = Deadline.After(options.PrepareTimeout, time);
            own.NextReminder = Deadline.After(Reminders.First, time);
            Enqueue(own);
            if (participants > writers.Count)
            {
                MarkAsync(own).Ignore();
            }
        }
        else
        {
            Reject(own, own.Ballot.Refusal ?? new(TransactionalStatus.BrokenLock));
            Advance();
        }

        return own.Answer.Task;
    }

    /// <inheritdoc/>
    public void CountVote(Guid id, ParticipantId voter, Refusal? refusal)
    {
        if ((_lock.Find(id) ?? Find(id)) is not { } own)
        {
            return;
        }

        if (refusal is null)
        {
            own.Ballot.Voters.Add(voter);
        }
        else if (own is { IsManagedHere: true, Stage: TransactionStage.Queued })
        {
            AbortFrom(own, refusal.Value);
        }
        else
        {
            own.Ballot.Refusal ??= refusal;
        }

        Advance();
    }

    /// <inheritdoc/>
    public async Task AnswerAsync(Guid id, DateTime at, ParticipantId asking)
    {
        await LoadedAsync();
        if (_commits.ContainsKey(id))
        {
            await peers.TryConfirmAsync(asking, id, at);
        }
        else if (Find(id) is { } own)
        {
            if (!own.Ballot.Voters.Contains(asking))
            {
                CountVote(id, asking, new(TransactionalStatus.BrokenLock));
            }
        }
        else if (_lock.Find(id) is not { Limit.HasPassed: false })
        {
            // Without its lock, it cannot commit here. After a write, it cannot commit in another activation either.
            _lock.Release(id);
            if (await TripAsync(TripKind.Write))
            {
                peers.Cancel(asking, id, at, TransactionalStatus.PresumedAbort);
            }
        }
    }

    /// <inheritdoc/>
    public async Task ConfirmAsync(Guid id)
    {
        await LoadedAsync();
        var mayWait = !_busy.HasPassed && (IsDeferred || (!_isDirty && _nextTrip is null));
        if (Find(id) is { } own)
        {
            // It has got this state's vote, so those before it have committed too, or are leftovers without events.
            var decided = _queue.IndexOf(own) + 1;
            _confirmedEvents.AddRange(_queue.Take(decided).SelectMany(static one => one.Events));
            Commit(decided);
            _isDirty = true;
        }

        // Also if it is unknown: another activation may have prepared it.
        var kind = mayWait && _isDirty && _confirmedEvents is [] ? TripKind.Deferred : TripKind.Check;
        if (!await TripAsync(kind))
        {
            throw new RaftUnavailableException($"The state {record.Id} has not stored a commit. {Obstacle}");
        }

        _busy = Deadline.After(2 * ConfirmationDelay, time);
    }

    /// <inheritdoc/>
    public async Task CancelAsync(Guid id)
    {
        await LoadedAsync();
        _lock.Release(id);
        if (Find(id) is { IsManagedHere: false } own)
        {
            AbortFrom(own, refusal: null);
        }

        Advance();
    }

    private Transaction<T>? Find(Guid id) => _queue.Find(one => one.Id == id);

    private void Enqueue(Transaction<T> own)
    {
        own.Stage = TransactionStage.Queued;
        _queue.Add(own);
        Advance();
    }

    // Call it after each change, and last.
    private void Advance()
    {
        if (_early is { } early && _lock.Find(early.Id) != early)
        {
            _isDirty |= early.IsStoredEarly && !_queue.Contains(early);
            _early = null;
        }

        if (_queue is [{ Stage: TransactionStage.Stored } head, ..])
        {
            head.Stage = TransactionStage.Voted;
            head.NextReminder = Deadline.After(
                head.Manager.IsOurs() ? Reminders.First : options.RemoteTransactionPingFrequency,
                time
            );
            peers.Vote(head.Manager, head.Id, head.Time, refusal: null);
        }

        AskReaders();
        _waits.Check();
        Work();
        Watch();
    }

    // Makes the first changes of the queue the committed value.
    private void Commit(int count)
    {
        _committed = _queue[count - 1].Value;
        _sequence += count;
        _queue.RemoveRange(0, count);
    }

    // The refusal is null if the manager has aborted it.
    private void AbortFrom(Transaction<T> first, Refusal? refusal)
    {
        // Each restored change has its own outcome, because one may be left over from before the others.
        var at = _queue.IndexOf(first);
        var aborted = _queue.GetRange(at, first.Stage is TransactionStage.Restored ? 1 : _queue.Count - at);
        _queue.RemoveRange(at, aborted.Count);
        _lock.Break(static holder => holder.HasChange);
        _batching = Batching.Together;
        foreach (var one in aborted)
        {
            _isDirty |= one.MayBeStored || one.IsStoredEarly || one.Mark is not MarkStage.None;
            if ((one == first ? refusal : new(TransactionalStatus.CascadingAbort)) is { } reason)
            {
                Reject(one, reason);
            }
        }
    }

    // Tells the others that a transaction, for which this participant has not voted, cannot commit.
    private void Reject(Transaction<T> own, Refusal refusal)
    {
        if (own.Answer is not { } answer)
        {
            peers.Vote(own.Manager, own.Id, own.Time, refusal);
            return;
        }

        var status = refusal.Status.DefinitelyAborted() ? refusal.Status : TransactionalStatus.CommitFailure;
        foreach (var other in Others(own.Ballot.Writers).Concat(own.Ballot.Readers))
        {
            peers.Cancel(other, own.Id, own.Time, status);
        }

        // Orleans' agent would report an exception as an unknown outcome.
        if (refusal.Cause is { } cause)
        {
            OnCommitRefused?.Invoke(ExceptionOf(own.Id, cause));
            status = WriteOutcome.IsPassing(cause) ? TransactionalStatus.BrokenLock : TransactionalStatus.CommitFailure;
        }

        answer.SetResult(status);
    }

    private static OrleansTransactionAbortedException ExceptionOf(Guid id, Exception refusal)
    {
        var message = $"Transaction {id} has aborted. {refusal.Message}";
        return WriteOutcome.IsPassing(refusal)
            ? new OrleansTransactionTransientFailureException($"{id}", message, refusal)
            : new OrleansTransactionAbortedException($"{id}", message, refusal);
    }

    private IEnumerable<ParticipantId> Others(List<ParticipantId> writers) =>
        writers.Where(one => !ParticipantId.Comparer.Equals(one, self));

    private async Task AnnounceAsync(Guid id, CommitRecord commit)
    {
        var pauses = new Backoff(Tick / 10, options.ConfirmationRetryDelay);
        _commits[id] = commit;
        await Task.WhenAll(Others(commit.WriteParticipants).Select(TellAsync));
        if (IsOpen())
        {
            _commits.Remove(id);
            _collection ??= Deadline.After(CollectionDelay, time);

            // Only then is a cleared state's record gone.
            _isDirty |= _committed is null;
            Advance();
        }

        bool IsOpen() => !IsStopped && _commits.GetValueOrDefault(id) == commit;

        async Task TellAsync(ParticipantId writer)
        {
            for (var tries = 0; IsOpen() && !await peers.TryConfirmAsync(writer, id, commit.Timestamp); tries++)
            {
                await Task.Delay(pauses.After(tries), time);
            }
        }
    }

    private bool NeedsTicks =>
        !IsStopped
        && (
            _waits.Count > 0
            || _queue is not []
            || _early is not null
            || _collection is not null
            || _lock.Enlisted.Any()
        );

    private void Watch()
    {
        if (!_isWatching && NeedsTicks)
        {
            WatchAsync().Ignore();
        }
    }

    private async Task WatchAsync()
    {
        _isWatching = true;
        RequestContext.Clear();
        while (NeedsTicks)
        {
            await Task.Delay(Tick, time);
            OnTick();
        }

        _isWatching = false;
    }

    private void OnTick()
    {
        // The calls that wait for a message would keep the activation from ending, and the next one from beginning.
        var isLeaving = IsLeaving?.Invoke() is true;

        // A lock beyond its limit stays only while it withholds neither the state nor a unique value from others.
        if (_lock.HasWaiters || _early is not null)
        {
            _lock.Break(static holder => holder.Limit.HasPassed);
        }

        if (
            _queue.Find(static one => one is { IsManagedHere: true, Stage: TransactionStage.Queued }) is { } first
            && (isLeaving || first.Limit.HasPassed)
        )
        {
            AbortFrom(first, new(isLeaving ? TransactionalStatus.BrokenLock : TransactionalStatus.PrepareTimeout));
        }

        _lock.ReportSoon();
        EnlistAgain();
        Remind();
        _isDirty |= _collection is { HasPassed: true };
        Advance();
        _waits.End(all: isLeaving);
    }

    private void Remind()
    {
        foreach (var one in _queue.TakeWhile(static (one, at) => at == 0 || one.Stage is TransactionStage.Restored))
        {
            if (IsStopped || !(one.IsManagedHere || one.Stage is TransactionStage.Voted or TransactionStage.Restored))
            {
                continue;
            }

            if (one.NextReminder.HasPassed)
            {
                one.NextReminder = Deadline.After(Reminders.After(one.Reminders++), time);
                Remind(one);
            }
        }
    }

    private void Remind(Transaction<T> own)
    {
        if (!own.IsManagedHere)
        {
            peers.Ask(own.Manager, own.Id, own.Time);
            return;
        }

        foreach (var writer in Others(own.Ballot.Writers))
        {
            if (writer.IsOurs() && !own.Ballot.Voters.Contains(writer))
            {
                peers.Prepare(writer, own.Id, own.Time, Reminder);
            }
        }
    }
}
