using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The durable log of a silo: a queue in front of a <see cref="WalLog"/> and one thread that empties it, everything
/// that is pending with one write and one fsync. Any failure of the disk stops it for good.
/// </summary>
internal sealed partial class WalLogStore : ILogStore
{
    private readonly WalLog _log;
    private readonly IDisposable _directoryLock;
    private readonly RaftEngineOptions _options;
    private readonly string? _cutTail;
    private readonly WriteQueue _queue;
    private readonly Thread _writer;
    private readonly Thread _keeper;
    private readonly SegmentMover _mover;
    private readonly RoomWatch _room;

    // Writer only: what it took from the queue, how many of these have their answer, and whether everything before is
    // marked as durable.
    private readonly List<PendingWrite> _gathered = [];
    private int _answered;
    private bool _isMarked;

    private readonly AutoResetEvent _wakeKeeper = new(initialState: true);
    private volatile bool _isStopping;

    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private LogStoreException? _failure;

    private WalLogStore(IFileSystem files, LogStoreSettings settings, RaftEngineOptions options, TimeProvider time)
    {
        _options = options;
        var opener = new WalOpener(files, settings.Directory, options);
        (_log, _directoryLock) = opener.Open(settings.ServiceId, settings.SiloName);
        _cutTail = opener.CutTail;
        // Callers rely on what recovery found from now on, so a mark follows as after any write.
        _isMarked = opener.IsMarked;
        _room = new RoomWatch(files, settings.Directory, options.ReserveBytes);
        _room.Look();
        // What doesn't fit a segment's end leaves it unused, so sync batches are small beside segments.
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

    public IReadOnlyCollection<RaftGroupId> Groups => _log.Groups;

    public bool IsFull => _queue.IsFull || _room.IsShort;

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

    public LogStoreStatus GetStatus()
    {
        var figures = _log.Segments.GetFigures();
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
            Shortage = _room.Shortage,
        };
    }

    /// <summary>
    /// Writes what is queued and a closing mark, then releases the directory. A disk that hangs delays the caller no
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
            // The writer thread is inside a call that does not return. What it has not taken yet will never be written;
            // what it has is unknown.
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
}
