namespace Orleans.Raft.Storage.Engine;

/// <summary>Tells how well the store's cache serves its lookups, and whether the data has outgrown it.</summary>
/// <param name="cacheBytes">The size of the cache.</param>
internal sealed class CacheMonitor(long cacheBytes)
{
    private const long WindowMilliseconds = 5_000;
    private const int MostHeads = 16 << 20;

    private long _lookups;
    private long _misses;
    private long _dueAt;
    private RowPrefixCache? _table;
    private volatile RowPrefixCache? _prefixes;
    private volatile float _hits = float.NaN;

    /// <inheritdoc cref="IBackgroundRowReads.Prefixes"/>
    public RowPrefixCache? Prefixes => _prefixes;

    /// <inheritdoc cref="IBackgroundRowReads.CacheHits"/>
    public double? Hits
    {
        get
        {
            var hits = _hits;
            return float.IsNaN(hits) ? null : hits;
        }
    }

    /// <summary>Counts a lookup in the database.</summary>
    public void OnLookup(bool hasReadFile)
    {
        Interlocked.Increment(ref _lookups);
        if (hasReadFile)
        {
            Interlocked.Increment(ref _misses);
        }
    }

    /// <summary>Renews the figures if they are due. One thread at a time calls it.</summary>
    /// <param name="liveBytes">Estimates the size of the current rows in the files.</param>
    public void Measure(Func<long> liveBytes)
    {
        if (Environment.TickCount64 < _dueAt)
        {
            return;
        }

        _dueAt = Environment.TickCount64 + WindowMilliseconds;

        // The estimate changes with each compaction, and each change of the result leaves a cache with the wrong rows.
        _prefixes = liveBytes() > (_prefixes is null ? cacheBytes : cacheBytes / 2) ? _table ??= CreateTable() : null;
        var misses = Interlocked.Exchange(ref _misses, 0);
        var lookups = Interlocked.Exchange(ref _lookups, 0);
        _hits = lookups == 0 ? float.NaN : Math.Max(0, 1 - ((float)misses / lookups));
    }

    // The cache is native memory, and may be far larger than the managed heap can be.
    private RowPrefixCache CreateTable()
    {
        try
        {
            var bytes = Math.Min(cacheBytes / 4, Platform.Current.MemoryBytes / 16);
            return new RowPrefixCache((int)Math.Min(bytes / RowPrefixCache.PlaceBytes, MostHeads));
        }
        catch (OutOfMemoryException)
        {
            // The table only saves reads, so a tiny one will do.
            return new RowPrefixCache(capacity: 256);
        }
    }
}
