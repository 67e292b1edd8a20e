using System.Diagnostics;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Writes that wait for the writer thread. The limit only controls admission: a write that is submitted anyway, such as
/// a vote, is accepted without blocking its caller (docs/safety/liveness.md#back-pressure).
/// </summary>
/// <param name="maxBytes">Queued bytes at which the queue is full.</param>
/// <param name="maxBatch">Bytes of a sync batch at most, unless its first write is larger.</param>
/// <param name="maxBatchWhileMoving">The same while live entries are moved.</param>
/// <param name="time">Measures how long writes have waited.</param>
internal sealed class WriteQueue(long maxBytes, int maxBatch, int maxBatchWhileMoving, TimeProvider time)
{
    // The writer waits for at most 32 writes before it plans them; meanwhile the next few arrive.
    private const int PartCount = 32;

    private const int MaxPooled = 4096;

    // Longer than a thread pool takes to resume the callers that waited, shorter than an fsync.
    private static readonly TimeSpan ArrivalTimeout = TimeSpan.FromMicroseconds(60);

    // Total wait per sync batch while writes keep arriving; no longer than the fsync that the wait saves.
    private static readonly TimeSpan GatherLimit = TimeSpan.FromMicroseconds(250);

    // A caller of the last sync batch either writes again within this time, or not soon.
    private static readonly TimeSpan AwakeLimit = TimeSpan.FromMicroseconds(100);

    // The write object that this thread returned last; its next write reuses the object without a lock.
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

    // A move waits outside the queue and alternates with ordinary sync batches, however many writes wait.
    private PendingWrite? _move;
    private bool _wasMove;
    private volatile bool _isMoving;

    // The queue's length, which the writer polls without taking the lock from callers.
    private int _waitingCount;

    // Writer only: the current sync batch's number of writes, and its remaining bytes and gathering time.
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
                var since = _oldest;
                if (since == 0 && _waiting.Count > 0)
                {
                    since = _waiting.Peek().Timestamp;
                }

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
    /// Writer: waits for writes and takes those pending, up to the batch size. If the last sync batch had more writes,
    /// more are expected: see <see cref="TryTakeMore"/>. False once the queue is closed and empty.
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
    /// Writer: adds newly arrived writes to the same sync batch. The last batch's callers write again soon; without
    /// this wait the first would get an fsync to itself, and the others would wait for the next. False when no more
    /// writes arrive or fit.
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

            // The expected writes have arrived, so the batch closes instead of waiting for later ones.
            if (missing <= 0)
            {
                _room = 0;
            }

            return into.Count > before;
        }
    }

    /// <summary>Writer: the taken writes are durable or refused. Their objects may already have been reused.</summary>
    public void Completed()
    {
        _lastDone = Stopwatch.GetTimestamp();
        if (!_wasMove)
        {
            _lastCount = _takenCount;
        }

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

        if (_waiting.Count > 0)
        {
            _room = 0;
        }

        _takenCount = into.Count;
        _waitingCount = _waiting.Count;
    }

    /// <summary>
    /// Spins briefly instead of sleeping while writes follow closely: waking a thread costs a fifth of an fsync.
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

    /// <summary>Spins until <paramref name="count"/> writes wait, arrivals stop, or the gathering time ends.</summary>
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
