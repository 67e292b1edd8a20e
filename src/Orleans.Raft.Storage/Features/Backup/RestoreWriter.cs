using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Writes the records of one <see cref="RestoreRun"/>, from where an earlier run has stopped.</summary>
/// <remarks>
/// A chain gives its records in the same order each time. So one number in the restore's status, the checkpoint, says
/// which of them are written (docs/safety/backups.md#resumed-restores). A later run reads past those.
/// </remarks>
/// <param name="silo">This silo.</param>
/// <param name="run">Identifies the run in the status.</param>
/// <param name="backup">The whole chain, with the parts that are restored.</param>
/// <param name="progress">Counts records.</param>
internal sealed class RestoreWriter(
    BackupContext silo,
    Guid run,
    RaftBackup backup,
    IProgress<RaftBackupProgress>? progress
)
{
    private static readonly TimeSpan CheckpointInterval = TimeSpan.FromSeconds(5);

    private readonly RemainingTimeEstimator _left = new(silo.Time);
    private readonly long _total = backup.Parts.Sum(static part => part.Records);
    private readonly List<RaftBackupPart> _finished = [];
    private Deadline? _nextCheckpoint;

    /// <summary>Returns the backup with the numbers of the records that the cluster has got.</summary>
    /// <param name="read">Gives the final records of a part.</param>
    /// <param name="cancellationToken">Interrupts the restore.</param>
    public async Task<RaftBackup> WriteAsync(
        Func<RaftBackupPart, IAsyncEnumerable<RaftStateRecord>> read,
        CancellationToken cancellationToken
    )
    {
        var recorded = OwnIn(await silo.MetadataStore.ReadAsync(cancellationToken)).Checkpoint;
        var history = ReadHistory();
        var start = new RestoreCheckpoint(recorded?.History == history ? recorded.Records : 0, history);
        if (start.Records > 0)
        {
            BackupEvents.LogContinued(silo.Logger, backup.Name, start.Records);
        }

        try
        {
            foreach (var part in backup.Parts)
            {
                _finished.Add(part with { Records = await WriteAsync(part, read(part), start, cancellationToken) });
            }
        }
        catch (InvalidDataException)
        {
            // A file has changed since its verification, so the records that were counted may be others.
            await RecordAsync(checkpoint: null, cancellationToken);
            throw;
        }

        await silo.MetadataStore.ReadAsync(cancellationToken);
        return ReadHistory() == history
            ? backup with
            {
                Parts = _finished,
            }
            : throw new RaftException(
                "A group was recovered during the restore, and may have lost records. Run the restore again."
            );
    }

    private async Task<long> WriteAsync(
        RaftBackupPart part,
        IAsyncEnumerable<RaftStateRecord> records,
        RestoreCheckpoint start,
        CancellationToken cancellationToken
    )
    {
        // The manifests also count the records that later links replace.
        var listed = backup.Parts.Take(_finished.Count).Sum(static one => one.Records);
        var before = _finished.Sum(static one => one.Records);
        var skipped = 0L;
        var written = 0L;
        var family = silo.Families.First(one => one.Name == part.Name);
        await family.RestoreAsync(records.SkipWhile(_ => TrySkip()), OnWrittenAsync, ApproveAsync, cancellationToken);
        return skipped + written;

        bool TrySkip()
        {
            if (before + skipped >= start.Records)
            {
                return false;
            }

            if (skipped++ % 1024 == 0)
            {
                progress?.Report(new(listed + skipped, _total, "Passing the records that are restored already."));
            }

            return true;
        }

        async Task OnWrittenAsync(long count)
        {
            written = count;
            OwnIn(silo.MetadataStore.Known);
            if (_nextCheckpoint is not { HasPassed: false })
            {
                await TryRecordAsync(start with { Records = before + skipped + written }, cancellationToken);
                _nextCheckpoint = Deadline.After(CheckpointInterval, silo.Time);
            }

            var done = listed + skipped + written;
            var message = $"Restoring the {part.Kind} of '{part.Name}'.";
            progress?.Report(new(done, _total, message) { TimeLeft = _left.After(done, _total) });
        }

        // What the group has shown is from before this read, so it is nothing that a grain did after the restore.
        async Task ApproveAsync(string? replaced)
        {
            OwnIn(await silo.MetadataStore.ReadAsync(cancellationToken));
            if (replaced is not null)
            {
                BackupEvents.LogReplaced(silo.Logger, replaced);
            }
        }
    }

    private async Task TryRecordAsync(RestoreCheckpoint checkpoint, CancellationToken cancellationToken)
    {
        try
        {
            await RecordAsync(checkpoint, cancellationToken);
        }
        catch (Exception exception)
            when (exception is RaftUnavailableException or RaftBusyException or OutcomeUnknownException)
        {
            BackupEvents.LogNotScheduled(silo.Logger, exception);
        }
    }

    private async Task RecordAsync(RestoreCheckpoint? checkpoint, CancellationToken cancellationToken) =>
        await silo.MetadataStore.ChangeAsync(
            metadata => metadata with { Restore = OwnIn(metadata) with { Checkpoint = checkpoint } },
            cancellationToken
        );

    private RestoreStatus OwnIn(BackupMetadata metadata) =>
        metadata.Restore is { } own && own.Run == run ? own : throw RestoreRun.Superseded();

    private string ReadHistory()
    {
        var catalog = silo.Catalog
            ?? throw new RaftUnavailableException(
                $"The silo {silo.Name} is rejoining its cluster. Run the restore again."
            );
        var history = ChainHistory.Of(catalog, backup.Parts.Select(static part => part.Name), isEncrypted: false);
        return FormattableString.Invariant($"{history.Cluster} {history.RecoveredAt} {history.Families}");
    }
}
