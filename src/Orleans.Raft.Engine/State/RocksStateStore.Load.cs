namespace Orleans.Raft.Storage.Engine;

/// <content>What the store tells replicas about its load: how far compaction lags, and which reads are slow.</content>
internal sealed partial class RocksStateStore : IStateStoreBacklog, IBackgroundRowReads
{
    private const long DebtMilliseconds = 200;
    private const int QuickRowsPerRead = 8;

    /// <inheritdoc/>
    public double Debt
    {
        get
        {
            // Measured on the pool, because RocksDB's properties wait for the database's lock.
            var due = Volatile.Read(ref _debtDueAt);
            if (
                Environment.TickCount64 >= due
                && Interlocked.CompareExchange(ref _debtDueAt, long.MaxValue, due) == due
            )
            {
                ThreadPool.UnsafeQueueUserWorkItem(static store => store.MeasureDebt(), this, preferLocal: false);
            }

            return _debt;
        }
    }

    /// <inheritdoc/>
    public bool IsSlow => _slowReads.IsSlow;

    /// <inheritdoc/>
    public RowPrefixCache? Prefixes => _cache.Prefixes;

    /// <inheritdoc/>
    public double? CacheHits => _cache.Hits;

    /// <inheritdoc/>
    public bool TryReadAside(Action read, bool isUrgent) => _readers.TryRun(read, isUrgent);

    /// <inheritdoc/>
    /// <remarks>A batch saves changes of threads. But where the disk is slow, reads must overlap instead.</remarks>
    public int RowsPerRead => _slowReads.IsMostlySlow ? 1 : QuickRowsPerRead;

    /// <inheritdoc/>
    public bool TryGetCached(long generation, ReadOnlySpan<byte> key, out byte[]? row)
    {
        if (_overlay.Find(generation) is { } pending && pending.TryGet(key, mayShare: true, out row))
        {
            _slowReads.Add(TimeSpan.Zero);
            return true;
        }

        // The attempt costs almost as much as a read from the cache, which is wasted where most rows are not there.
        row = null;
        if (_slowReads.IsMostlySlow)
        {
            return false;
        }

        Span<byte> whole =
            key.Length <= ShortKey
                ? stackalloc byte[StateKeys.PrefixSize + key.Length]
                : new byte[StateKeys.PrefixSize + key.Length];
        StateKeys.WriteRow(whole, generation, key);
        using var use = _gate.Enter();
        if (!_database.TryGet(whole, _cached, out row))
        {
            return false;
        }

        _slowReads.Add(TimeSpan.Zero);
        _cache.OnLookup(hasReadFile: false);
        _reclaimer.OnRead();
        return true;
    }

    private void MeasureDebt()
    {
        // A closed store is not measured again.
        if (_gate.TryEnter() is not { } use)
        {
            return;
        }

        using (use)
        {
            _debt = (float)
                _handles.DebtOf(
                    ReadNumber("rocksdb.num-files-at-level0"),
                    ReadNumber("rocksdb.estimate-pending-compaction-bytes")
                );
            _cache.Measure(() => ReadNumber("rocksdb.estimate-live-data-size"));
        }

        Volatile.Write(ref _debtDueAt, Environment.TickCount64 + DebtMilliseconds);
    }
}
