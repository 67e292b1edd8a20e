namespace Orleans.Raft;

/// <summary>A state store whose reads may wait for a disk, and which has threads for such reads.</summary>
internal interface IBackgroundRowReads
{
    /// <summary>True while a notable part of the recent reads has waited for the disk.</summary>
    bool IsSlow { get; }

    /// <summary>Where leaders keep the heads of the rows that they write; null while the cache holds all rows.</summary>
    RowPrefixCache? Prefixes => null;

    /// <summary>The share of the recent lookups that needed no file, from 0 to 1; null if there were none.</summary>
    double? CacheHits => null;

    /// <summary>How many rows one thread should read at once. They are read one after another.</summary>
    int RowsPerRead { get; }

    /// <summary>Reads a row, or the fact that there is none, if that needs no disk. The row must not be changed.</summary>
    bool TryGetCached(long generation, ReadOnlySpan<byte> key, out byte[]? row);

    /// <summary>Runs a read, which must not throw, on one of the store's threads. False if too many wait.</summary>
    /// <param name="read">The read.</param>
    /// <param name="isUrgent">It goes before all that are not: a committed entry waits for it.</param>
    bool TryReadAside(Action read, bool isUrgent);
}
