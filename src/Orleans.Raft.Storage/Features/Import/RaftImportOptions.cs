namespace Orleans.Raft;

/// <summary>How an import of <see cref="IRaftStorageCatalog"/> runs.</summary>
public sealed class RaftImportOptions
{
    /// <summary>What happens to states that exist here or were cleared.</summary>
    /// <value><see cref="RaftImportMode.AddMissing"/> by default.</value>
    public RaftImportMode Mode { get; init; } = RaftImportMode.AddMissing;

    /// <summary>
    /// Whether the rows are only checked, and compared with the stored states. The counts say what an import would do.
    /// Rows are not compared with each other, and not with the values of unique indexes.
    /// </summary>
    /// <value>False by default.</value>
    public bool DryRun { get; init; }

    /// <summary>Whether the states of grains that were erased are treated like any others.</summary>
    /// <value>False by default, which leaves them out in every mode.</value>
    public bool IncludeErased { get; init; }

    /// <summary>
    /// Reported to after every few thousand rows. The first <see cref="RaftImportProgress.Read"/> rows are then done,
    /// so an import that is interrupted can be resumed after them.
    /// </summary>
    public IProgress<RaftImportProgress>? Progress { get; init; }

    /// <summary>
    /// Called for each row that is not written, one at a time and in their order. Without it, an import that has
    /// refused a row throws a <see cref="RaftException"/> after it has written the others.
    /// </summary>
    public Action<RaftSkippedState>? OnSkipped { get; init; }
}
