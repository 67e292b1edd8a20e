namespace Orleans.Raft.Storage.Backup;

/// <summary>Takes the scheduled backups, and deletes those that have expired.</summary>
internal sealed class BackupScheduler(BackupSilo silo, BackupPeers peers) : TurnScheduler(silo, peers)
{
    protected override BackupTurn? TurnOf(BackupNotes notes) => notes.Turn;

    protected override BackupNotes Claim(BackupNotes notes, BackupTurn own) => notes with { Turn = own };

    protected override bool IsDue(BackupNotes notes, DateTimeOffset now) =>
        notes.Turn is not { Ended: not null } last || BackupSchedule.IsDue(last, Silo.Name, now, Silo.Options);

    protected override BackupTurn After(BackupTurn? last, DateTimeOffset now) =>
        new(BackupSchedule.PeriodOf(now, Silo.Options), Silo.Name, Platform.Current.NewGuid(), Ended: null, last?.Failure);

    protected override async Task TakeAsync(BackupTurn own, CancellationToken stopping)
    {
        using var limit = new CancellationTokenSource(Silo.Options.Timeout, Silo.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stopping, limit.Token);
        var (name, backup, failure) = (BackupNames.New(Silo.Time.GetUtcNow()), default(RaftBackup), default(string));
        try
        {
            // First, because a sink that is full would never get to the deletion after a success.
            await DeleteExpiredAsync(verified: null, own, either.Token);
            var run = new BackupRun(Silo, Peers, Silo.RequireSink(), progress: null);
            backup = await run.RunAsync(name, isScheduled: true, either.Token).WaitAsync(limit.Token);
            BackupEvents.LogTaken(Silo.Logger, name, backup.Time, Silo.Sink);
            await DeleteExpiredAsync(backup, own, either.Token);
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            BackupEvents.LogFailed(Silo.Logger, exception, name);
            failure = limit.IsCancellationRequested
                ? $"It took longer than RaftBackupOptions.Timeout, {Silo.Options.Timeout}."
                : Shorten(exception);
        }

        var now = Silo.Time.GetUtcNow();
        await Silo.Ledger.ChangeAsync(
            notes =>
                notes.Turn == own
                    ? (backup is null ? notes : notes.With(backup, now).WithDamage(name, isDamaged: false)) with
                    {
                        Turn = own with { Ended = now, Failure = failure },
                    }
                    : notes,
            stopping
        );
    }

    private async Task DeleteExpiredAsync(RaftBackup? verified, BackupTurn own, CancellationToken cancellationToken)
    {
        var sink = Silo.RequireSink();
        try
        {
            var cluster = (await Silo.RequireLevelAsync(cancellationToken)).Cluster;
            var all = await sink.ListBackupsAsync(cancellationToken).WaitAsync(cancellationToken);
            var notes = await Silo.Ledger.ReadAsync(cancellationToken);
            RaftBackup[] expired =
            [
                .. BackupSchedule.Expired(all, cluster, verified?.Id ?? notes.LastGood?.Id, Silo.Options.Keep, notes),
                .. await FindAbandonedAsync(sink, all.Where(one => one.Cluster == cluster), cancellationToken),
            ];
            foreach (var backup in expired)
            {
                // If this silo has lost its turn, the list may have the backup that its successor is writing.
                if ((await Silo.Ledger.ReadAsync(cancellationToken)).Turn != own)
                {
                    return;
                }

                await DeleteAsync(sink, backup, cancellationToken);
            }
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            BackupEvents.LogNotExpired(Silo.Logger, exception);
        }
    }

    // A backup that cannot be deleted must not keep the others from making room.
    private async Task DeleteAsync(IRaftBackupSink sink, RaftBackup backup, CancellationToken cancellationToken)
    {
        try
        {
            await sink.DeleteFilesAsync(backup, cancellationToken).WaitAsync(cancellationToken);
            BackupEvents.LogDeleted(Silo.Logger, backup.Name);
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            BackupEvents.LogNotExpired(Silo.Logger, exception);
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
