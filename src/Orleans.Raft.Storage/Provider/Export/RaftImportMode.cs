namespace Orleans.Raft;

/// <summary>What an import does where the provider already knows a state.</summary>
public enum RaftImportMode
{
    /// <summary>
    /// Writes states that are not there, and those that were cleared. States that exist are kept. An import that was cut
    /// off is run again and goes on.
    /// </summary>
    RestoreCleared,

    /// <summary>
    /// Writes only states that were never there; what was cleared stays cleared. It can't know of states that were
    /// cleared with <see cref="Configuration.RaftGrainStorageOptions.DeleteStateOnClear"/>.
    /// </summary>
    KeepCleared,

    /// <summary>
    /// Writes all states, also over those that exist. A grain that is active meanwhile gets an error at its next write,
    /// an <see cref="Orleans.Storage.InconsistentStateException"/>.
    /// </summary>
    Replace,
}
