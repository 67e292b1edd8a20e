namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The result of inspecting a data directory; the number is the exit code of <c>orleans-raft inspect</c>.
/// </summary>
internal enum EngineCondition
{
    /// <summary>Everything is as it was written.</summary>
    Clean = 0,

    /// <summary>
    /// The last batch was being written when the process or the machine stopped. It was never acknowledged; the next
    /// opening cuts it.
    /// </summary>
    TornTail = 1,

    /// <summary>
    /// The data differs from what was written. The silo refuses to open the directory, or faults the replica that reads
    /// the data.
    /// </summary>
    Corrupt = 2,

    /// <summary>
    /// The condition is unknown: the directory is missing, in use or from a newer version, or the disk reports errors.
    /// </summary>
    Unreadable = 3,
}
