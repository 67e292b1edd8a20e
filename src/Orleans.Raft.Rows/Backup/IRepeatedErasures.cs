namespace Orleans.Raft.Storage.Backup;

/// <summary>Finds the erasures that a restore must repeat. A service of each silo with grain storage.</summary>
internal interface IErasureFinder
{
    /// <summary>The erasures that came after a backup.</summary>
    /// <param name="backup">The backup.</param>
    /// <param name="source">Where it is.</param>
    /// <param name="groups">The groups that are restored in a cluster that is in use; null for an empty cluster.</param>
    /// <param name="read">Gives the records of a part.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    /// <exception cref="InvalidDataException">The list of erasures is damaged.</exception>
    Task<IRepeatedErasures> FindAsync(
        RaftBackup backup,
        IRaftBackupSink source,
        RaftGroupId[]? groups,
        Func<RaftBackupPart, IAsyncEnumerable<RaftStateRecord>> read,
        CancellationToken cancellationToken
    );

    /// <summary>Tells which grains were erased since a time. It logs how many erasures those are, and any doubt.</summary>
    /// <param name="family">The family that is restored from a file of its own.</param>
    /// <param name="since">The file's time.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    /// <exception cref="InvalidDataException">The list of erasures is damaged.</exception>
    Task<Func<GrainId, bool>> FindErasedAsync(string family, DateTimeOffset since, CancellationToken cancellationToken);
}

/// <summary>The erasures that one restore repeats. It calls the three methods in their order.</summary>
internal interface IRepeatedErasures
{
    /// <summary>Differs between sets of erasures; null if there are none.</summary>
    string? Fingerprint { get; }

    /// <summary>What is written in place of a record; null for nothing.</summary>
    RaftStateRecord? Filter(RaftBackupPart part, RaftStateRecord record);

    /// <summary>Erases what could not be filtered, while the restored groups do not serve yet.</summary>
    Task BeforeOpeningAsync(CancellationToken cancellationToken);

    /// <summary>Does what needs grains, and adds the outcome to the restore's result.</summary>
    Task<RaftBackup> AfterOpeningAsync(RaftBackup restored, CancellationToken cancellationToken);
}
