namespace Orleans.Raft;

/// <summary>A state store whose reads may wait for a disk, and which has threads for such reads.</summary>
internal interface IColdRows
{
    /// <summary>True while a notable part of the recent reads has waited for the disk.</summary>
    bool IsSlow { get; }

    /// <summary>True if the row, or the fact that there is none, is known to be readable without the disk.</summary>
    bool IsCached(long generation, ReadOnlySpan<byte> key);

    /// <summary>Runs a read, which must not throw, on one of the store's threads. False if too many wait.</summary>
    /// <param name="read">The read.</param>
    /// <param name="isUrgent">It goes before all that are not: a committed entry waits for it.</param>
    bool TryReadAside(Action read, bool isUrgent);
}
