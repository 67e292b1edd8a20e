using System.Diagnostics;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Writes that wait for the writer thread. Its bound is one of admission: a write that is handed in anyway, a vote for
/// instance, is taken, and its caller does not wait (docs/safety.md#back-pressure).
/// </summary>
/// <param name="maxBytes">From how many bytes on it is full.</param>
/// <param name="maxBatch">Bytes of a sync batch at most, unless its first write is larger.</param>
/// <param name="maxBatchWhileMoving">The same while live entries are moved.</param>
/// <param name="time">Measures how long writes have waited.</param>
internal sealed class WriteQueue(long maxBytes, int maxBatch, int maxBatchWhileMoving, TimeProvider time)
{
    // Planning so many takes as long as a few of those that follow need to arrive.
    private const int PartCount = 32;

    private const int MaxPooled = 4096;

    // Longer than a thread pool takes to resume the callers that waited, shorter than an fsync.
    private static readonly TimeSpan ArrivalTimeout = TimeSpan.FromMicroseconds(60);

    // While one after the other comes, the wait goes on; no longer than the fsync that it saves.
    private static readonly TimeSpan GatherLimit = TimeSpan.FromMicroseconds(250);

    // A caller that waited for the last sync batch writes again within this, or not soon.
    private static readonly TimeSpan AwakeLimit = TimeSpan.FromMicroseconds(100);

    // The write that this thread waited for last: a thread that writes again at once takes it without a lock.
    [ThreadStatic]
    private static PendingWrite? _atHand;

    private readonly object _lock = new();
    private readonly Queue<PendingWrite> _waiting = new();
    private readonly Stack<PendingWrite> _pool = new();
    private long _bytes;
    private long _takenBytes;
    private long _oldest;
    private bool _isClosed;
    private Exception? _fault;

    // A move has a place of its own: it takes turns with the sync batches of all others, however many of them wait.
    private PendingWrite? _move;
    private bool _wasMove;
    private volatile bool _isMoving;

    // How many writes wait, for a writer that gathers without keeping callers from the lock.
    private int _waitingCount;

    // Writer only: how many writes the sync batch has, and what may still be spent on it in bytes and in waiting.
    private int _takenCount;
    private long _room;
    private TimeSpan _gatherTime;

    // Writer only: how many writes the last sync batch had, when it was done, and whether the next came soon.
    private int _lastCount;
    private long _lastDone;
    private bool _comesSoon;

    /// <summary>Bytes of a sync batch at most, unless its first write is larger.</summary>
    public int MaxBatch => maxBatch;

    public bool IsFull => Volatile.Read(ref _bytes) >= maxBytes;

    /// <summary>True once it takes no more writes.</summary>
    public bool IsClosed => Volatile.Read(ref _isClosed);

    /// <summary>Bytes that wait or are being written.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>
    /// True while live entries are moved: sync batches are small meanwhile, so that the mover keeps up.
    /// </summary>
    public bool IsMoving
    {
        get => _isMoving;
        set => _isMoving = value;
    }

    /// <summary>Age of the oldest write that is not durable, zero when there is none.</summary>
    public TimeSpan OldestAge
    {
        get
        {
            lock (_lock)
            {
                var since =
                    _oldest != 0 ? _oldest
                    : _waiting.Count > 0 ? _waiting.Peek().Timestamp
                    : 0;
                return since == 0 ? TimeSpan.Zero : time.GetElapsedTime(since);
            }
        }
    }

    public PendingWrite Rent()
    {
        if (_atHand is { } atHand && atHand.Home == this)
        {
            _atHand = null;
            return atHand;
        }

        lock (_lock)
        {
            return _pool.TryPop(out var write) ? write : new PendingWrite(this);
        }
    }

    /// <summary>Takes back a write whose caller has its result.</summary>
    public void Return(PendingWrite write)
    {
        if (_atHand?.Home != this)
        {
            _atHand = write;
            return;
        }

        lock (_lock)
        {
            if (_pool.Count < MaxPooled)
            {
                _pool.Push(write);
            }
        }
    }

    /// <summary>Queues a write; false once the queue is closed.</summary>
    public bool TryAdd(PendingWrite write)
    {
        write.Timestamp = time.GetTimestamp();
        lock (_lock)
        {
            if (_isClosed)
            {
                return false;
            }

            _bytes += write.RecordBytes;
            if (write.Move is not null)
            {
                Invariant.Holds(_move is null, $"a second move of {write.RecordBytes} bytes is queued");
                _move = write;
                Monitor.Pulse(_lock);
                return true;
            }

            _waiting.Enqueue(write);
            Volatile.Write(ref _waitingCount, _waiting.Count);
            if (_waiting.Count == 1)
            {
                Monitor.Pulse(_lock);
            }

            return true;
        }
    }

