namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Threads for reads that wait for the disk. RocksDB's reads block, so only many threads keep a disk's queue full, and
/// the thread pool adds threads too slowly for that. They start when needed and end when idle.
/// <para>
/// Waking a thread costs as much as a read from the operating system's cache. So only one is woken at a time, and it wakes
/// the next if reads still wait. On busy processors, the threads that are awake then take most reads.
/// </para>
/// </summary>
internal sealed class RowReaderThreads
{
    // With 2 ms for a read, that is 32,000 reads per second: more than cloud volumes deliver.
    private const int MaxThreads = 64;
    private const int MaxWaiting = 100_000;
    private const int StackBytes = 512 << 10;

    private static readonly TimeSpan IdleLimit = TimeSpan.FromSeconds(10);

    private readonly object _signal = new();
    private readonly Queue<Action> _reads = new();
    private readonly Queue<Action> _urgent = new();
    private int _threads;
    private int _idle;

    // A thread was woken or started, and has not looked at the queues yet.
    private bool _isWaking;

    private int Waiting => _reads.Count + _urgent.Count;

    /// <summary>Queues a read, which must not throw. False if too many wait.</summary>
    public bool TryRun(Action read, bool isUrgent)
    {
        lock (_signal)
        {
            var queue = isUrgent ? _urgent : _reads;
            if (queue.Count >= MaxWaiting)
            {
                return false;
            }

            queue.Enqueue(read);
            if (!NeedsNewThread())
            {
                return true;
            }
        }

        StartThread();
        return true;
    }

    // Wakes an idle thread, or counts a new one that the caller must start outside the lock.
    private bool NeedsNewThread()
    {
        if (_isWaking || Waiting == 0 || (_idle == 0 && _threads == MaxThreads))
        {
            return false;
        }

        _isWaking = true;
        if (_idle > 0)
        {
            Monitor.Pulse(_signal);
            return false;
        }

        _threads++;
        return true;
    }

    private void StartThread()
    {
        try
        {
            new Thread(Work, StackBytes) { IsBackground = true, Name = "raft-state-reader" }.UnsafeStart();
        }
        catch (Exception exception) when (exception is OutOfMemoryException or ThreadStartException)
        {
            // The process may have no more threads, or no descriptors for one. Those that run take the reads, and the
            // next read tries again. If none runs, a thread of the pool stands in.
            lock (_signal)
            {
                if (_threads == 1)
                {
                    ThreadPool.UnsafeQueueUserWorkItem(static readers => readers.Work(), this, preferLocal: false);
                    return;
                }

                _isWaking = false;
                _threads--;
            }
        }
    }

    private void Work()
    {
        for (var isNew = true; Take(isNew) is { } read; isNew = false)
        {
            read();
        }
    }

    private Action? Take(bool isNew)
    {
        Action? read;
        lock (_signal)
        {
            _isWaking &= !isNew;
            for (var isWanted = true; Waiting == 0 && isWanted; _idle--)
            {
                _idle++;
                isWanted = Monitor.Wait(_signal, IdleLimit);
                _isWaking = false;
            }

            if (!_urgent.TryDequeue(out read) && !_reads.TryDequeue(out read))
            {
                _threads--;
            }

            if (!NeedsNewThread())
            {
                return read;
            }
        }

        StartThread();
        return read;
    }
}
