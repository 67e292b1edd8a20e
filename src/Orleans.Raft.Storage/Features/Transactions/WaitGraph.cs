using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>A transaction that waits for a lock.</summary>
/// <param name="Id">The transaction.</param>
/// <param name="Priority">When it began.</param>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.LockWaiter")]
internal readonly record struct LockWaiter(Guid Id, DateTime Priority);

/// <summary>A lock that has not changed hands for a moment, although transactions wait for it.</summary>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.StalledLock")]
internal sealed record StalledLock(Guid[] Holders, LockWaiter[] Waiters);

/// <summary>The wait of a deadlock's youngest member for the next one.</summary>
internal readonly record struct DeadlockVictim(ParticipantId State, Guid Id, Guid Holder);

/// <summary>Finds deadlocks (docs/safety/transactions.md#deadlocks).</summary>
/// <remarks>
/// <para>
/// A state knows which transactions hold its lock and which wait for it, but not where else those wait. So the states
/// report their stalled locks to one graph for the cluster, in which each waiter has an edge to each holder. A cycle is
/// a deadlock, and the wait of its youngest member must end.
/// </para>
/// <para>
/// No state reports that a wait has ended. A transaction keeps its locks until it needs no more, so outdated edges
/// form a cycle only if one of its members has aborted just before. They are dropped after a few seconds, and a state
/// repeats its report each second. A lost report, or a lost graph, therefore only delays the end of a deadlock.
/// </para>
/// </remarks>
internal sealed class WaitGraph(TimeProvider time)
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(2);

    // By the transaction that waits. Calls that it makes at the same time may wait at several states.
    private readonly Dictionary<Guid, List<Wait>> _waits = [];
    private Deadline _nextSweep = Deadline.After(Lifetime, time);

    /// <summary>Takes a report, and returns a victim for each deadlock that it completes.</summary>
    public List<DeadlockVictim> Add(ParticipantId state, StalledLock stalled)
    {
        Sweep();
        foreach (var holder in stalled.Holders)
        {
            Remove(holder, state);
        }

        foreach (var waiter in stalled.Waiters)
        {
            Remove(waiter.Id, state);
            _waits.TryAdd(waiter.Id, []);
            _waits[waiter.Id].Add(new(waiter, state, stalled.Holders, Deadline.After(Lifetime, time)));
        }

        // Each new edge leads to one of the holders, and so does each new cycle.
        var victims = new List<DeadlockVictim>();
        foreach (var holder in stalled.Holders)
        {
            while (FindVictim(holder) is { } victim)
            {
                Remove(victim.Id, victim.State);
                victims.Add(victim);
            }
        }

        return victims;
    }

    private void Remove(Guid id, ParticipantId state) =>
        _waits.GetValueOrDefault(id)?.RemoveAll(wait => ParticipantId.Comparer.Equals(wait.State, state));

    private void Sweep()
    {
        if (!_nextSweep.HasPassed)
        {
            return;
        }

        _nextSweep = Deadline.After(Lifetime, time);
        foreach (var (id, waits) in _waits)
        {
            waits.RemoveAll(static wait => wait.Expiry.HasPassed);
            if (waits is [])
            {
                _waits.Remove(id);
            }
        }
    }

    // The youngest member of a cycle through a transaction; null if there is no such cycle.
    private DeadlockVictim? FindVictim(Guid start)
    {
        var reachedBy = Search(start);
        if (!reachedBy.TryGetValue(start, out var youngest))
        {
            return null;
        }

        var holder = start;
        for (var id = youngest.Waiter.Id; id != start; id = reachedBy[id].Waiter.Id)
        {
            if (reachedBy[id].Start.CompareTo(youngest.Start) > 0)
            {
                youngest = reachedBy[id];
                holder = id;
            }
        }

        return new(youngest.State, youngest.Waiter.Id, holder);
    }

    // All transactions for which one waits, directly or not, each with the wait that has led to it.
    private Dictionary<Guid, Wait> Search(Guid start)
    {
        var reachedBy = new Dictionary<Guid, Wait>();
        var open = new Queue<Guid>([start]);
        while (open.TryDequeue(out var id))
        {
            foreach (var wait in _waits.GetValueOrDefault(id) ?? [])
            {
                foreach (var holder in wait.Holders)
                {
                    if (holder != id && reachedBy.TryAdd(holder, wait))
                    {
                        open.Enqueue(holder);
                    }
                }
            }
        }

        return reachedBy;
    }

    private sealed record Wait(LockWaiter Waiter, ParticipantId State, Guid[] Holders, Deadline Expiry)
    {
        public (DateTime Began, Guid Id) Start => (Waiter.Priority, Waiter.Id);
    }
}
