using Orleans.Configuration;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// The lock of one state, which one writer or several readers hold until their transactions are prepared. It may be
/// taken away at any time, because a transaction that has lost a lock cannot commit.
/// </summary>
internal sealed class TransactionLock<T>(TransactionalStateOptions options, TimeProvider time)
    where T : class
{
    private readonly List<Transaction<T>> _holders = [];

    // The readers that have joined since the lock was free. The limit keeps them from starving a writer.
    private int _admitted;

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

    /// <summary>Leaves the lock to one of its readers. False if another one is older, since both could wait.</summary>
    public bool TryUpgrade(Transaction<T> reader)
    {
        if (_holders.Exists(other => other.Priority < reader.Priority))
        {
            return false;
        }

        _holders.RemoveAll(other => other != reader);
        return true;
    }

    /// <summary>Returns what the transaction has done; null if it does not hold the lock.</summary>
    public Transaction<T>? Release(Guid id) => Find(id) is { } own && _holders.Remove(own) ? own : null;

    public void Break(Predicate<Transaction<T>> isBroken) => _holders.RemoveAll(isBroken);
}
