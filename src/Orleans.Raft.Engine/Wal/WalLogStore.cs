using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The durable log of a silo: a queue in front of a <see cref="WalLog"/>, and two threads. The writer takes everything
/// that is pending with one write and one fsync. The keeper prepares, indexes and reclaims segments, and moves live
/// entries. Any failure of the disk stops both for good.
/// </summary>
internal sealed class WalLogStore : ILogStore
{
    private readonly WalLog _log;
    private readonly IDisposable _directoryLock;
    private readonly RaftEngineOptions _options;
    private readonly string? _cutTail;
    private readonly WriteQueue _queue;
    private readonly Thread _writer;
    private readonly Thread _keeper;
    private readonly SegmentMover _mover;
    private readonly FreeSpaceMonitor _freeSpace;
    private readonly Ballast? _ballast;
    private readonly TimeProvider _time;

    // Keeper only: the active segment at its last look, and since when that one is active.
    private long _activeSegment;
    private long _activeSince;

    // Writer only: the writes taken from the queue, how many of them are answered, and whether the log ends with a
    // durability marker.
    private readonly List<PendingWrite> _gathered = [];
    private int _answered;
    private bool _endsWithMarker;

    // Writer only: what it has written since it last made the keeper look at the volume.
    private long _unwatchedBytes;

    private readonly AutoResetEvent _wakeKeeper = new(initialState: true);
    private volatile bool _isStopping;

    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private LogStoreException? _failure;

    // A rewrite that the keeper has yet to begin.
    private TaskCompletionSource? _rewrite;

    // How long a disk that has filled up, or has room again, may go unnoticed.
    private static readonly TimeSpan RoomInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RoomPause = TimeSpan.FromMilliseconds(100);

    // The state store grows with the log. While a large segment lasts, it could take the whole reserve within one
    // interval, and then leave no room for the record that cuts the log.
    private const long RoomBytesInterval = 2 << 20;

    private WalLogStore(IFileSystem files, LogStoreSettings settings, RaftEngineOptions options, TimeProvider time)
    {
        _options = options;
        _time = time;
        _ballast = options.HasBallast ? new Ballast(files, settings.Directory) : null;
        _ballast?.ReleaseIfNeeded();
        var opener = new WalOpener(files, settings.Directory, options);
        (_log, _directoryLock) = opener.Open(settings.ServiceId, settings.SiloName);
        _cutTail = opener.CutTail;
        // Callers rely on what recovery found from now on, so a marker follows as after any write.
        _endsWithMarker = opener.EndsWithMarker;
        _freeSpace = new FreeSpaceMonitor(files, settings.Directory, options.ReserveBytes);
        _freeSpace.Look();
        // A batch that doesn't fit wastes the rest of its segment, so batches are limited to a quarter segment.
        var maxBatch = (int)Math.Min(options.MaxBatchBytes, options.SegmentBytes / 4);
        _queue = new WriteQueue(options.MaxQueuedBytes, maxBatch, _log.Segments.ChunkBytes, time);
        _writer = new Thread(Write) { IsBackground = true, Name = "raft-log-writer" };
        _keeper = new Thread(Keep) { IsBackground = true, Name = "raft-log-keeper" };
        _mover = new SegmentMover(_log, Move);
        _log.Segments.MaintenanceNeeded += () => _wakeKeeper.Set();
        _log.Segments.WaitForRoom = WaitForRoom;
    }

    public event Action<LogStoreException>? Failed;

    public StoreIdentity Identity => _log.Identity;

    /// <inheritdoc/>
    public long? DurableSequence => _log.Sequence;

    public IReadOnlyCollection<RaftGroupId> Groups => _log.Groups;

    public bool IsFull => _queue.IsFull || _freeSpace.IsShort;

    /// <summary>How long closing waits for the disk.</summary>
    internal TimeSpan CloseTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Opens a directory; recovery runs on the caller's thread.</summary>
    public static WalLogStore Open(
        IFileSystem files,
        LogStoreSettings settings,
        RaftEngineOptions options,
        TimeProvider time
    )
    {
        options.Validate();
        var store = new WalLogStore(files, settings, options, time);
        // The keeper first: a writer that fails at once waits for it to end.
        store._keeper.Start();
        store._writer.Start();
        return store;
    }

    public ValueTask<GroupLog> OpenAsync(RaftGroupId group, CancellationToken cancellationToken)
    {
        if (group.IsDefault)
        {
            throw new ArgumentException("A default group id names no group.", nameof(group));
        }

        cancellationToken.ThrowIfCancellationRequested();
        var write = _queue.Rent();
        write.Group = group;
        write.RecordBytes = RecordHeader.Size + RecordPayload.SizeOf(group);
        var task = write.OpenTask;
        return _queue.TryAdd(write) ? task : ValueTask.FromException<GroupLog>(Failure());
    }

