namespace Orleans.Raft;

/// <summary>
/// A group's log that knows what its entries take: of the disk, or of the memory if they are kept there.
/// </summary>
internal interface ISizedLog
{
    /// <summary>Bytes of all entries.</summary>
    long Bytes { get; }

    /// <summary>
    /// First index from which on the entries take at most so many bytes; one beyond the last where the last one already
    /// takes more.
    /// </summary>
    long FindTail(long bytes);
}

/// <summary>A group's log that keeps its latest entries in memory as well as on disk.</summary>
internal interface ICachedLog
{
    /// <summary>Drops the payloads up to an index; they are read from the disk from now on. From any thread.</summary>
    void Forget(long index);
}
