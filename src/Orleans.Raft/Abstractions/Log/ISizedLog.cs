namespace Orleans.Raft;

/// <summary>A group's log that knows the size of its entries, on disk or in memory.</summary>
internal interface ISizedLog
{
    /// <summary>Bytes of all entries.</summary>
    long Bytes { get; }

    /// <summary>
    /// The first index of the longest tail that takes at most <paramref name="bytes"/>; the last index plus one if the
    /// last entry alone is larger.
    /// </summary>
    long FindTail(long bytes);
}

/// <summary>A group's log that keeps its latest entries in memory as well as on disk.</summary>
internal interface ICachedLog
{
    /// <summary>Drops the payloads up to an index; they are read from the disk from now on. From any thread.</summary>
    void Forget(long index);
}
