using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Takes the scheduled backups, and deletes those that have expired.</summary>
internal sealed class BackupScheduler(BackupContext silo, BackupPeers peers) : LeasedScheduler(silo, peers)
{
    protected override TimeSpan Interval => Silo.Options.Interval!.Value;

    // Null if backups are to get no increments.
    private TimeSpan? IncrementInterval => Silo.Options.IncrementInterval;

    protected override BackupLease? LeaseOf(BackupMetadata metadata) => metadata.Lease;

    protected override DateTimeOffset? LastRestorePointOf(BackupMetadata metadata) => metadata.LastGood?.Time;

    protected override BackupMetadata WithHolderSetting(BackupMetadata metadata, BackupLease own) =>
        metadata.Of(Silo.Cluster, Silo.Time.GetUtcNow()) with
        {
            Lease = own,
            Chain = metadata.Chain?.Unpin(link: null),
        };

    protected override bool IsDue(BackupMetadata metadata, DateTimeOffset now) =>
        metadata.Lease is not { Ended: not null } last
        // A backup by hand that has succeeded since shows that the cause of the failures is gone.
        || BackupSchedule.IsDue(
            metadata.LastGood?.Time > last.Ended ? last with { Failures = 0 } : last,
            Silo.Name,
            now,
            Silo.Options
        )
        || (IncrementInterval is { } interval && IncrementSchedule.NeedsBase(metadata, Silo.Name, now, interval))
        || (
            IsNewestUnusable(metadata)
            && IncrementSchedule.NeedsBase(metadata with { Chain = null }, Silo.Name, now, Interval)
        );

    protected override BackupLease After(BackupLease? last, DateTimeOffset now)
    {
        var period = BackupSchedule.PeriodOf(now, Silo.Options);
        return new(period, Silo.Name, Platform.Current.NewGuid(), Ended: null, last?.Failure)
        {
            Extras = last?.Period == period ? last.Extras + (last is { Ended: not null, Failure: null } ? 1 : 0) : 0,
            Failures = last?.Failures ?? 0,
            Undeleted = last?.Undeleted,
        };
    }

    protected override async Task TakeAsync(BackupLease own, CancellationToken stopping)
    {
        using var limit = new CancellationTokenSource(Silo.Options.Timeout, Silo.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stopping, limit.Token);
        var name = BackupNames.New(Silo.Time.GetUtcNow());
        var backup = default(RaftBackup);
        var failure = default(string);
        var undeleted = own.Undeleted;
        var step = IncrementInterval is null ? null : new ChainStep(Silo, previous: null, own);
        try
        {
            // First, because a sink that is full would never get to the deletion after a success.
            undeleted = Warn(await DeleteExpiredAsync(verified: null, own, either.Token), undeleted) ?? undeleted;
            var run = new BackupRun(Silo, Peers, Silo.RequireSink(), progress: null, step);
            backup = await run.RunAsync(name, isScheduled: true, either.Token).WaitAsync(limit.Token);
            BackupEvents.LogTaken(Silo.Logger, name, backup.Time, Silo.Sink);
            undeleted = Warn(await DeleteExpiredAsync(backup, own, either.Token), undeleted);
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            BackupEvents.LogFailed(Silo.Logger, exception, name);
            failure = limit.IsCancellationRequested
                ? $"It took longer than RaftBackupOptions.Timeout, {Silo.Options.Timeout}."
                : Shorten(exception);
        }

        var now = Silo.Time.GetUtcNow();
        var link = backup is null ? null : step?.LinkOf(backup);
        await Silo.MetadataStore.ChangeAsync(
            metadata =>
            {
                if (metadata.Lease != own)
                {
                    return metadata;
                }

                var next = backup is null ? metadata : metadata.With(backup, now).WithDamage(name, isDamaged: false);
                return next with
                {
                    Lease = own.End(now, failure) with { Undeleted = undeleted },
                    Chain = metadata.Chain?.Unpin(link),
                    Check = backup is null ? metadata.Check : metadata.CheckOrNone.With(RetainedBackup.Of(backup)),
                };
            },
            stopping
        );
    }

    private static bool IsNewestUnusable(BackupMetadata metadata) =>
        metadata
            .Check?.Kept.Where(static one => one.IsScheduled && one.Retired is not ChainDeletion.All)
            .MaxBy(static one => one.Time)
            is { } newest
        && metadata.IsUnusable(newest.Name);

    // Only the first failure is logged, because some stores refuse every deletion.
    private string? Warn(Exception? failure, string? before)
    {
        if (failure is not null && before is null)
        {
            BackupEvents.LogNotExpired(Silo.Logger, failure.Message);
        }

        return failure is null ? null : Shorten(failure);
    }

