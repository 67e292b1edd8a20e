using System.Diagnostics.Metrics;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Puts a silo's backup parts together, and runs them from its start to its stop.</summary>
internal sealed class BackupService(BackupSilo silo, IMeterFactory meters)
    : IRaftBackups,
        ILifecycleParticipant<ISiloLifecycle>
{
    private const int Stage = ServiceLifecycleStage.Active + 2;

    private readonly BackgroundWork _work = new(silo.Time);
    private readonly long _started = silo.Time.GetTimestamp();

    public BackupSilo Silo => silo;

    public BackupPeers Peers { get; } = new(silo);

    /// <inheritdoc/>
    public IRaftBackupSink? Sink => silo.Sink;

    /// <summary>How current the backups are; null while this silo has no catalog.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public BackupCondition? Condition =>
        silo.Opened.Catalog.Current is null
            ? null
            : BackupSchedule.Judge(
                silo.Ledger.Known,
                silo.Time.GetUtcNow(),
                silo.Time.GetElapsedTime(_started),
                silo.Options
            );

    /// <summary>What to do if there is no recent backup.</summary>
    public Remedy Remedy =>
        Sink is null ? Remedies.BackupWithoutPlace()
        : silo.Options.Interval is not null && silo.Ledger.Known.Turn?.Failure is not null ? Remedies.BackupFailing()
        : Remedies.BackupOverdue();

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        silo.Local.AnswerBackupsWith(Peers.AnswerAsync);
        observer.Subscribe(nameof(BackupService), Stage, AnnounceAsync);
        _work.RunFrom(observer, nameof(BackupScheduler), Stage, RunRoundsAsync);
    }

    /// <inheritdoc/>
    public Task<RaftBackup> CreateAsync(
        string? name,
        IRaftBackupSink? sink,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    ) =>
        RunAsync(
            async token =>
            {
                sink ??= silo.RequireSink();
                if (name is not null && sink == silo.Sink)
                {
                    await RequireNewNameAsync(name);
                }

                name = BackupNames.Require(name ?? BackupNames.New(silo.Time.GetUtcNow()));
                var backup = await new BackupRun(silo, Peers, sink, progress).RunAsync(name, isScheduled: false, token);
                BackupEvents.LogTaken(silo.Logger, name, backup.Time, sink);
                await NoteAsync(name, notes => notes.With(backup, silo.Time.GetUtcNow()).WithDamage(name, false));
                return backup;
            },
            cancellationToken
        );

    /// <inheritdoc/>
    public Task<RaftBackup> RestoreAsync(
        string name,
        IRaftBackupSink? sink,
        IReadOnlyCollection<string>? skip,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    ) =>
        RunAsync(
            async token =>
            {
                sink ??= await Peers.FindAsync(name, id: null, token);
                var backup = await new RestoreRun(silo, Peers, sink, progress).RunAsync(name, skip ?? [], token);
                BackupEvents.LogRestored(silo.Logger, name, backup.Time);
                return backup;
            },
            cancellationToken
        );

    /// <summary>Verifies a backup that any silo has. A damaged one no longer counts as a good one.</summary>
    public async Task<RaftBackup> VerifyAsync(
        string name,
        Guid? id,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var sink = await Peers.FindAsync(name, id, cancellationToken);
        try
        {
            var backup = await sink.CheckAsync(name, silo.Keys, progress, cancellationToken);
            if (silo.Ledger.Known.IsDamaged(name))
            {
                var isOwn = backup.Cluster == silo.Opened.Catalog.Current?.Cluster;
                await NoteAsync(name, notes =>
                    (isOwn ? notes.With(backup, silo.Time.GetUtcNow()) : notes).WithDamage(name, isDamaged: false)
                );
            }

            return backup;
        }
        catch (InvalidDataException)
        {
            await ForgetAsync(name, isDamaged: true);
            throw;
        }
    }

    /// <summary>Deletes a backup from the sinks of all running silos, unless it is in use.</summary>
    public async Task DeleteAsync(string name, Guid? id, CancellationToken cancellationToken)
    {
        var copies = await Peers.LocateAsync(name, id, cancellationToken);
        var backup = copies.Select(static copy => copy.Backup.Id).Max();
        if (await Peers.FindUserAsync(backup) is { } user)
        {
            throw new RaftException(
                $"The silo {user} is writing or restoring the backup '{name}'. Wait for it, or cancel its job."
            );
        }

        if (silo.Ledger.Known.Restore is { Stage: not RestoreStage.Complete } restore && restore.Backup == backup)
        {
            throw new RaftException(
                $"The restore of '{name}' is not complete, and only this backup can complete it. Restore it first."
            );
        }

        foreach (var (holder, _) in copies)
        {
            await Peers.DeleteAsync(holder, name);
        }

        BackupEvents.LogDeleted(silo.Logger, name);
        await ForgetAsync(name, isDamaged: false);
    }

    // If the backup was the last good one, the newest other one of this cluster takes its place.
    private async Task ForgetAsync(string name, bool isDamaged)
    {
        var cluster = silo.Opened.Catalog.Current?.Cluster;
        var own = (await Peers.ListAsync()).SelectMany(place => place.Backups).Where(one => one.Cluster == cluster);
        await NoteAsync(name, notes => notes.WithDamage(name, isDamaged).Without(name, own));
    }

    // Commands find a backup by its name, whichever silo has it.
    private async Task RequireNewNameAsync(string name)
    {
        if (Array.Find(await Peers.ListAsync(), place => place.Backups.Any(one => one.Name == name)) is { } holder)
        {
            throw new RaftException($"There is already a backup '{name}' on {holder.Silo}. Choose another name.");
        }
    }

    // A backup needs no majority in the control group, and is good without the note.
    private async Task NoteAsync(string name, Func<BackupNotes, BackupNotes> change)
    {
        try
        {
            await silo.Ledger.ChangeAsync(change, _work.Stopping);
        }
        catch (Exception exception) when (exception is OrleansException or OperationCanceledException)
        {
            BackupEvents.LogNotNoted(silo.Logger, exception, name);
        }
    }

    // On the thread pool: a caller's grain scheduler would delay the release of the held writes.
    private async Task<RaftBackup> RunAsync(
        Func<CancellationToken, Task<RaftBackup>> work,
        CancellationToken cancellationToken
    )
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _work.Stopping);
        return await Task.Run(() => work(either.Token), either.Token);
    }

    private void ShowAge() =>
        meters
            .Create(RaftMetrics.Name)
            .CreateObservableGauge(
                "orleans-raft-backup-age",
                MeasureAge,
                "s",
                "Age of the cluster's last good backup; the time since 1970 if there is none."
            );

    // Without a backup the age is huge, so that an alert on it fires.
    private IEnumerable<Measurement<double>> MeasureAge() =>
        Condition is { } condition
            ? [new(condition.Age?.TotalSeconds ?? silo.Time.GetUtcNow().ToUnixTimeSeconds())]
            : [];

    private Task AnnounceAsync(CancellationToken cancellationToken)
    {
        ShowAge();
        if (silo.Options.Keys.Count > 0 && !silo.Keys.Encrypts)
        {
            BackupEvents.LogNotEncrypted(silo.Logger);
        }

        if (silo.Options.Interval is { } interval)
        {
            BackupEvents.LogScheduled(silo.Logger, interval.TotalHours, silo.Sink, silo.Options.Keep);
        }

        return Task.CompletedTask;
    }

    private Task RunRoundsAsync() =>
        Task.WhenAll(
            RestoreRun.WatchAsync(silo, Peers, _work.Stopping),
            silo.Options.Interval is { } interval
                ? new BackupScheduler(silo, Peers).RunAsync(interval, _work.Stopping)
                : Task.CompletedTask
        );
}
