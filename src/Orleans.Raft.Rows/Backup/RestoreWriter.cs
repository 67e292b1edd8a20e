using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Writes the records of one <see cref="RestoreRun"/>, from where an earlier run has stopped.</summary>
/// <remarks>
/// A chain gives its records in the same order each time. So one number in the restore's status, the checkpoint, says
/// which of them are written (docs/safety/backups.md#resumed-restores). A later run reads past those. Where the
/// records are written in <see cref="SortedWindows"/>, it counts the finished windows, and a second number counts
/// within the next.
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
        var start = recorded?.History == history ? recorded : new RestoreCheckpoint(0, history);
        if (start.Records + (start.Window?.Written ?? 0) is > 0 and var written)
        {
            BackupEvents.LogContinued(silo.Logger, backup.Name, written);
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
        var done = 0L;
        var family = silo.Families.First(one => one.Name == part.Name);
        var wanted = records.SkipWhile(_ => TrySkip());
        if (await family.FindOrderAsync(part, cancellationToken) is not { } order)
        {
            var written = await RestoreAsync(wanted, 0, count => new(before + done + count, start.History));
            return done + written;
        }

        await using var windows = new SortedWindows(wanted, order, silo.DataDirectory, cancellationToken);
        while (await windows.HasNextAsync())
        {
            var left = new RemainingTimeEstimator(silo.Time);
            var (window, sorted) = await windows.SortNextAsync(
                before + done == start.Records ? start.Window : null,
                count => ReportSorted(count, left)
            );
            await RestoreAsync(sorted, window.Written, count =>
                new(before + done, start.History) { Window = window with { Written = count } }
            );
            done += window.Records;
        }

        return done;

        bool TrySkip()
        {
            if (before + done >= start.Records)
            {
                return false;
            }

            if (done++ % 1024 == 0)
            {
                Report(0, "Passing the records that are restored already.", left: null);
            }

            return true;
        }

        async Task<long> RestoreAsync(
            IAsyncEnumerable<RaftStateRecord> some,
            long passed,
            Func<long, RestoreCheckpoint> checkpointAfter
        )
        {
            var written = passed;
            await family.RestoreAsync(some, OnWrittenAsync, ApproveAsync, cancellationToken);
            return written;

            async Task OnWrittenAsync(long count)
            {
                written = passed + count;
                if (_nextCheckpoint is not { HasPassed: false })
                {
                    await TryRecordAsync(checkpointAfter(written), cancellationToken);
                    _nextCheckpoint = Deadline.After(CheckpointInterval, silo.Time);
                }

                Report(written, $"Restoring the {part.Kind} of '{part.Name}'.", _left);
            }
        }

        // It has no total, because the same records are counted again when they are written.
        void ReportSorted(long count, RemainingTimeEstimator left)
        {
            OwnIn(silo.MetadataStore.Known);
            count += listed + done;
            progress?.Report(
                new(count, 0, $"Sorting the {part.Kind} of '{part.Name}'.") { TimeLeft = left.After(count, _total) }
            );
        }

        void Report(long count, string message, RemainingTimeEstimator? left)
        {
            OwnIn(silo.MetadataStore.Known);
            count += listed + done;
            progress?.Report(new(count, _total, message) { TimeLeft = left?.After(count, _total) });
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
