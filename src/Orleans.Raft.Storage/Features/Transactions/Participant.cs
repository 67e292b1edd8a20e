using Orleans.Configuration;
using Orleans.Raft.Storage.Outbox;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// One activation of one transactional state. It takes the place of Orleans' own participant, and keeps its API, its
/// messages and its stored class (docs/safety/transactions.md).
/// </summary>
/// <remarks>
/// <para>
/// A transaction takes the state's <b>lock</b>, and changes a copy. When it ends, Orleans' <b>agent</b> names one of
/// the changed states its <b>manager</b>, and tells the others to prepare. Each of those stores its change beside the
/// committed value, and <b>votes</b>. With all votes, the manager stores its own change together with a <b>commit
/// record</b>. That write is the commit. The manager answers the agent, and <b>confirms</b> to the others, who make
/// their changes the committed values. Then it drops the commit record. A participant that hears nothing <b>asks</b>
/// the manager, for whom a transaction without a commit record has aborted.
/// </para>
/// <para>
/// The lock is free as soon as a change is prepared. The next writer builds on the undecided change, so the
/// changes form a <b>queue</b>. Only its head may vote or commit, and an abort takes all behind it along. Readers wait
/// until the queue is empty.
/// </para>
/// <para>
/// A grain may have a second activation, and then memory proves nothing. So whatever leaves this class follows a
/// <b>trip</b> to the storage: a write, or a read that finds the record as this activation has left it. If another
/// activation has written, the trip fails, and this one forgets everything and reads the record again.
/// </para>
/// <para>All methods run on the grain's scheduler.</para>
/// </remarks>
/// <param name="self">Its identity in messages and records.</param>
/// <param name="record">Its stored record.</param>
/// <param name="peers">Reaches the other participants.</param>
/// <param name="options">Orleans' time limits.</param>
/// <param name="time">For those.</param>
/// <param name="clock">Keeps the times of a state's transactions ascending, as Orleans' participants need.</param>
/// <param name="copy">Copies a value.</param>
internal sealed partial class Participant<T>(
    ParticipantId self,
    ParticipantRecord<T> record,
    ITransactionPeers peers,
    TransactionalStateOptions options,
    TimeProvider time,
    CausalClock clock,
    Func<T, T> copy
) : IParticipant
    where T : class, new()
{
    private readonly TransactionLock<T> _lock = new(options, time, peers.Report);
    private readonly ConditionWaits _waits = new(time);
    private readonly List<Transaction<T>> _queue = [];

    // The transactions that have committed here, and that some participant may not have stored yet.
    private readonly Dictionary<Guid, CommitRecord> _commits = [];

    // The events of the confirmed transactions that the record still has as prepared.
    private readonly List<StagedEvent> _confirmedEvents = [];

    // Null if the state was never written, or is cleared.
    private T? _committed;

    // The holder of the lock, if it has taken unique values or waits for them.
    private Transaction<T>? _early;

    // When a write must drop commit records that are no longer needed; null if the record has none.
    private Deadline? _collection;

    // Whether the loop of the trips runs, and whether that of the ticks does.
    private bool _isWorking;
    private bool _isWatching;

    private long _sequence;
    private DateTime _latest = DateTime.UnixEpoch;

    // Whether the record lacks an outcome that is known here.
    private bool _isDirty;

    // A confirmation that comes before this time shows that the state is busy.
    private Deadline _busy = Deadline.After(TimeSpan.Zero, time);

    private ParticipantPhase _phase;
    private Batching _batching;
    private StorageTrip? _nextTrip;
    private Exception? _failure;
    private int _failures;

    public ParticipantId Self => self;

    /// <summary>Whether the activation gets no further messages.</summary>
    public Func<bool>? IsLeaving { get; init; }

    /// <summary>The entries of a value in the state's unique indexes; null if it has no such index.</summary>
    public Func<T, string[]>? UniqueValuesOf { get; init; }

    /// <summary>Is told why a transaction that it manages aborts, if the storage has refused a change.</summary>
    public Action<OrleansTransactionAbortedException>? OnCommitRefused { get; init; }

    /// <summary>Runs a function on the value that a transaction sees.</summary>
    public Task<TResult> ReadAsync<TResult>(TransactionInfo info, Func<T, TResult> read) =>
        AccessAsync(info, isUpdate: false, own => read((own.HasChange ? own.Value : _committed) ?? new()));

    /// <summary>Runs a function on a transaction's own copy.</summary>
    public async Task<TResult> UpdateAsync<TResult>(TransactionInfo info, Func<T, TResult> update)
    {
        var early = default(Transaction<T>);
        var result = await AccessAsync(info, isUpdate: true, own =>
        {
            if (!own.HasChange)
            {
                own.Value = (_queue is [.., var last] ? last.Value : _committed) is { } value ? copy(value) : null;
                own.HasChange = true;
            }

            var held = own.Value is null ? [] : UniqueValuesOf?.Invoke(own.Value);
            var returned = update(own.Value ??= new());
            early = UniqueValuesOf?.Invoke(own.Value).Except(held!).Any() is true ? own : null;
            return returned;
        });
        if (early is not null)
        {
            await StoreEarlyAsync(early, info);
        }

        return result;
    }

    /// <summary>Clears the state if the transaction commits.</summary>
    public Task ClearAsync(TransactionInfo info) => AccessAsync(info, isUpdate: true, static own =>
        {
            own.Value = null;
            return own.HasChange = true;
        });

    /// <summary>
    /// The events of a running transaction; null unless it has changed the state, and still has the lock.
    /// </summary>
    public List<StagedEvent>? EventsOf(TransactionInfo info)
    {
        var own = _lock.Find(info.TransactionId);
        own?.IsOfDelivery = DeliveryContext.IsSet;
        return own is { HasChange: true } ? own.Events : null;
    }

    /// <inheritdoc/>
    public void Abort(Guid id)
    {
        // It may have failed on an outdated value, which its repetition should not see again.
        if (_lock.Release(id) is not null)
        {
            TripAsync(TripKind.Check).Ignore();
        }
    }

    /// <inheritdoc/>
    public void EndWait(Guid id, Guid holder)
    {
        _lock.Refuse(id, holder);
        Advance();
    }

    /// <inheritdoc/>
    public async Task SettleAsync()
    {
        for (var attempts = 0; attempts < 3; attempts++)
        {
            await LoadedAsync();

            // Also those without a vote. The state feed would not come back to a record in which one commits later.
            Guid[] open = [.. from one in _queue where one.MayBeStored select one.Id];
            if (!await UntilAsync(() => IsLoaded && !_queue.Exists(one => open.Contains(one.Id))))
            {
                break;
            }

            _isDirty |= _collection is not null;
            if (await TripAsync(TripKind.Check))
            {
                return;
            }
        }

        throw new RaftUnavailableException($"The state {record.Id} has an open transaction. {Obstacle}");
    }

    private bool IsLoaded => _phase is ParticipantPhase.Loaded;

    private bool IsStopped => _phase is ParticipantPhase.Stopped;

    private string Obstacle
    {
        get
        {
            if (_failure is not null)
            {
                return $"Its last write or read has failed: {_failure.Message}";
            }

            if (IsLeaving?.Invoke() is true)
            {
                return "Its grain is being deactivated.";
            }

            if (_queue is [{ IsManagedHere: false } head, ..])
            {
                return $"It waits for the outcome of transaction {head.Id} from {head.Manager.Reference?.GrainId}.";
            }

            return "Other transactions keep it locked. Make them shorter, or let fewer of them use this state.";
        }
    }

    private async Task<TResult> AccessAsync<TResult>(
        TransactionInfo info,
        bool isUpdate,
        Func<Transaction<T>, TResult> access
    )
    {
        var id = info.TransactionId;
        var isExclusive = isUpdate || info.UseExclusiveLock;
        var own = _lock.Find(id);
        if (own is null && info.Participants.ContainsKey(self))
        {
            throw Broken();
        }

        if (isExclusive && own is not null && !_lock.TryUpgrade(own))
        {
            Abort(id);
            throw new OrleansTransactionLockUpgradeException(info.Id);
        }

        var request = new LockRequest(info, isExclusive);
        var isEntered = await UntilAsync(() => IsLoaded && _lock.TryDecide(request));
        _lock.Withdraw(request);
        if (request.Stage is LockRequestStage.Refused)
        {
            Abort(id);
            throw new OrleansTransactionTransientFailureException(
                info.Id,
                $"Transaction {id} has aborted as the youngest member of a deadlock at the state {record.Id}. Repeat it."
            );
        }

        // It may have lost the lock again before this call has continued.
        own = _lock.Find(id);
        if (isEntered && (own is null || (isExclusive && !own.IsExclusive)))
        {
            throw Broken();
        }

        // A writer does not build on restored changes, because an earlier release may have left aborted ones among
        // them.
        if (
            !isEntered
            || !await UntilAsync(() =>
                _lock.Find(id) != own
                || own!.HasChange
                || _queue is []
                || (isUpdate && _queue[0].Stage is not TransactionStage.Restored)
            )
        )
        {
            var message = $"Transaction {id} has aborted, because the state {record.Id} was not free. {Obstacle}";
            Abort(id);
            throw new OrleansTransactionTransientFailureException(info.Id, message);
        }

        if (_lock.Find(id) != own)
        {
            throw Broken();
        }

        own!.Accesses += isUpdate ? new AccessCounter { Writes = 1 } : new AccessCounter { Reads = 1 };
        var isBusy = _lock.HasWaiters || _queue.Count > 1;
        var listed = isBusy ? new(self.Name, self.Reference, self.SupportedRoles | ParticipantRoles.Busy) : self;
        if (isUpdate)
        {
            info.RecordWrite(listed, clock.MergeUtcNow(info.TimeStamp));
        }
        else
        {
            info.RecordRead(listed, clock.MergeUtcNow(info.TimeStamp));
        }

        return access(own);

        OrleansBrokenTransactionLockException Broken() => new(info.Id, $"at the state {record.Id}");
    }

    // Stores a change at once, as one that this participant manages. That write takes its new unique values, so a
    // duplicate fails the update itself.
    private async Task StoreEarlyAsync(Transaction<T> own, TransactionInfo info)
    {
        own.Manager = self;
        own.Stage = TransactionStage.Queued;
        _early = own;
        Advance();
        var isDone = await UntilAsync(() => own.Stage is TransactionStage.Stored || _lock.Find(own.Id) != own);
        if (!isDone || _lock.Find(own.Id) != own)
        {
            Abort(own.Id);
            throw own.Ballot.Refusal?.Cause is { } cause
                ? ExceptionOf(own.Id, cause)
                : new OrleansBrokenTransactionLockException(info.Id, $"when taking a unique value for {record.Id}");
        }
    }

    // Null unless the transaction has held the lock through all the accesses that the agent knows of.
    private Transaction<T>? TryUnlock(Guid id, AccessCounter accesses, DateTime at)
    {
        var own = _lock.Release(id);
        if (own is not null && own.Accesses.Equals(accesses))
        {
            own.Time = at;
            _latest = clock.Merge(at);
            return own;
        }

        Advance();
        return null;
    }

    private Task<bool> UntilAsync(Func<bool> condition)
    {
        var wait = IsStopped ? Task.FromResult(false) : _waits.UntilAsync(condition, options.LockAcquireTimeout);
        Watch();
        return wait;
    }

    private async ValueTask LoadedAsync()
    {
        while (!IsLoaded)
        {
            if (!await UntilAsync(() => IsLoaded))
            {
                throw new RaftUnavailableException($"The state {record.Id} is not available. {Obstacle}");
            }
        }
    }
}
