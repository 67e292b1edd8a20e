namespace Orleans.Raft.Storage.Engine;

/// <summary>One generation's changes that are visible but not yet in the database.</summary>
internal sealed class PendingGeneration
{
    private readonly Lock _gate = new();

    // _recent collects new changes; _taken has those being written, and no longer changes.
    private PendingRows? _recent;
    private PendingRows? _taken;

    // The changes written last. The database has them too; they serve as a read cache for rows that change often.
    private PendingRows? _written;

    // An emptied instance, reused as the next _recent.
    private PendingRows? _spare;
    private bool _isRemoved;

    /// <summary>
    /// Adds a batch. Returns its size in bytes, or -1 if the overlay has dropped this object meanwhile.
    /// </summary>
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
                _recent = _spare ?? new PendingRows();
                _spare = null;
            }

            return _recent.Add(batch);
        }
    }

    /// <summary>Drops all pending rows and hides those in the database. Returns 0, or -1 as for Add.</summary>
    public long Delete()
    {
        lock (_gate)
        {
            if (_isRemoved)
            {
                return -1;
            }

            // The replacement inherits the byte count, which the overlay subtracts once it is written.
            _recent = new PendingRows { HidesStored = true, Bytes = _recent?.Bytes ?? 0 };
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

    /// <summary>
    /// False if the pending changes delete the generation, true for other changes, null if there are none.
    /// </summary>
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
    /// Takes the changes for writing. Null if there are none; this object then accepts no more changes.
    /// </summary>
    public PendingRows? TryTake()
    {
        lock (_gate)
        {
            _taken = _recent;
            _recent = null;
            _isRemoved = _taken is null;
            return _taken;
        }
    }

    /// <summary>Called when the taken changes are in the database.</summary>
    public void OnWritten()
    {
        lock (_gate)
        {
            // The rows of a restore are many, and are not read again.
            (var unused, _written) = _taken is { IsBulk: true } ? (_taken, null) : (_written, _taken);
            _spare = unused?.TryClear() is true ? unused : null;
            _taken = null;
        }
    }

    /// <summary>
    /// The changes as they are now, and the database at the same moment: together they are the generation.
    /// </summary>
    public PendingView Capture(RocksDb database, out RocksSnapshot snapshot)
    {
        lock (_gate)
        {
            // The snapshot may or may not include the rows being written; the captured changes override them either
            // way.
            snapshot = database.CreateSnapshot();
            return new PendingView(_gate, _taken, _recent);
        }
    }

    /// <summary>The same for several generations, with one snapshot. A generation without changes gets null.</summary>
    public static PendingView?[] Capture(
        long[] generations,
        Func<long, PendingGeneration?> find,
        RocksDb database,
        out RocksSnapshot snapshot
    )
    {
        var all = Array.ConvertAll(generations, generation => find(generation));

        // Nothing else holds two of these locks, and all callers take them in the same order.
        var ordered = (PendingGeneration?[])all.Clone();
        Array.Sort((long[])generations.Clone(), ordered);
        Array.ForEach(ordered, static one => one?._gate.Enter());
        try
        {
            snapshot = database.CreateSnapshot();
            return Array.ConvertAll(all, static one =>
                one is null ? null : new PendingView(one._gate, one._taken, one._recent)
            );
        }
        finally
        {
            Array.ForEach(ordered, static one => one?._gate.Exit());
        }
    }
}
