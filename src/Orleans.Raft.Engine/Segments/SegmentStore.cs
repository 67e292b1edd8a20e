namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The segments of the log, oldest first, and the manifest that lists them. The writer appends to the active one and
/// moves on to the next; maintenance, usually on another thread, prepares the next one and removes those without live
/// entries.
/// </summary>
internal sealed partial class SegmentStore(SegmentFiles files, Guid storeId, long segmentBytes) : IDisposable
{
    // Held while files are made, listed or taken away: by maintenance, and by a writer that finds no segment ready.
    private readonly Lock _maintenance = new();

    // Guards the fields below. Never held during I/O.
    private readonly Lock _lock = new();
    private readonly List<Segment> _segments = [];
    private readonly List<Segment> _retired = [];
    private readonly Queue<(Segment Segment, List<IndexItem> Items)> _toIndex = new();
    private readonly Stack<List<IndexItem>> _itemLists = new();
    private Segment? _ready;
    private volatile bool _isRewriting;

    // Maintenance only: a segment that exists but is not in the manifest yet, and whether the manifest is out of date.
    private Segment? _unlisted;
    private bool _isManifestDue;

    // Written by the writer only: the entries' metadata in the active segment, for its index file.
    private List<IndexItem> _items = [];

    // Writer only: while the directory exceeds its budget, the limit on its size including the next segment; else 0.
    private long _largest;

    // Size of the state of all groups, with which each segment begins. Moved entries can't use this space.
    private long _carryBytes;

    private volatile bool _isShrinking;

    /// <summary>Raised by the writer when there is something for maintenance to do.</summary>
    public event Action? MaintenanceNeeded;

    /// <summary>
    /// Called when the writer needs a file and the disk is full. Returns true when it is time to retry, or false to
    /// give up. If null, the writer gives up at once.
    /// </summary>
    public Func<NoRoomException, bool>? WaitForRoom { get; set; }

    /// <summary>True while the writer waits for a file.</summary>
    public bool IsAwaited => files.IsAwaited;

    /// <summary>
    /// While true, the directory is made as small as is cheaply possible, even within its budget: no spare file is
    /// kept, and segments that are mostly dead are emptied.
    /// </summary>
    public bool IsShrinking
    {
        get => _isShrinking;
        set => _isShrinking = value;
    }

    /// <summary>Number of the newest segment in use. From any thread.</summary>
    public long LastId
    {
        get
        {
            lock (_lock)
            {
                return _segments.Count == 0 ? 0 : _segments[^1].Id;
            }
        }
    }

    /// <summary>The segment being written. Writer only.</summary>
    public Segment Active { get; private set; } = null!;

    /// <summary>Takes over what recovery found; the last of the used segments is written on.</summary>
    public void Adopt(WalRecovery recovery, Segment? ready)
    {
        _segments.AddRange(recovery.Used);
        _ready = ready;
        Active = _segments[^1];
        foreach (var segment in _segments)
        {
            if (segment == Active)
            {
                _items = recovery.Items.GetValueOrDefault(segment) ?? [];
            }
            else if (recovery.Items.TryGetValue(segment, out var found) && segment.FirstSequence != 0)
            {
                _toIndex.Enqueue((segment, found));
            }
        }
    }

    /// <summary>Makes the first segment of a new store.</summary>
    public void Begin()
    {
        Maintain();
        Take();
    }

    /// <summary>Writer: records an entry's metadata in the active segment.</summary>
    public void Record(in IndexItem item) => _items.Add(item);

    /// <summary>
    /// Writer: goes on to the next segment, which has room for the carried state and a batch of the given size.
    /// </summary>
    public void Advance(long batchBytes, long carryBytes)
    {
        Volatile.Write(ref _carryBytes, carryBytes);
        var bytes = SegmentHeader.Size + carryBytes + batchBytes;
        if (Active.FirstSequence == 0)
        {
            GiveBack();
        }

        if (!IsReady(bytes))
        {
            MaintainNow(bytes);
        }

        Take();
        MaintenanceNeeded?.Invoke();
    }

    /// <summary>Writer: runs maintenance now, after any round that the keeper thread has under way.</summary>
    /// <param name="bytes">As for <see cref="Maintain"/>.</param>
    public void MaintainNow(long bytes = 0)
    {
        files.IsAwaited = true;
        try
        {
            while (!TryMaintain(bytes)) { }
        }
        finally
        {
            files.IsAwaited = false;
        }
    }

    /// <summary>
    /// Writer: requests maintenance if the oldest segment holds nothing any more, or should be emptied.
    /// </summary>
    public void CheckForDead()
    {
        bool isNeeded;
        lock (_lock)
        {
            isNeeded = IsUnused_NeedsLock(0) || ShouldEmptyOldest_NeedsLock();
        }

        if (isNeeded)
        {
            MaintenanceNeeded?.Invoke();
        }
    }

    public SegmentStatistics GetFigures()
    {
        lock (_lock)
        {
            var retired = 0L;
            foreach (var segment in _retired)
            {
                // A retired segment takes space until its file is recycled.
                retired += segment.Id < _segments[0].Id ? segment.Size + segment.IndexBytes : 0;
            }

            return new SegmentStatistics(
                _segments.Count,
                Used_NeedsLock(pendingIndexes: false) + (_ready?.Size ?? 0) + retired + files.SpareBytes,
                Live_NeedsLock()
            );
        }
    }

    public void Dispose()
    {
        lock (_maintenance)
        {
            foreach (var segment in _segments.Concat(_retired))
            {
                segment.Dispose();
            }

            _ready?.Dispose();
            _unlisted?.Dispose();
        }
    }

    /// <summary>
    /// Index capacity for a segment full of 1 KiB records. Smaller records make the list grow once; lists are reused.
    /// </summary>
    private static int ExpectedItems(Segment segment) => (int)Math.Clamp(segment.Size / 1024, 4 << 10, 64 << 10);

    private bool TryMaintain(long bytes)
    {
        try
        {
            Maintain(bytes);
            return true;
        }
        catch (NoRoomException refusal) when (WaitForRoom?.Invoke(refusal) == true)
        {
            return false;
        }
    }

    private bool IsReady(long bytes)
    {
        lock (_lock)
        {
            return _ready is not null && _ready.Size >= bytes;
        }
    }

    /// <summary>
    /// Turns the empty active segment back into the ready one: the write that it was taken for was refused, and the
    /// next batch is too large for it. An empty segment in the middle of the log would keep older ones from being
    /// released.
    /// </summary>
    private void GiveBack()
    {
        lock (_maintenance)
        {
            lock (_lock)
            {
                // The ready segment's number is reused later.
                _ready?.Dispose();
                _ready = Active;
                _segments.Remove(Active);
                Active = null!;
            }
        }
    }

    private void Take()
    {
        lock (_lock)
        {
            if (Active is not null)
            {
                _toIndex.Enqueue((Active, _items));
                _items = _itemLists.TryPop(out var list) ? list : [];
            }

            Active = _ready!;
            _items.EnsureCapacity(ExpectedItems(Active));
            _segments.Add(Active);
            _ready = null;
        }
    }
}

/// <summary>Figures of a log's files.</summary>
/// <param name="SegmentCount">Segments in use.</param>
/// <param name="TotalBytes">Bytes of all files: segments, their indexes, ready and spare ones.</param>
/// <param name="LiveBytes">Bytes of records whose entries can be read.</param>
internal readonly record struct SegmentStatistics(int SegmentCount, long TotalBytes, long LiveBytes);
