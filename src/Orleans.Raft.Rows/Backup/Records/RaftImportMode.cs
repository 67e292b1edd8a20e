namespace Orleans.Raft;

/// <summary>What an import does where the provider already knows a state.</summary>
public enum RaftImportMode
{
    /// <summary>
    /// Writes states that are absent or were cleared, and keeps existing ones. An interrupted import can be run again.
    /// </summary>
    RestoreCleared,

    /// <summary>
    /// Writes only states that never existed; cleared states stay cleared. States cleared with
    /// <c>RaftGrainStorageOptions.DeleteStateOnClear</c> leave no record, so they are written
    /// again. Once a group has purged states of a grain type and state name, the absent ones are not written, and
    /// count as <see cref="RaftImportProgress.Untraced"/>.
    /// </summary>
    KeepCleared,

    /// <summary>
    /// Writes all states, also over those that exist. Of several rows for one state, the last one stays.
    /// </summary>
    Replace,

    /// <summary>
    /// Writes states that are absent, and keeps existing ones. A cleared state stays cleared for as long as the
    /// provider has its record, which is until
    /// <c>RaftGrainStorageOptions.ClearedStateRetention</c> has passed. The default of imports.
    /// </summary>
    AddMissing,
}
