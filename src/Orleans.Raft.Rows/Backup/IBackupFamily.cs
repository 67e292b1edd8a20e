using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The group to which a record of a backup belongs; null if a <see cref="GroupRestore"/> leaves it out.</summary>
internal delegate RaftGroupId? GroupOfRecord(RaftStateRecord record);

/// <summary>
/// A family of groups that is part of every backup. A family joins by registering this service; its state machine only
/// has to record its changes, and answer queries from the view whose id is <see cref="BarrierView.BarrierId"/>. The moment,
/// the manifest, checksums, sinks and the schedule are the same for all families.
/// </summary>
internal interface IBackupFamily
{
    /// <summary>The family's name.</summary>
    string Name { get; }

    /// <summary>What its records are, in the plural. Stored in manifests, so it must never change.</summary>
    string Kind { get; }

    /// <summary>The feature level from which its records have a form that a cluster below it misreads; 0 if none.</summary>
    int FeatureLevel => 0;

    /// <summary>The call with which this silo leaves the records to another storage unless a move says otherwise.</summary>
    string? MoveCall => null;

    /// <summary>False if this silo serves the records from Raft whatever the state of a former move says.</summary>
    bool FollowsMoves => true;

    /// <summary>Writes the groups' records in a form that does not depend on the number of groups.</summary>
    /// <param name="destination">The family's file.</param>
    /// <param name="groups">All its groups, in order. With <see cref="BarrierView.Since"/>, only their changes are
    /// written.</param>
    /// <param name="onProgress">Gets how many of the first groups are finished, and the estimated share of the
    /// work that is done, or 0.</param>
    /// <param name="cancellationToken">Ends the backup.</param>
    Task<(long Records, int Largest)> WriteAsync(
        Stream destination,
        IReadOnlyList<BarrierView> groups,
        Action<int, double> onProgress,
        CancellationToken cancellationToken
    );

    /// <summary>Whether the family has no records.</summary>
    Task<bool> IsEmptyAsync(CancellationToken cancellationToken);

    /// <summary>Why this cluster can't take a part, with the remedy; null if it can.</summary>
    string? WhyUnfit(RaftBackupPart part);

    /// <summary>Reads all records of a part, without writing anything.</summary>
    /// <exception cref="RaftException">They do not fit this cluster.</exception>
    Task CheckAsync(IAsyncEnumerable<RaftStateRecord> records, CancellationToken cancellationToken) =>
        records.LongCountAsync(cancellationToken).AsTask();

    /// <summary>Judges the newest metadata of a part, without writing anything.</summary>
    /// <param name="metadata">The content of its block.</param>
    /// <param name="records">Reads the records that the restore would write.</param>
    /// <param name="cancellationToken">Ends the restore.</param>
    /// <returns>What stores the metadata, before the first record is written; null if nothing is to be stored.</returns>
    /// <exception cref="RaftException">The records do not fit this release.</exception>
    Task<Func<Task>?> CheckMetadataAsync(
        ReadOnlyMemory<byte> metadata,
        Func<IAsyncEnumerable<RaftStateRecord>> records,
        CancellationToken cancellationToken
    ) => Task.FromResult<Func<Task>?>(null);

    /// <summary>Tells the group of each record; null if single groups can't be restored while the others are in use.</summary>
    Task<GroupOfRecord?> FindGroupsAsync(CancellationToken cancellationToken) => Task.FromResult<GroupOfRecord?>(null);

    /// <summary>Called before a <see cref="GroupRestore"/> writes to the family.</summary>
    Task BeforeGroupRestoreAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>The order in which to restore a part; null if that of the backup is as good.</summary>
    Task<RestoreOrder?> FindOrderAsync(RaftBackupPart part, CancellationToken cancellationToken) =>
        Task.FromResult<RestoreOrder?>(null);

    /// <summary>
    /// Writes the records that the family lacks, so it can be repeated. It overwrites only a record that differs from the
    /// backup's, and only the version that it found before the approval, so a late write of an earlier run does no harm.
    /// </summary>
    /// <param name="records">The part's records.</param>
    /// <param name="onProgress">Gets how many of the first records are written, and may throw.</param>
    /// <param name="approve">Gets the description of a record before it is overwritten, or null before one is
    /// written that may have been cleared. It may throw.</param>
    /// <param name="cancellationToken">Ends the restore.</param>
    Task RestoreAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        Func<long, Task> onProgress,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    );

    /// <summary>Called on each silo when grains are admitted again after a restore.</summary>
    void OnRestored();
}