    public ValueTask WriteAsync(WriteBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        var bytes = RecordSizes.Of(batch);
        if (RecordSizes.Check(batch, bytes) is { } refusal)
        {
            return ValueTask.FromException(refusal);
        }

        var write = _queue.Rent();
        write.Batch = batch;
        write.RecordBytes = (int)bytes;
        var task = write.Task;
        return _queue.TryAdd(write) ? task : ValueTask.FromException(Failure());
    }

    public IReadOnlyCollection<ReplicaId> GetRemovedReplicas(RaftGroupId group) => _log.GetRemovedReplicas(group);

    public long NewGeneration() => _log.NewGeneration();

    /// <summary>Moves the live entries to new segments, and deletes all files that there are now.</summary>
    /// <exception cref="IOException">There is no room, an entry can't be read, or the store stops.</exception>
    public async Task RewriteAsync()
    {
        var own = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var rewrite = Interlocked.CompareExchange(ref _rewrite, own, null) ?? own;
        _wakeKeeper.Set();
        await Task.WhenAny(rewrite.Task, _stopped.Task).ConfigureAwait(false);
        if (!rewrite.Task.IsCompleted)
        {
            throw new IOException(Failure().Message);
        }

        await rewrite.Task.ConfigureAwait(false);
    }

    public LogStoreStatus GetStatus()
    {
        var figures = _log.Segments.GetFigures();
        var shortage = _freeSpace.Shortage;
        return new LogStoreStatus
        {
            Failure = Volatile.Read(ref _failure),
            OldestPendingAge = _queue.OldestAge,
            QueuedBytes = _queue.Bytes,
            LastSequence = _log.Sequence,
            CutTail = _cutTail,
            SegmentCount = figures.SegmentCount,
            TotalBytes = figures.TotalBytes,
            LiveBytes = figures.LiveBytes,
            DamagedGroups = _log.DamagedGroups,
            Shortage = shortage?.Description,
            LacksFiles = shortage is { IsOfFiles: true },
            RoomBytes = _freeSpace.Room,
        };
    }