    /// <summary>
    /// Writer: waits for writes and takes the first of those that are pending, up to a size. More are on their way where
    /// the last sync batch had more: <see cref="TryTakeMore"/>. False once the queue is closed and empty.
    /// </summary>
    /// <param name="into">Gets the writes. A move is taken by itself: nothing else may change its groups in its sync
    /// batch.</param>
    /// <param name="idleAfter">How long to wait.</param>
    /// <param name="isIdle">True if nothing came in that time.</param>
    public bool TryTake(List<PendingWrite> into, TimeSpan idleAfter, out bool isIdle)
    {
        isIdle = false;
        _room = 0;
        StayAwake();
        lock (_lock)
        {
            while (_waiting.Count == 0 && _move is null)
            {
                ThrowIfFaulted();
                if (_isClosed)
                {
                    return false;
                }

                if (
                    !Monitor.Wait(_lock, idleAfter)
                    && _waiting.Count == 0
                    && _move is null
                    && !_isClosed
                    && _fault is null
                )
                {
                    isIdle = true;
                    return true;
                }
            }

            if (TakeMove_NeedsLock(into))
            {
                ThrowIfFaulted();
                return true;
            }
        }

        _gatherTime = GatherLimit;
        Gather(Math.Min(_lastCount, PartCount));
        lock (_lock)
        {
            ThrowIfFaulted();
            if (_waiting.Count == 0)
            {
                // The store was closed while the disk hung, and all waiting writes were given up.
                return false;
            }

            _comesSoon = Stopwatch.GetElapsedTime(_lastDone) < AwakeLimit;
            _oldest = _waiting.Peek().Timestamp;
            _room = _isMoving ? Math.Min(maxBatch, maxBatchWhileMoving) : maxBatch;
            Take_NeedsLock(into);
            return true;
        }
    }

    /// <summary>
    /// Writer: takes what has come since, for the same sync batch. The callers that waited for the last one write again
    /// soon: the first would otherwise have an fsync of its own, and all others the next one. False when none comes any
    /// more, or no more fits.
    /// </summary>
    public bool TryTakeMore(List<PendingWrite> into)
    {
        var missing = _lastCount - into.Count;
        if (_room <= 0 || (missing <= 0 && Volatile.Read(ref _waitingCount) == 0))
        {
            return false;
        }

        Gather(Math.Min(missing, PartCount));
        lock (_lock)
        {
            ThrowIfFaulted();
            var before = into.Count;
            Take_NeedsLock(into);

            // Later writes are no reason to let these wait.
            _room = missing <= 0 ? 0 : _room;
            return into.Count > before;
        }
    }

    /// <summary>Writer: what was taken is durable or refused. The writes themselves may be in use again.</summary>
    public void Completed()
    {
        _lastDone = Stopwatch.GetTimestamp();
        _lastCount = _wasMove ? _lastCount : _takenCount;
        lock (_lock)
        {
            _oldest = 0;
            _bytes -= _takenBytes;
            _takenBytes = 0;
        }
    }

    /// <summary>Takes no more writes; the writer finishes those that are queued.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            Monitor.PulseAll(_lock);
        }
    }

    /// <summary>Makes the writer stop with a failure that happened on another thread.</summary>
    public void Fault(Exception fault)
    {
        lock (_lock)
        {
            _fault ??= fault;
            Monitor.PulseAll(_lock);
        }
    }

    /// <summary>Writer: closes the queue and returns all that will never be durable.</summary>
    public List<PendingWrite> Abort(List<PendingWrite> taken)
    {
        lock (_lock)
        {
            _isClosed = true;
            List<PendingWrite> all = [.. taken, .. _waiting];
            _waiting.Clear();
            if (_move is not null)
            {
                all.Add(_move);
                _move = null;
            }

            taken.Clear();
            _bytes = 0;
            _takenBytes = 0;
            return all;
        }
    }

    private bool TakeMove_NeedsLock(List<PendingWrite> into)
    {
        _wasMove = _move is not null && (!_wasMove || _waiting.Count == 0);
        if (_wasMove)
        {
            _oldest = _move!.Timestamp;
            _takenBytes = _move.RecordBytes;
            into.Add(_move);
            _move = null;
        }

        return _wasMove;
    }

    private void Take_NeedsLock(List<PendingWrite> into)
    {
        while (_waiting.Count > 0 && (into.Count == 0 || _waiting.Peek().RecordBytes <= _room))
        {
            var write = _waiting.Dequeue();
            _takenBytes += write.RecordBytes;
            _room -= write.RecordBytes;
            into.Add(write);
        }

        _room = _waiting.Count > 0 ? 0 : _room;
        _takenCount = into.Count;
        _waitingCount = _waiting.Count;
    }

    /// <summary>
    /// Waking a thread takes as long as a fifth of an fsync. Where one write follows the other the writer does not sleep
    /// between them.
    /// </summary>
    private void StayAwake()
    {
        while (
            _comesSoon
            && Volatile.Read(ref _waitingCount) == 0
            && Volatile.Read(ref _move) is null
            && !Volatile.Read(ref _isClosed)
            && Stopwatch.GetElapsedTime(_lastDone) < AwakeLimit
        )
        {
            Thread.Yield();
        }
    }

    /// <summary>Waits until so many are there, or none comes any more.</summary>
    private void Gather(int count)
    {
        var seen = Volatile.Read(ref _waitingCount);
        if (seen >= count)
        {
            return;
        }

        var start = Stopwatch.GetTimestamp();
        var arrived = start;
        while (
            seen < count
            && !Volatile.Read(ref _isClosed)
            && Volatile.Read(ref _fault) is null
            && Stopwatch.GetElapsedTime(arrived) < ArrivalTimeout
            && Stopwatch.GetElapsedTime(start) < _gatherTime
        )
        {
            Thread.Yield();
            var waiting = Volatile.Read(ref _waitingCount);
            if (waiting > seen)
            {
                seen = waiting;
                arrived = Stopwatch.GetTimestamp();
            }
        }

        _gatherTime -= Stopwatch.GetElapsedTime(start);
    }

    private void ThrowIfFaulted()
    {
        if (_fault is not null)
        {
            throw new IOException(_fault.Message, _fault);
        }
    }
}
