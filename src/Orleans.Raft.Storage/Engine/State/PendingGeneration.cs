using RocksDbSharp;

namespace Orleans.Raft.Storage.Engine;

/// <summary>What of one generation is visible and not yet in the database.</summary>
internal sealed class PendingGeneration
{
    private readonly Lock _gate = new();

    // Changes since the last were taken, and those that are being written. The latter don't change any more.
    private PendingRows? _recent;
    private PendingRows? _taken;

    // What was written last. The database has it, too; what changes often is read from here.
    private PendingRows? _written;

    // Emptied, for the changes that come next.
    private PendingRows? _spare;

    // The copy that views share until the next change: while a replica waits for room, each of its reads opens one.
    private PendingRows? _captured;
    private bool _isRemoved;

    /// <summary>Adds a batch; the bytes that it takes, or -1 if the generation has been removed meanwhile.</summary>
    public long Add(StateBatch batch)
    {
        lock (_gate)
        {
            if (_isRemoved)
            {
                return -1;
            }

            if (_recent is null)
            {
                (_recent, _spare) = (_spare ?? new PendingRows(), null);
            }

            _captured = null;
            return _recent.Add(batch);
        }
    }

    /// <summary>Drops and hides all rows, those in the database included; likewise.</summary>
    public long Delete()
    {
        lock (_gate)
        {
            if (_isRemoved)
            {
                return -1;
            }

            // The bytes of what is replaced stay counted with what replaces it.
            _recent = new PendingRows { HidesStored = true, Bytes = _recent?.Bytes ?? 0 };
            _captured = null;
            return 0;
        }
    }

    /// <summary>As <see cref="PendingRows.TryGet"/>; false if the database has the answer.</summary>
    public bool TryGet(ReadOnlySpan<byte> key, bool mayShare, out byte[]? value)
    {
        value = null;
        lock (_gate)
        {
            return _recent?.TryGet(key, mayShare, out value) is true
                || _taken?.TryGet(key, mayShare, out value) is true
                || _written?.TryGet(key, mayShare, out value) is true;
        }
    }

    /// <summary>The applied record; null if the database has the answer.</summary>
    public AppliedState? FindApplied()
    {
        lock (_gate)
        {
            return _recent?.VisibleApplied ?? _taken?.VisibleApplied;
        }
    }

    /// <summary>Whether the changes leave anything of the generation; null where the database has the answer.</summary>
    public bool? Remains
    {
        get
        {
            lock (_gate)
            {
                return (_recent ?? _taken) is { } changes ? changes is not { HidesStored: true, IsEmpty: true } : null;
            }
        }
    }

    /// <summary>
    /// Takes the changes to write them. Null if there are none: then the generation takes nothing more here.
    /// </summary>
    public PendingRows? TryTake()
    {
        lock (_gate)
        {
            (_taken, _recent) = (_recent, null);
            _isRemoved = _taken is null;
            return _taken;
        }
    }

    /// <summary>What was taken is in the database.</summary>
    public void OnWritten()
    {
        lock (_gate)
        {
            _spare = _written?.TryClear() is true ? _written : null;
            (_written, _taken, _captured) = (_taken, null, null);
        }
    }

    /// <summary>
    /// The changes as they are now, and the database at the same moment: together they are the generation.
    /// </summary>
    public PendingRows Capture(RocksDb database, out Snapshot snapshot)
    {
        lock (_gate)
        {
            // Rows that are written meanwhile are in the snapshot or not; what is captured covers them.
            snapshot = database.CreateSnapshot();
            return _captured ??= PendingRows.Merge(_taken, _recent);
        }
    }
}
