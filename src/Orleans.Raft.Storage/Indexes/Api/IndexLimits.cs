namespace Orleans.Raft.Storage.Provider;

/// <summary>The limits of indexes. They keep the terms of one write within the parts of one command.</summary>
internal static class IndexLimits
{
    /// <summary>Indexes on one state, each version and the expiry included.</summary>
    public const int MaxIndexes = 8;

    /// <summary>Entries of one state, in all its indexes together.</summary>
    public const int MaxEntries = 64;

    public const int MaxColumns = 8;
    public const int MaxTermBytes = 512;
    public const int MaxGrainKeyBytes = 512;
    public const int MaxNameLength = 100;
    public const int MaxPageSize = 1000;

    public static readonly TimeSpan MaxLifetime = TimeSpan.FromDays(36_525);
}
