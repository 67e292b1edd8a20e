using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

// The trips. One runs at a time, and serves all that has come up since the last.
internal sealed partial class Participant<T>
{
    // They vote one after another, so more of them would only make each write larger.
    private const int MaxStoredChanges = 3;

    // No caller waits until a confirmation is stored, so a busy state stores it with its next change.
    private static readonly TimeSpan ConfirmationDelay = TimeSpan.FromMilliseconds(25);

    private static readonly Backoff Retries = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromSeconds(1));

    /// <summary>Reads the record, and takes up the transactions that it has open.</summary>
    public async Task LoadAsync()
    {
        var stored = await record.LoadAsync();
        _committed = TransactionalClass<T>.CommittedOf(stored);
        _sequence = Math.Max(stored.CommittedSequenceId, 0);
        _latest = clock.Merge(stored.Metadata.TimeStamp);
        foreach (var pending in TransactionalClass<T>.PendingOf(stored).OrderBy(static one => one.TimeStamp))
        {
            // A mark, or a change that was stored early. It has not committed, and can't after the next write.
            if (ParticipantId.Comparer.Equals(pending.TransactionManager, self))
            {
                _isDirty = true;
                continue;
            }

            _queue.Add(PreparedChange.Decode(pending, Deadline.After(TimeSpan.Zero, time)));
        }

        Become(ParticipantPhase.Loaded);
        _failure = null;
        foreach (var (id, commit) in stored.Metadata.CommitRecords)
        {
            AnnounceAsync(id, commit).Ignore();
        }

        Remind();
        Advance();
    }

    /// <summary>Stores what it can in a moment. The next activation takes up the rest.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        _isDirty |= _collection is not null;
        _nextTrip?.RaiseTo(TripKind.Check);
        Advance();
        await _waits.UntilAsync(() => !_isWorking, Tick).CompletesWithinAsync(Tick, time, cancellationToken);
        Become(ParticipantPhase.Stopped);
        _waits.End(all: true);
        _nextTrip?.Done.TrySetResult(false);
    }

    // A trip that is under way may end after the activation.
    private void Become(ParticipantPhase phase) => _phase = IsStopped ? _phase : phase;

    // Whether a trip that begins after this call succeeds, without the record being read again before it.
    private Task<bool> TripAsync(TripKind kind)
    {
        if (!IsLoaded)
        {
            return Task.FromResult(false);
        }

        var isNew = _nextTrip is null;
        var trip = _nextTrip ??= new(kind);
        trip.RaiseTo(kind);
        if (isNew && IsDeferred)
        {
            HurryLaterAsync(trip).Ignore();
        }

        Advance();
        return trip.Done.Task;
    }

    private async Task HurryLaterAsync(StorageTrip trip)
    {
        await Task.Delay(ConfirmationDelay, time);
        if (_nextTrip == trip)
        {
            trip.RaiseTo(TripKind.Check);
            Advance();
        }
    }

    private bool IsDeferred => _nextTrip is { Kind: TripKind.Deferred };

    private bool HasWork =>
        _phase switch
        {
            ParticipantPhase.Unloaded => true,
            ParticipantPhase.Loaded => (!IsDeferred && (_isDirty || _nextTrip is not null)) || NewChanges().Any(),
            ParticipantPhase.Stopped => false,
        };

    private void Work()
    {
        if (!_isWorking && HasWork)
        {
            WorkAsync().Ignore();
        }
    }

    private async Task WorkAsync()
    {
        _isWorking = true;
        RequestContext.Clear();
        while (HasWork)
        {
            if (!await (IsLoaded ? TryTripAsync() : TryLoadAsync()))
            {
                Advance();
                await Task.Delay(Retries.After(_failures++), time);
            }

            Advance();
        }

        _isWorking = false;
        _waits.Check();
    }

    private async Task<bool> TryLoadAsync()
    {
        try
        {
            await LoadAsync();
            return true;
        }
        catch (Exception exception)
        {
            // The calls that wait for the state report it.
            _failure = exception;
            return false;
        }
    }

    // What the next write adds to the record: an early change, or the commits at the head of the queue and then
    // changes to prepare.
    private IEnumerable<Transaction<T>> NewChanges()
    {
        if (_queue is [] && _early is { Stage: TransactionStage.Queued })
        {
            yield return _early;
        }

        var isAtHead = true;
        var stored = 0;
        foreach (var one in _queue.Take(_batching is Batching.OneByOne ? 1 : _queue.Count))
        {
            isAtHead &= one.MayCommit;
            if (!one.IsManagedHere && ++stored > MaxStoredChanges)
            {
                break;
            }

            if (isAtHead || (!one.IsManagedHere && one.Stage is TransactionStage.Queued))
            {
                yield return one;
            }
        }
    }

    // False if the next trip should wait a little.
    private async Task<bool> TryTripAsync()
    {
        var trip = _nextTrip;
        List<Transaction<T>> changes = [.. NewChanges()];
        var isAlone = changes is [var only] && (_queue is [] || only == _queue[0]);
        _nextTrip = null;
        try
        {
            if (_isDirty || changes is not [])
            {
                await WriteAsync(changes);
            }
            else if (trip is { Kind: TripKind.Write })
            {
                await record.RewriteAsync();
            }
            else if (trip is { Kind: TripKind.Read })
            {
                await record.ConfirmReadAsync();
            }
            else
            {
                await record.CheckAsync();
            }

            _failure = null;
            _failures = 0;
            trip?.Done.SetResult(true);
            return true;
        }
        catch (Exception exception)
        {
            _failure = exception;
            trip?.Done.SetResult(false);
            if (exception is InconsistentStateException or OutcomeUnknownException)
            {
                Forget(exception as OutcomeUnknownException);
                return _failures++ == 0;
            }

            OnRefused(changes, exception, isAlone);
            return changes is not [];
        }
    }

    private async Task WriteAsync(List<Transaction<T>> changes)
    {
        var commits = changes.FindAll(static one => one.IsManagedHere);
        foreach (var one in changes)
        {
            if (one.IsManagedHere)
            {
                one.Stage = TransactionStage.Committing;
            }

            one.MayBeStored = !one.IsManagedHere && one != _early;
            one.IsStoredEarly |= one == _early;
        }

        var announced = commits
            .Where(static one => one.Ballot.Writers.Count > 1)
            .Select(static one =>
                KeyValuePair.Create(
                    one.Id,
                    new CommitRecord { Timestamp = one.Time, WriteParticipants = one.Ballot.Writers }
                )
            )
            .ToList();
        var stored = TransactionalClass<T>.Create(
            commits is [.., var last] ? last.Value : _committed,
            _sequence + commits.Count
        );
        stored.Metadata = new() { TimeStamp = _latest, CommitRecords = new(_commits.Concat(announced)) };
        AddPrepared(stored);

        // The events of a commit elsewhere cannot be refused any more, so they may use the outbox's reserve.
        var confirmed = _confirmedEvents.Count;
        var origin = WriteOrigin.Outside;
        if (commits.TrueForAll(static one => one.IsOfDelivery || one.Events is []))
        {
            origin = WriteOrigin.Delivery;
        }
        else if (confirmed > 0 || commits.Exists(static one => one.IsOfDelivery))
        {
            origin = WriteOrigin.Mixed;
        }

        var wasDirty = _isDirty;
        var collection = _collection;
        _isDirty = false;
        _collection = null;
        try
        {
            await record.WriteAsync(
                stored,
                [.. _confirmedEvents, .. commits.SelectMany(static one => one.Events)],
                origin
            );
        }
        catch (Exception)
        {
            _isDirty |= wasDirty;
            _collection ??= collection;
            throw;
        }

        _confirmedEvents.RemoveRange(0, confirmed);
        changes.ForEach(static one => one.Stage = TransactionStage.Stored);
        if (commits is not [])
        {
            Commit(commits.Count);
            commits.ForEach(static one => one.Answer!.SetResult(TransactionalStatus.Ok));
            announced.ForEach(one => AnnounceAsync(one.Key, one.Value).Ignore());
        }

        if (_queue is [])
        {
            _batching = Batching.Together;
        }
    }

    private void AddPrepared(TransactionalStateRecord<T> stored)
    {
        foreach (var one in _queue.Append(_early).OfType<Transaction<T>>())
        {
            if (one.Stage is TransactionStage.Committing)
            {
                continue;
            }

            var sequence = stored.CommittedSequenceId + stored.PendingStates.Count + 1;
            if (one.MayBeStored || one.IsStoredEarly)
            {
                stored.PendingStates.Add(PreparedChange.Encode(one, sequence));
            }
            else if (one.Mark is not MarkStage.None)
            {
                var mark = new Transaction<T>(one.Id) { Time = one.Time, Manager = self };
                stored.PendingStates.Add(PreparedChange.Encode(mark, sequence));
            }
        }
    }

    // The record is as it was.
    private void OnRefused(List<Transaction<T>> changes, Exception refusal, bool isAlone)
    {
        foreach (var one in changes)
        {
            one.Stage = TransactionStage.Queued;
            one.MayBeStored = false;
        }

        if (changes is [var only] && only == _early)
        {
            only.Ballot.Refusal = new(TransactionalStatus.CommitFailure, refusal);
            _lock.Release(only.Id);
        }
        else if (!isAlone && !WriteOutcome.IsPassing(refusal))
        {
            _batching = Batching.OneByOne;
        }
        else if (changes.Find(_queue.Contains) is { } first)
        {
            AbortFrom(first, new(TransactionalStatus.CommitFailure, refusal));
        }
    }

    // Another activation has written, or a write has an unknown outcome. Only the record can say what holds now.
    private void Forget(OutcomeUnknownException? doubt)
    {
        foreach (
            var one in _queue.Where(static one =>
                one.Stage is not (TransactionStage.Voted or TransactionStage.Restored)
            )
        )
        {
            if (doubt is not null && one.Stage is TransactionStage.Committing)
            {
                one.Answer!.SetException(doubt);
            }
            else
            {
                Reject(one, new(TransactionalStatus.BrokenLock));
            }
        }

        _queue.Clear();
        _commits.Clear();
        _confirmedEvents.Clear();
        _lock.Break(static _ => true);
        _nextTrip?.Done.TrySetResult(false);
        _nextTrip = null;
        _early = null;
        _collection = null;
        _isDirty = false;
        _batching = Batching.Together;
        Become(ParticipantPhase.Unloaded);
    }
}
