using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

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

/// <summary>
/// Reads from a group's view at a backup's barrier entry. All replicas have the same view under the same id, so a page
/// can come from any of them, and the loss of a replica costs nothing that was read before.
/// </summary>
internal sealed class BarrierView(IReplicaReads group, Guid barrierId, TimeProvider time)
{
    private const int MaxAttempts = 3;

    // How long the replica that gave the last page has for the next one, before any replica may answer.
    private static readonly TimeSpan HeadStart = TimeSpan.FromSeconds(3);

    private ReplicaId _last;

    public RaftGroupId Id => group.Id;

    /// <summary>The id of the view.</summary>
    public Guid BarrierId => barrierId;

    /// <summary>For an increment, the first round whose changes are wanted; null if all rows are.</summary>
    public uint? Since { get; init; }

    /// <summary>How many slots it has, which tells its share of the family's rows.</summary>
    public int Slots { get; init; } = 1;

    /// <summary>Whether the rows are left out, because a move has made them partial or outdated.</summary>
    public bool IsElsewhere { get; init; }

    /// <summary>Answers a query that names the view.</summary>
    /// <exception cref="RaftUnavailableException">No replica that has the view answers.</exception>
    public async Task<ReadOnlyMemory<byte>> ReadAsync(ReadOnlyMemory<byte> query, CancellationToken cancellationToken)
    {
        // BackupGroups has made sure that the views of all groups together have each slot once.
        var answer = await AskAsync(query, cancellationToken);
        SplitCodec.TryUnlabel(ref answer, out _);
        return answer;
    }

    private async Task<ReadOnlyMemory<byte>> AskAsync(ReadOnlyMemory<byte> query, CancellationToken cancellationToken)
    {
        if (!_last.IsNone)
        {
            // Otherwise every page would first go to a replica that lacks the view, such as one that has restarted.
            using var limit = new CancellationTokenSource(HeadStart, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
            try
            {
                return (await group.ReadOnAsync(query, _last, either.Token)).Answer;
            }
            catch (Exception exception) when (exception is RaftException or OperationCanceledException)
            {
                // Another replica continues at the same key.
            }
        }

        for (var attempt = 1; ; attempt++)
        {
            try
            {
                (_last, var answer) = await group.ReadOnAsync(query, ReplicaId.None, cancellationToken);
                return answer;
            }
            catch (RaftUnavailableException) when (attempt < MaxAttempts)
            {
                // The read has waited for its whole timeout. An election or an overload may be over by the next one.
            }
        }
    }
}
