using Orleans.Configuration;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>One call's request for a lock.</summary>
internal sealed class LockRequest(TransactionInfo info, bool isExclusive)
{
    public TransactionInfo Info => info;

    public bool IsExclusive => isExclusive;

    public LockRequestStage Stage { get; set; }
}

/// <summary>How far a <see cref="LockRequest"/> has come.</summary>
internal enum LockRequestStage
{
    /// <summary>The lock has not seen it yet.</summary>
    New,

    /// <summary>Other transactions hold the lock.</summary>
    Waiting,

    /// <summary>Its transaction has got the lock.</summary>
    Granted,

    /// <summary>Its transaction is the youngest member of a deadlock.</summary>
    Refused,
}

/// <summary>
/// The lock of one state, which one writer or several readers hold until their transactions are prepared. It may be
/// taken away at any time, because a transaction that has lost a lock cannot commit.
/// </summary>
/// <param name="options">Orleans' limits.</param>
/// <param name="time">For those.</param>
/// <param name="report">Sends a report to the <see cref="WaitGraph"/>.</param>
internal sealed class TransactionLock<T>(
    TransactionalStateOptions options,
    TimeProvider time,
    Action<StalledLock> report
)
    where T : class
{
    // Most locks change hands sooner. Each deadlock holds up its states for at least this long.
    private static readonly TimeSpan ReportDelay = TimeSpan.FromMilliseconds(5);

    private readonly List<Transaction<T>> _holders = [];
    private readonly List<LockRequest> _waiting = [];
    private bool _isReportDue;

    // The readers that have joined since the lock was free. The limit keeps them from starving a writer.
    private int _admitted;

    public bool HasWaiters => _waiting is not [];

    /// <summary>The readers that are committing.</summary>
    public IEnumerable<Transaction<T>> Enlisted => _holders.Where(static one => one.Stage is TransactionStage.Enlisted);

    public Transaction<T>? Find(Guid id)
    {
        foreach (var holder in _holders)
        {
            if (holder.Id == id)
            {
                return holder;
            }
        }

        return null;
    }

    /// <summary>Grants or refuses a request. False if it has to wait, and must be tried again or withdrawn.</summary>
    public bool TryDecide(LockRequest request)
    {
        if (request.Stage is LockRequestStage.Refused)
        {
            return true;
        }

        if (TryEnter(request.Info, request.IsExclusive) is not null)
        {
            request.Stage = LockRequestStage.Granted;
            Withdraw(request);
            ReportSoon();
            return true;
        }

        if (request.Stage is LockRequestStage.New)
        {
            request.Stage = LockRequestStage.Waiting;
            _waiting.Add(request);
            ReportSoon();
        }

        return false;
    }

    public void Withdraw(LockRequest request) => _waiting.Remove(request);

    /// <summary>Refuses the requests of a transaction, if they still wait for that holder.</summary>
    public void Refuse(Guid id, Guid holder)
    {
        if (Find(holder) is null)
        {
            return;
        }

        foreach (var request in _waiting.FindAll(one => one.Info.TransactionId == id))
        {
            request.Stage = LockRequestStage.Refused;
            Withdraw(request);
        }
    }

    /// <summary>Reports the waiters, if there still are some once the lock has stalled.</summary>
    public void ReportSoon()
    {
        if (HasWaiters && !_isReportDue)
        {
            ReportAsync().Ignore();
        }
    }

    /// <summary>Takes the lock, or takes it again; null if the transaction has to wait.</summary>
    public Transaction<T>? TryEnter(TransactionInfo info, bool isExclusive)
    {
        var own = Find(info.TransactionId);
        if (isExclusive && _holders.Count > (own is null ? 0 : 1))
        {
            return null;
        }

        if (own is null)
        {
            if (_holders is [var first, ..] && (first.IsExclusive || _admitted >= options.MaxLockGroupSize))
            {
                return null;
            }

            _admitted = _holders is [] ? 1 : _admitted + 1;
            var granted = TransactionTime.Of(info);
            own = new(info.TransactionId)
            {
                Priority = info.Priority,
                Limit = Deadline.After(granted > options.LockTimeout ? granted : options.LockTimeout, time),
            };
            _holders.Add(own);
        }

        own.IsExclusive |= isExclusive;
        return own;
    }

    /// <summary>
    /// Leaves the lock to one of its readers, and to those that are committing, for which it then waits. False if
    /// another one is older, since both could wait.
    /// </summary>
    public bool TryUpgrade(Transaction<T> reader)
    {
        if (_holders.Exists(other => IsRival(other) && other.Priority < reader.Priority))
        {
            return false;
        }

        _holders.RemoveAll(IsRival);
        return true;

        bool IsRival(Transaction<T> other) => other != reader && other.Stage is not TransactionStage.Enlisted;
    }

    /// <summary>Returns what the transaction has done; null if it does not hold the lock.</summary>
    public Transaction<T>? Release(Guid id) => Find(id) is { } own && _holders.Remove(own) ? own : null;

    public void Break(Predicate<Transaction<T>> isBroken) => _holders.RemoveAll(isBroken);

    private async Task ReportAsync()
    {
        _isReportDue = true;
        while (HasWaiters)
        {
            var first = _holders.FirstOrDefault();
            await Task.Delay(ReportDelay, time);
            if (HasWaiters && first == _holders.FirstOrDefault())
            {
                Guid[] holders = [.. _holders.Select(static one => one.Id)];
                report(
                    new(
                        holders,
                        [.. _waiting.Select(static one => new LockWaiter(one.Info.TransactionId, one.Info.Priority))]
                    )
                );
                break;
            }
        }

        _isReportDue = false;
    }
}
