using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

// The states that a transaction has only read (docs/safety/transactions.md#transaction-reads).
//
// Such a state writes nothing. It only checks that no other activation has written its record. That check can't see a
// change which another activation still has in memory, so a transaction must show all its changes in their records
// before it lets go of what it has read. The other writers do so before they vote. The manager's own change is stored
// only with the commit, so the manager first stores a mark: a prepared change without a value. An activation that loads
// a mark removes it, and after that write the commit fails.
//
// So a reader answers the agent's message to prepare by enlisting with the manager, and keeps its lock. Once it has
// the mark and the votes of the writers, the manager asks for the check, and only then does the reader vote.
internal sealed partial class Participant<T>
{
    /// <inheritdoc/>
    public async Task<TransactionalStatus> CommitReadOnlyAsync(Guid id, AccessCounter accesses, DateTime at) =>
        TryUnlock(id, accesses, at) is not null && await TripAsync(TripKind.Read)
            ? TransactionalStatus.Ok
            : TransactionalStatus.BrokenLock;

    /// <inheritdoc/>
    public void Enlist(Guid id, DateTime at, ParticipantId reader)
    {
        if ((_lock.Find(id) ?? Find(id)) is not { } own)
        {
            // That only frees a lock, so it needs no trip.
            peers.Cancel(reader, id, at, TransactionalStatus.BrokenLock);
            return;
        }

        if (!own.Ballot.Readers.Contains(reader, ParticipantId.Comparer))
        {
            own.Ballot.Readers.Add(reader);
        }

        Advance();
    }

    /// <inheritdoc/>
    public async Task CheckReadAsync(Guid id, DateTime at, ParticipantId manager)
    {
        var isValid =
            _lock.Find(id) is { Stage: TransactionStage.Enlisted } own
            && await CommitReadOnlyAsync(id, own.Accesses, at) is TransactionalStatus.Ok;
        peers.Vote(manager, id, at, isValid ? null : new Refusal(TransactionalStatus.BrokenLock));
    }

    private bool TryEnlist(Guid id, AccessCounter accesses, DateTime at, ParticipantId manager)
    {
        if (
            accesses.Writes > 0
            || !manager.TakesReaders()
            || _lock.Find(id) is not { } own
            || !own.Accesses.Equals(accesses)
        )
        {
            return false;
        }

        own.Stage = TransactionStage.Enlisted;
        own.Manager = manager;
        own.Time = at;
        own.Limit = Deadline.After(options.LockTimeout, time);
        own.NextReminder = Deadline.After(Reminders.First, time);
        peers.Enlist(manager, id, at);
        Watch();
        return true;
    }

    // The message may have been lost, or the manager may have forgotten the transaction.
    private void EnlistAgain()
    {
        _lock.Break(static holder => holder is { Stage: TransactionStage.Enlisted, Limit.HasPassed: true });
        foreach (var reader in _lock.Enlisted.Where(static one => one.NextReminder.HasPassed))
        {
            peers.Enlist(reader.Manager, reader.Id, reader.Time);
        }
    }

    private async Task MarkAsync(Transaction<T> own)
    {
        own.Mark = MarkStage.Requested;
        _isDirty = true;
        if (await TripAsync(TripKind.Check))
        {
            own.Mark = MarkStage.Stored;
        }
        else if (own.Stage is TransactionStage.Queued && _queue.Contains(own))
        {
            AbortFrom(own, new(TransactionalStatus.BrokenLock));
        }

        Advance();
    }

    // A transaction contains the changes before it in the queue, so those must show too. Its mark stands for them here.
    private void AskReaders()
    {
        var last = _queue.FindLastIndex(static one => one is { Mark: MarkStage.Stored, Ballot.Readers.Count: > 0 });
        for (var position = 0; position <= last && HasVotesOfWriters(_queue[position]); position++)
        {
            if (_queue[position] is { Mark: MarkStage.Stored } own)
            {
                foreach (var reader in own.Ballot.Readers)
                {
                    peers.CheckRead(reader, own.Id, own.Time);
                }

                own.Ballot.Readers.Clear();
            }
        }
    }

    private bool HasVotesOfWriters(Transaction<T> own) =>
        own.IsManagedHere && Others(own.Ballot.Writers).All(own.Ballot.Voters.Contains);
}