    // Returns why a backup is not deleted, or null.
    private async Task<Exception?> DeleteExpiredAsync(
        RaftBackup? verified,
        BackupLease own,
        CancellationToken cancellationToken
    )
    {
        var sink = Silo.RequireSink();
        var failure = default(Exception);
        try
        {
            var cluster = (await Silo.RequireCatalogAsync(cancellationToken)).Cluster;

            // The current chain may get another restore point after the listing, and end before the metadata is read.
            var extended = Silo.MetadataStore.Known.Chain?.Last?.Base;
            var listing = await ChainListing.ReadAsync(sink, cancellationToken).WaitAsync(cancellationToken);
            var all = await listing.ListAsync(cancellationToken).WaitAsync(cancellationToken);
            var metadata = await Silo.MetadataStore.ReadAsync(cancellationToken);
            var now = Silo.Time.GetUtcNow();
            var (expired, trimmed) = BackupSchedule.Retain(
                all,
                cluster,
                verified?.Id ?? metadata.LastGood?.Id,
                metadata,
                now,
                Silo.Options
            );
            if (verified is not null && expired.Exists(one => one.Id == metadata.LastGood?.Id))
            {
                // A successor keeps the backup that the catalog names, so this silo must not be deleting that one.
                (metadata, _) = await Silo.MetadataStore.ChangeAsync(
                    current => current.Lease == own ? current.With(verified, now) : current,
                    cancellationToken
                );
                expired.RemoveAll(one => one.Id == metadata.LastGood?.Id);
            }

            expired.AddRange(
                await FindAbandonedAsync(sink, all.Where(one => one.Cluster == cluster), cancellationToken)
            );
            RaftBackup[] deleted = [.. expired.Concat(trimmed).Where(one => one.Name != extended)];
            await RetireAsync(deleted, expired, own, cancellationToken);
            foreach (var backup in deleted)
            {
                // If this silo has lost its lease, the list may have the backup that its successor is writing.
                if ((await Silo.MetadataStore.ReadAsync(cancellationToken)).Lease != own)
                {
                    break;
                }

                failure = await DeleteAsync(sink, listing, backup, expired.Contains(backup), cancellationToken)
                    ?? failure;
            }

            return failure;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            return exception;
        }
    }

    // A check must not take these deletions for losses. An incomplete backup that it knows stays a loss.
    private async Task RetireAsync(
        RaftBackup[] deleted,
        List<RaftBackup> whole,
        BackupLease own,
        CancellationToken cancellationToken
    )
    {
        if (deleted.Length > 0)
        {
            await Silo.MetadataStore.ChangeAsync(
                metadata => metadata.Lease == own ? deleted.Aggregate(metadata, Retire) : metadata,
                cancellationToken
            );
        }

        BackupMetadata Retire(BackupMetadata metadata, RaftBackup backup) =>
            backup.Problem is null || ChainListing.IsLost(backup)
                ? metadata with
                {
                    Check = metadata.CheckOrNone.Retire(
                        backup,
                        whole.Contains(backup) ? ChainDeletion.All : ChainDeletion.Increments
                    ),
                }
                : metadata;
    }

    // A backup that cannot be deleted must not keep the others from making room.
    private async Task<Exception?> DeleteAsync(
        IRaftBackupSink sink,
        ChainListing listing,
        RaftBackup backup,
        bool isWhole,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await listing.DeleteIncrementsAsync(backup, cancellationToken).WaitAsync(cancellationToken);
            if (isWhole)
            {
                await sink.DeleteFilesAsync(backup, cancellationToken).WaitAsync(cancellationToken);
                BackupEvents.LogDeleted(Silo.Logger, backup.Name);
            }

            return null;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            return exception;
        }
    }

    // The remains of backups by hand. The manifest is looked for last, since a backup may complete after the listing.
    private async Task<List<RaftBackup>> FindAbandonedAsync(
        IRaftBackupSink sink,
        IEnumerable<RaftBackup> own,
        CancellationToken cancellationToken
    )
    {
        var abandoned = new List<RaftBackup>();
        foreach (var backup in own.Where(static one => one is { IsScheduled: false, Problem: not null }))
        {
            if (
                await Peers.IsRunningAsync(backup.Silo, backup.Id) is false
                && !await sink.HasAsync(backup.Name, BackupManifest.Complete, cancellationToken)
                    .WaitAsync(cancellationToken)
            )
            {
                abandoned.Add(backup);
            }
        }

        return abandoned;
    }
}