    /// <summary>
    /// Writes what is queued and a closing marker, then releases the directory. A disk that hangs delays the caller no
    /// longer than <see cref="CloseTimeout"/>.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        _queue.Close();
        try
        {
            await _stopped.Task.WaitAsync(CloseTimeout).ConfigureAwait(false);
        }
        catch (TimeoutException e)
        {
            // The writer thread is stuck in a disk call. Writes still in the queue will never be written; the outcome
            // of those it has taken is unknown.
            var failure = new LogStoreException(
                $"The log of store {Identity} could not be closed within {CloseTimeout}: the disk does not answer "
                    + $"after batch {_log.Sequence}. "
                    + "The directory stays locked until the process ends.",
                e
            );
            Interlocked.CompareExchange(ref _failure, failure, null);
            foreach (var write in _queue.Abort([]))
            {
                write.Fail(failure);
            }

            throw failure;
        }
    }

    private LogStoreException Failure() =>
        Volatile.Read(ref _failure)
        ?? new LogStoreException($"The log of store {Identity} is closed; nothing was written.");

    private void Write()
    {
        // Created once, to avoid allocating a delegate for each batch.
        Action<PendingWrite> answer = Answer;
        try
        {
            while (_queue.TryTake(_gathered, MarkerDelay(), out var isIdle))
            {
                if (isIdle)
                {
                    _log.WriteMarker(closing: false);
                    _endsWithMarker = true;
                    continue;
                }

                var before = _log.Sequence;
                _log.Commit(_gathered, answer, _queue);
                _endsWithMarker &= _log.Sequence == before;
                _queue.Completed();
                _gathered.Clear();
                _answered = 0;
            }

            StopKeeper();
            _log.WriteMarker(closing: true);
        }
        catch (Exception e)
        {
            // After any failure the disk's content is unknown, so nothing is retried (an fsync that failed once may
            // succeed the second time without having written anything).
            Fail(e);
        }
        finally
        {
            StopKeeper();
            _log.Dispose();
            _directoryLock.Dispose();
            _stopped.SetResult();
        }
    }

    private TimeSpan MarkerDelay() => _endsWithMarker ? Timeout.InfiniteTimeSpan : _options.IdleMark;

    private void Answer(PendingWrite write)
    {
        _answered++;
        if ((_unwatchedBytes += write.RecordBytes) >= RoomBytesInterval)
        {
            _unwatchedBytes = 0;
            _wakeKeeper.Set();
        }

        write.Complete();
    }

    private void Fail(Exception cause)
    {
        var failure = new LogStoreException(
            $"The log of store {Identity} stopped after batch {_log.Sequence}: {cause.Message} Pending writes may or "
                + $"may not be on the disk; no other will be. "
                + "Check the disk and restart the silo.",
            cause
        );
        Volatile.Write(ref _failure, failure);
        _gathered.RemoveRange(0, _answered);
        foreach (var write in _queue.Abort(_gathered))
        {
            write.Fail(failure);
        }

        if (Failed is { } failed)
        {
            ThreadPool.UnsafeQueueUserWorkItem(_ => failed(failure), null);
        }
    }

    private void Keep()
    {
        try
        {
            while (true)
            {
                var isAsked = _wakeKeeper.WaitOne(RoomInterval);
                if (_isStopping)
                {
                    return;
                }

                _ballast?.Adjust();
                _freeSpace.Look();
                if (Interlocked.Exchange(ref _rewrite, null) is { } rewrite)
                {
                    Rewrite(rewrite);
                }

                _log.Segments.IsShrinking = IsQuiet() || _freeSpace.IsShort;
                if ((!isAsked && !_log.Segments.IsShrinking) || !TryMaintain())
                {
                    // Nothing to do, or no room; the next round checks again.
                    continue;
                }

                while (!_isStopping && TryEmptyOldest() && TryMaintain()) { }
            }
        }
        catch (Exception e)
        {
            // A disk that fails here fails for the writer too: the whole store stops, at once and for good.
            _queue.Fault(e);
        }
    }

    private void Rewrite(TaskCompletionSource rewrite)
    {
        var segments = _log.Segments;
        try
        {
            var firstNew = segments.BeginRewrite();
            var goesOn = true;
            while (goesOn && (segments.Oldest.Id < firstNew || segments.HasRetired))
            {
                var oldest = segments.Oldest;

                // The next segment is made here, because the writer would wait for room with all writes behind it.
                goesOn = !_isStopping && !_freeSpace.IsShort && TryMaintain(SegmentHeader.Size);
                goesOn =
                    goesOn
                    && (
                        segments.LastId < firstNew
                            ? Move(new(oldest) { BeginsSegment = true })
                            : oldest.Id >= firstNew || oldest.LiveBytes == 0 || _mover.TryEmpty(oldest)
                    );
            }

            if (goesOn)
            {
                rewrite.SetResult();
                return;
            }

            var reason = _freeSpace.Shortage?.Description
                ?? (_isStopping ? "the silo stops" : "an entry can't be read");
            rewrite.SetException(new IOException($"The log of store {Identity} was not rewritten: {reason}."));
        }
        finally
        {
            segments.EndRewrite();
        }
    }

    /// <summary>True if the log grows so slowly that spare files and half-empty segments save no work.</summary>
    private bool IsQuiet()
    {
        var last = _log.Segments.LastId;
        if (last != _activeSegment)
        {
            _activeSegment = last;
            _activeSince = _time.GetTimestamp();
        }

        return _time.GetElapsedTime(_activeSince) >= _options.QuietTime;
    }

    /// <summary>False if there is no room for a file; nothing is lost, and the next round tries again.</summary>
    private bool TryMaintain(long bytes = 0)
    {
        try
        {
            _log.Segments.Maintain(bytes);
            if (!_log.Segments.IsAwaited)
            {
                _freeSpace.OnMade();
            }

            _freeSpace.Look();
            return true;
        }
        catch (NoRoomException refusal)
        {
            _freeSpace.OnRefused(refusal);
            return false;
        }
    }

    /// <summary>
    /// Writer: pauses when a segment is needed and the disk is full. Pending writes wait until there is room; meanwhile
    /// the silo's leaders hand over, as with a hanging disk. False once the store is closing.
    /// </summary>
    private bool WaitForRoom(NoRoomException refusal)
    {
        _freeSpace.OnRefused(refusal);
        if (_queue.IsClosed)
        {
            return false;
        }

        Thread.Sleep(RoomPause);
        return true;
    }

    private bool TryEmptyOldest()
    {
        if (_log.Segments.FindToEmpty() is null)
        {
            return false;
        }

        // Shrinks write batches to the size of a move, so that the keeper keeps up and the writer rarely moves entries.
        _queue.IsMoving = true;
        try
        {
            return _mover.TryEmptyOldest();
        }
        finally
        {
            _queue.IsMoving = false;
        }
    }

    /// <summary>Queues a move and waits until it is durable; false if the store stops.</summary>
    private bool Move(MoveRequest move)
    {
        var write = _queue.Rent();
        write.Move = move;
        write.RecordBytes = move.Bytes;
        var task = write.Task;
        if (!_queue.TryAdd(write))
        {
            return false;
        }

        try
        {
            task.AsTask().GetAwaiter().GetResult();
            return true;
        }
        catch (LogStoreException)
        {
            // The writer reports it to all callers.
            return false;
        }
    }

    private void StopKeeper()
    {
        _isStopping = true;
        _wakeKeeper.Set();
        _keeper.Join();
    }
}
