namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Threads for reads that wait for the disk. RocksDB's reads block, so only many threads keep a disk's queue full, and
/// the thread pool adds threads too slowly for that. They start when needed and end when idle.
/// </summary>
internal sealed class RowReaders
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
            if (Waiting <= _idle || _threads == MaxThreads)
            {
                Monitor.Pulse(_signal);
                return true;
            }

            _threads++;
        }

        new Thread(Work, StackBytes) { IsBackground = true, Name = "raft-state-reader" }.UnsafeStart();
        return true;
    }

    private void Work()
    {
        while (Take() is { } read)
        {
            read();
        }
    }

    private Action? Take()
    {
        lock (_signal)
        {
            for (var isWanted = true; Waiting == 0 && isWanted; _idle--)
            {
                _idle++;
                isWanted = Monitor.Wait(_signal, IdleLimit);
            }

            if (!_urgent.TryDequeue(out var read) && !_reads.TryDequeue(out read))
            {
                _threads--;
            }

            return read;
        }
    }
}
