using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Takes the scheduled backups. It runs on every silo that has a schedule. When a backup is due, the silos try to write
/// a <see cref="BackupTurn"/> into the catalog, and the one that succeeds takes it. A turn has no lease: another silo
/// takes it over only if its owner says that it is not running it, or membership has declared the owner dead.
/// </summary>
internal sealed class BackupScheduler(BackupSilo silo, BackupPeers peers)
{
    private const int MaxFailureLength = 500;

    public Task RunAsync(TimeSpan interval, CancellationToken stopping) =>
        RoundLoop.RunAsync(
            TimeSpan.FromSeconds(Math.Min(interval.TotalSeconds / 8, 5)),
            silo.Time,
            RunOnceAsync,
            exception => BackupEvents.LogNotScheduled(silo.Logger, exception),
            stopping
        );

    private async Task RunOnceAsync(CancellationToken stopping)
    {
        var last = silo.Ledger.Known.Turn;
        if (
            silo.Opened.Catalog.Current is not { FeatureLevel: >= FeatureLevels.Backups }
            || silo.Ledger.WhyClosed is not null
            || !await IsDueAsync(last)
        )
        {
            return;
        }

        var period = BackupSchedule.PeriodOf(silo.Time.GetUtcNow(), silo.Options);
        var own = new BackupTurn(period, silo.Name, Platform.Current.NewGuid(), Ended: null, last?.Failure);
        silo.Runs[own.Run] = own.Run;
        try
        {
            var (claimed, _) = await silo.Ledger.ChangeAsync(
                notes => notes.Turn == last ? notes with { Turn = own } : notes,
                stopping
            );
            if (claimed.Turn == own)
            {
                await TakeAsync(own, stopping);
            }
        }
        finally
        {
            silo.Runs.TryRemove(own.Run, out _);
        }
    }

    private async Task<bool> IsDueAsync(BackupTurn? last) =>
        last switch
        {
            null => true,
            { Ended: null } => await peers.IsRunningAsync(last.Silo, last.Run) is false,
            _ => BackupSchedule.IsDue(last, silo.Name, silo.Time.GetUtcNow(), silo.Options),
        };

    private async Task TakeAsync(BackupTurn own, CancellationToken stopping)
    {
        using var limit = new CancellationTokenSource(silo.Options.Timeout, silo.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stopping, limit.Token);
        var (name, backup, failure) = (BackupNames.New(silo.Time.GetUtcNow()), default(RaftBackup), default(string));
        try
        {
            // First, because a sink that is full would never get to the deletion after a success.
            await DeleteExpiredAsync(verified: null, own, either.Token);
            var run = new BackupRun(silo, peers, silo.RequireSink(), progress: null);
            backup = await run.RunAsync(name, isScheduled: true, either.Token).WaitAsync(limit.Token);
            BackupEvents.LogTaken(silo.Logger, name, backup.Time, silo.Sink);
            await DeleteExpiredAsync(backup, own, either.Token);
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            BackupEvents.LogFailed(silo.Logger, exception, name);
            failure = limit.IsCancellationRequested
                ? $"It took longer than RaftBackupOptions.Timeout, {silo.Options.Timeout}."
                : exception.Message[..Math.Min(exception.Message.Length, MaxFailureLength)];
        }

        var now = silo.Time.GetUtcNow();
        await silo.Ledger.ChangeAsync(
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
        var sink = silo.RequireSink();
        try
        {
            var cluster = (await silo.RequireLevelAsync(cancellationToken)).Cluster;
            var all = await sink.ListBackupsAsync(cancellationToken).WaitAsync(cancellationToken);
            var notes = await silo.Ledger.ReadAsync(cancellationToken);
            RaftBackup[] expired =
            [
                .. BackupSchedule.Expired(all, cluster, verified?.Id ?? notes.LastGood?.Id, silo.Options.Keep, notes),
                .. await FindAbandonedAsync(sink, all.Where(one => one.Cluster == cluster), cancellationToken),
            ];
            foreach (var backup in expired)
            {
                // If this silo has lost its turn, the list may have the backup that its successor is writing.
                if ((await silo.Ledger.ReadAsync(cancellationToken)).Turn != own)
                {
                    return;
                }

                await DeleteAsync(sink, backup, cancellationToken);
            }
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            BackupEvents.LogNotExpired(silo.Logger, exception);
        }
    }

    // A backup that cannot be deleted must not keep the others from making room.
    private async Task DeleteAsync(IRaftBackupSink sink, RaftBackup backup, CancellationToken cancellationToken)
    {
        try
        {
            await sink.DeleteFilesAsync(backup, cancellationToken).WaitAsync(cancellationToken);
            BackupEvents.LogDeleted(silo.Logger, backup.Name);
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            BackupEvents.LogNotExpired(silo.Logger, exception);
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
                await peers.IsRunningAsync(backup.Silo, backup.Id) is false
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
