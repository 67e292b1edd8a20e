using System.Collections.Concurrent;

namespace Orleans.Raft.Replication;

/// <summary>The thread pool, for what needs no order, or keeps it by itself.</summary>
internal sealed class PoolScheduler : IReplicaScheduler
{
    /// <summary>One for all: it has no state.</summary>
    public static readonly PoolScheduler Instance = new();

    /// <inheritdoc/>
    public void Post(Action<object?> action, object? state) =>
        ThreadPool.UnsafeQueueUserWorkItem(action, state, preferLocal: true);

    /// <inheritdoc/>
    public void PostFlush(Action<object?> flush, object? state) => FlushQueue.Shared.Post(null, flush, state);
}

/// <summary>
/// Holds posted work until the endpoint answers: callers may come earlier, but replicas must not run yet.
/// </summary>
internal sealed class UnstartedScheduler : IReplicaScheduler
{
    private readonly Lock _gate = new();
    private readonly Queue<(Action<object?> Action, object? State)> _kept = new();
    private IReplicaScheduler? _successor;

    /// <inheritdoc/>
    public void Post(Action<object?> action, object? state)
    {
        lock (_gate)
        {
            if (_successor is null)
            {
                _kept.Enqueue((action, state));
                return;
            }
        }

        _successor.Post(action, state);
    }

    /// <inheritdoc/>
    public void PostFlush(Action<object?> flush, object? state)
    {
        if (Volatile.Read(ref _successor) is { } successor)
        {
            successor.PostFlush(flush, state);
        }
        else
        {
            Post(flush, state);
        }
    }

    /// <summary>Hands over what was kept, and whatever still comes.</summary>
    public void GoOnWith(IReplicaScheduler successor)
    {
        lock (_gate)
        {
            _successor = successor;
            while (_kept.TryDequeue(out var kept))
            {
                successor.Post(kept.Action, kept.State);
            }
        }
    }
}

/// <summary>
/// Runs closures on the thread pool, one at a time and in the order in which they were posted. An exception
/// ends only the closure that throws it.
/// </summary>
internal sealed class SerialScheduler(Action<Exception> onFailure) : IReplicaScheduler
{
    private readonly ConcurrentQueue<(Action<object?> Action, object? State)> _queue = new();
    private int _isRunning;

    /// <inheritdoc/>
    public void Post(Action<object?> action, object? state)
    {
        _queue.Enqueue((action, state));
        Wake();
    }

    private void Wake()
    {
        if (Interlocked.Exchange(ref _isRunning, 1) == 0)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static scheduler => scheduler.Run(), this, preferLocal: false);
        }
    }

    private void Run()
    {
        while (_queue.TryDequeue(out var work))
        {
            try
            {
                work.Action(work.State);
            }
            catch (Exception exception)
            {
                onFailure(exception);
            }
        }

        // A full fence: a concurrent Post either sees the flag cleared, or its work is seen below.
        Interlocked.Exchange(ref _isRunning, 0);
        if (!_queue.IsEmpty)
        {
            Wake();
        }
    }
}
