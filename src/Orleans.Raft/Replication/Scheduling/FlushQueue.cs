using System.Collections.Concurrent;

namespace Orleans.Raft.Replication;

/// <summary>
/// Runs flushes after the work that the thread pool already has, since that work mostly adds to what is to be sent. The
/// pool runs its latest item first, so without this queue each command and acknowledgement would leave alone just when
/// processors are scarce. No timer is used, and an idle pool flushes at once.
/// </summary>
/// <param name="countPending">Work items that wait for a thread.</param>
/// <param name="enqueue">Puts an item behind them.</param>
/// <param name="time">Measures how long flushes have waited.</param>
internal sealed class FlushQueue(Func<long> countPending, Action<IThreadPoolWorkItem> enqueue, TimeProvider time)
    : IThreadPoolWorkItem
{
    /// <summary>How often flushes go back to the end of the pool's queue.</summary>
    public const int MaxTurns = 12;

    /// <summary>Flushes that have waited so long don't go back: a pool may be busy for good.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromMilliseconds(1);

    /// <summary>One per process, like the pool: several queues would count each other as pending work.</summary>
    public static readonly FlushQueue Shared = new(
        static () => ThreadPool.PendingWorkItemCount,
        static item => ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: false),
        Platform.Current.Time
    );

    private readonly ConcurrentQueue<(IReplicaScheduler? On, Action<object?> Flush, object? State)> _flushes = new();
    private int _isQueued;
    private int _turns;
    private long _since;

    /// <summary>Queues a flush.</summary>
    /// <param name="on">The scheduler that it needs; null for any thread.</param>
    /// <param name="flush">The flush; it must not block.</param>
    /// <param name="state">Its argument.</param>
    public void Post(IReplicaScheduler? on, Action<object?> flush, object? state)
    {
        // A single pending item is mostly the same scheduler, with the flush for another silo, and is not worth waiting
        // for.
        if (on is not null && countPending() <= 1)
        {
            on.Post(flush, state);
            return;
        }

        _flushes.Enqueue((on, flush, state));
        if (Interlocked.Exchange(ref _isQueued, 1) == 0)
        {
            _turns = 0;
            _since = time.GetTimestamp();
            enqueue(this);
        }
    }

    /// <inheritdoc/>
    public void Execute()
    {
        if (countPending() > 0 && _turns++ < MaxTurns && time.GetElapsedTime(_since) < Limit)
        {
            enqueue(this);
            return;
        }

        // Cleared before the flushes are counted, so that a later flush queues this item again.
        Interlocked.Exchange(ref _isQueued, 0);
        for (var count = _flushes.Count; count > 0 && _flushes.TryDequeue(out var next); count--)
        {
            if (next.On is null)
            {
                next.Flush(next.State);
            }
            else
            {
                next.On.Post(next.Flush, next.State);
            }
        }
    }
}
