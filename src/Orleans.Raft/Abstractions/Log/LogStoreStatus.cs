namespace Orleans.Raft;

/// <summary>Figures and faults of a log store.</summary>
internal sealed record LogStoreStatus
{
    /// <summary>Why the store has stopped for good, or null.</summary>
    public LogStoreException? Failure { get; init; }

    /// <summary>
    /// Age of the oldest write that is not yet durable; zero when none waits. A disk that hangs shows here.
    /// </summary>
    public TimeSpan OldestPendingAge { get; init; }

    /// <summary>Bytes that wait to be written.</summary>
    public long QueuedBytes { get; init; }

    /// <summary>
    /// Why the store should get no more writes, although it works: its volume has too little room left. Null while
    /// there is enough.
    /// </summary>
    public string? Shortage { get; init; }

    /// <summary>True while the <see cref="Shortage"/> is one of file descriptors, and not of space.</summary>
    internal bool LacksFiles { get; init; }

    /// <summary>Bytes that may still be written to the volume before a shortage; null where that is unknown.</summary>
    internal long? RoomBytes { get; init; }

    /// <summary>Sequence of the last durable sync batch.</summary>
    public long LastSequence { get; init; }

    /// <summary>What was cut off the log's end at the opening (a write that the crash interrupted), or null.</summary>
    public string? CutTail { get; init; }

    /// <summary>Segments in use, the one being written included.</summary>
    public int SegmentCount { get; init; }

    /// <summary>Size of all segments, spares included.</summary>
    public long TotalBytes { get; init; }

    /// <summary>Bytes of entries that can still be read.</summary>
    public long LiveBytes { get; init; }

    /// <summary>
    /// Groups with unreadable entries. These entries occupy disk space until the silo compacts the groups' logs past
    /// them.
    /// </summary>
    public IReadOnlyCollection<RaftGroupId> DamagedGroups { get; init; } = [];
}
