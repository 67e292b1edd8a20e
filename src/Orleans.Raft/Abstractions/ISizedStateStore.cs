namespace Orleans.Raft;

/// <summary>A state store that knows how much disk space it takes. Its calls may wait for the disk.</summary>
internal interface ISizedStateStore
{
    /// <summary>Bytes that a generation's rows take on disk, roughly.</summary>
    long MeasureRows(long generation);

    /// <summary>
    /// The volume's free bytes, and its size as the sum of those and the used bytes; null where that is unknown. Space
    /// that the system keeps from this process is in neither.
    /// </summary>
    (long Free, long Size)? MeasureVolume();
}
