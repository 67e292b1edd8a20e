namespace Orleans.Raft.Storage.Indexes;

/// <summary>The limits of indexes. They keep the index keys of one write within the parts of one command.</summary>
internal static class IndexLimits
{
    /// <summary>Indexes on one state, the expiry included. The versions of an index count as one.</summary>
    public const int MaxIndexes = 16;

    /// <summary>
    /// Entries of one state, in all its indexes together. Of an index's versions, the largest counts.
    /// </summary>
    public const int MaxEntries = 64;

    public const int MaxColumns = 8;

    /// <summary>
    /// An index key up to this length has its values in full. A longer one needs the feature level of long values.
    /// </summary>
    public const int PlainIndexKeyBytes = 512;

    /// <summary>
    /// No index key is longer, so the <see cref="MaxEntries"/> index keys of an index fit one <c>IndexKeyList</c>.
    /// </summary>
    public const int MaxIndexKeyBytes = 1000;

    /// <summary>The combinations of values that a query can ask for. Each is a seek in every group.</summary>
    public const int MaxRanges = 256;

    /// <summary>The values by which one aggregate can be grouped. The calling silo keeps a total for each.</summary>
    public const int MaxTotals = 10_000;

    public const int MaxNameLength = 100;
    public const int MaxPageSize = 1000;

    /// <summary>The entries that one page examines, however few of them pass its filter.</summary>
    public const int MaxExamined = 2000;

    public static readonly TimeSpan MaxLifetime = TimeSpan.FromDays(36_525);
}
