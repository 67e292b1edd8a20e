namespace Orleans.Raft;

/// <summary>A factory of stores that keeps the log and the state in one directory.</summary>
internal interface IDataDirectories
{
    /// <summary>The directory of a silo. It need not exist.</summary>
    IDataDirectory At(LogStoreSettings settings);
}

/// <summary>
/// The files of a silo's stores, for finding damage and keeping evidence of it. Descriptions of damage name the file.
/// </summary>
internal interface IDataDirectory
{
    /// <summary>The id of the store that the directory holds; null if that can't be read.</summary>
    Guid? ReadStoreId();

    /// <summary>Whether a store failed to open because its files are damaged or missing.</summary>
    bool IsDamage(Exception failure);

    /// <summary>Describes a file of the open stores that is gone; null if none is. Reads one small file.</summary>
    string? FindMissing();

    /// <summary>Reads the files of the open stores and checks their checksums. Returns the damage, or null.</summary>
    /// <param name="log">The open log.</param>
    /// <param name="pace">Is told of the bytes that were read, and delays the next read. Throws to end the
    /// scrub.</param>
    Task<string?> ScrubAsync(ILogStore log, Func<long, Task> pace);

    /// <summary>Empties the directory of the closed stores, and keeps a bounded part. Returns where that is.</summary>
    string SetAside(string damage);

    /// <summary>
    /// True from the beginning of <see cref="SetAside"/> until <see cref="EndRenewal"/>, also after a restart: the
    /// directory may look new, but its cluster exists.
    /// </summary>
    bool IsRenewing();

    /// <summary>Call it once the stores have a durable record of their cluster.</summary>
    void EndRenewal();

    /// <summary>Saves a report, and deletes the oldest ones if there are too many. Returns its path.</summary>
    string SaveEvidence(string subject, string report);
}

/// <summary>A data directory whose files can be replaced, so that they lose what was deleted.</summary>
internal interface IRewritableDirectory
{
    /// <summary>For how long its files may keep what was deleted.</summary>
    TimeSpan DeletedDataRetention { get; }

    /// <summary>When the last complete rewrite began; null if there was none.</summary>
    DateTimeOffset? ReadRewriteTime();

    /// <summary>Copies what the open stores still need to new files, and deletes all older ones.</summary>
    /// <exception cref="IOException">There is no room, or a reader still needs the old files.</exception>
    Task RewriteAsync(ILogStore log, IStateStore state, DateTimeOffset began, CancellationToken cancellationToken);

    /// <summary>Deletes the files that <see cref="IDataDirectory.SetAside"/> has kept for at least some time.</summary>
    void DeleteSetAsideStores(TimeSpan age);
}

/// <summary>A state store that remembers damage that a read, a write or a compaction has met.</summary>
internal interface IDamageReporter
{
    /// <summary>The first damage; null if there was none.</summary>
    string? Damage { get; }

    /// <summary>Describes a file of rows that the store uses and that is gone; null if there is none.</summary>
    string? FindMissing();
}
