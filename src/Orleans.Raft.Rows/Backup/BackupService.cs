using System.Diagnostics.Metrics;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Puts a silo's backup parts together, and runs them from its start to its stop.</summary>
internal sealed class BackupService(BackupContext silo, IMeterFactory meters)
    : IRaftBackups,
        IHealthFindings,
        ILifecycleParticipant<ISiloLifecycle>
{
    // One check may meet a passing failure of the store.
    private const int MaxFailedChecks = 3;

    private readonly BackgroundWork _work = new(silo.Time);
    private readonly long _started = silo.Time.GetTimestamp();

    public BackupContext Silo => silo;

    public BackupPeers Peers { get; } = new(silo);

    /// <inheritdoc/>
    public IRaftBackupSink? Sink => silo.Sink;

    /// <summary>How current the backups are; null while this silo has no catalog.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public BackupCondition? Condition =>
        silo.Catalog is null
            ? null
            : BackupSchedule.Judge(
                silo.MetadataStore.Known,
                silo.Time.GetUtcNow(),
                silo.Time.GetElapsedTime(_started),
                silo.Options
            );

    /// <summary>What to do if there is no recent backup.</summary>
    public Remedy Remedy
    {
        get
        {
            if (Sink is null)
            {
                return Remedies.BackupWithoutPlace();
            }

            if (silo.Options.Interval is not null && silo.MetadataStore.Known.Lease?.Failure is not null)
            {
                return Remedies.BackupFailing();
            }

            if (Condition is { LacksOnlyIncrements: true })
            {
                return Remedies.IncrementsOverdue();
            }

            return Remedies.BackupOverdue();
        }
    }

    /// <inheritdoc/>
    public bool IsFromCatalog => true;

    /// <summary>What is wrong with the cluster's backups; nothing while it waits for a restore.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public IEnumerable<Finding> Find()
    {
        if (silo.MetadataStore.Closure is not null)
        {
            yield break;
        }

        var metadata = silo.MetadataStore.Known;
        if (Condition is { IsOverdue: true } late)
        {
            yield return Finding.Degraded(late.Description, Remedy);
        }

        if (metadata.Faults.ToArray() is [var first, .. var others])
        {
            var more = others.Length == 0 ? "" : $" Further damaged backups: {others.Length}.";
            yield return Finding.Degraded(
                $"A kept backup cannot be restored. {first.Problem}{more}",
                Remedies.BackupDamaged()
            );
        }

        if (metadata.Check?.Lease is { Failures: >= MaxFailedChecks, Failure: var failure })
        {
            yield return Finding.Degraded($"The kept backups cannot be checked: {failure}", Remedies.BackupFailing());
        }

        if (metadata.Check?.Rivals is { } rivals)
        {
            yield return Finding.Degraded(rivals, Remedies.BackupPlaceShared());
        }
    }

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        silo.Peers.Answer(PeerRequest.QuestionOneofCase.Backup, async request => new PeerAnswer
        {
            Backup = await Peers.AnswerAsync(request.Backup),
        });
        observer.Subscribe(nameof(BackupService), SiloStages.RunBackups, AnnounceAsync);
        _work.RunFrom(observer, nameof(BackupScheduler), SiloStages.RunBackups, RunRoundsAsync);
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
                if (name is not null && IncrementName.Parse(name) is not null)
                {
                    throw new ArgumentException($"'{name}' has the form of an increment's name. Choose another name.");
                }

                if (name is not null && sink == silo.Sink)
                {
                    await RequireNewNameAsync(name);
                }

                name = BackupNames.Require(name ?? BackupNames.New(silo.Time.GetUtcNow()));
                var backup = await new BackupRun(silo, Peers, sink, progress).RunAsync(name, isScheduled: false, token);
                BackupEvents.LogTaken(silo.Logger, name, backup.Time, sink);
                await RecordAsync(name, metadata =>
                    metadata.With(backup, silo.Time.GetUtcNow()).WithDamage(name, false)
                );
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
    ) => RestoreAsync(name, sink, skip, includeErased: false, progress, cancellationToken);

    /// <summary>The same, which may also bring back what was erased since the backup.</summary>
    public Task<RaftBackup> RestoreAsync(
        string name,
        IRaftBackupSink? sink,
        IReadOnlyCollection<string>? skip,
        bool includeErased,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    ) =>
        RunAsync(
            async token =>
            {
                var source = sink ?? await Peers.FindAsync(name, id: null, token);
                var run = new RestoreRun(silo, Peers, new ReadAheadSink(source), progress)
                {
                    ErasureSource = includeErased ? null : source,
                };
                var backup = await run.RunAsync(name, skip ?? [], token);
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
    ) =>
        await VerifyAsync(
            await Peers.FindAsync(name, id, cancellationToken),
            name,
            silo.Keys,
            progress,
            cancellationToken
        );

    /// <summary>Deletes a backup from the sinks of all running silos, unless it is in use.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="id">Its id, if several have the name.</param>
    /// <param name="owner">Names the cluster that took it. Another cluster's current chain is deleted only with
    /// this.</param>
    /// <param name="cancellationToken">Ends the deletion.</param>
    public async Task DeleteAsync(string name, Guid? id, string? owner, CancellationToken cancellationToken)
    {
        RaftBackupSinkExtensions.RequireNoIncrement(name);
        if (
            silo.MetadataStore.Known.Check?.Find(name) is { Fault.GoneSince: not null }
            && await silo.RequireSink().DescribeAsync(name, cancellationToken) is null
        )
        {
            // Only the report of its loss is left.
            await RetireAsync(new RaftBackup { Name = name }, ChainDeletion.All);
            return;
        }

        var copies = await Peers.LocateAsync(name, id, cancellationToken);
        var backup = copies.Select(static copy => copy.Backup.Id).Max();
        if (await Peers.FindUserAsync(backup) is { } user)
        {
            throw new RaftException(
                $"The silo {user} is writing or restoring the backup '{name}'. Wait for it, or cancel its job."
            );
        }

        if (
            silo.MetadataStore.Known.Restore is { Stage: not RestoreStage.Complete } restore
            && (restore.Backup == backup || IncrementName.Parse(restore.Name)?.Base == name)
        )
        {
            throw new RaftException(
                $"The restore of '{name}' is not complete, and only this backup can complete it. Restore it first."
            );
        }

        await RequireOwnerAsync(copies[0].Backup, owner, cancellationToken);
        await RequireUnpromisedAsync(name, copies.Select(static copy => copy.Backup), cancellationToken);
        await DeleteCopiesAsync(copies, cancellationToken);
        BackupEvents.LogDeleted(silo.Logger, name);
        await ForgetAsync(name, isDamaged: false);
    }

    private async Task<RaftBackup> VerifyAsync(
        IRaftBackupSink sink,
        string name,
        BackupKeys? keys,
        IProgress<RaftBackupProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var began = silo.Time.GetUtcNow();
        var retired = silo.MetadataStore.Known.Check?.Find(name)?.Retired;
        try
        {
            var backup = await sink.CheckAsync(name, keys, progress, cancellationToken);
            var isFull = backup.Increment is null;
            var wasDamaged = silo.MetadataStore.Known.IsDamaged(name);
            var isOwn = isFull && backup.Cluster == silo.Cluster;
            if (isOwn || silo.MetadataStore.Known.FaultOf(IncrementName.BaseOf(name)) is not null)
            {
                await RecordAsync(name, Record);
            }

            return backup;

            BackupMetadata Record(BackupMetadata metadata)
            {
                if (isOwn && wasDamaged)
                {
                    metadata = metadata.With(backup, silo.Time.GetUtcNow());
                }

                if (isOwn && metadata.Check?.Find(name) is null)
                {
                    metadata = metadata with { Check = metadata.CheckOrNone.With(RetainedBackup.Of(backup)) };
                }

                return isFull ? metadata.WithVerified(backup, began) : metadata.WithDamage(name, isDamaged: false);
            }
        }
        catch (InvalidDataException exception)
            when (BackupManifest.NameIn(exception) is not null || IncrementName.Parse(name) is null)
        {
            // An increment that is only incomplete names no damage. Nothing builds on it. Nor is it damage if the
            // schedule has deleted the backup meanwhile.
            if (
                (silo.MetadataStore.Known.Check?.Find(name)?.Retired ?? ChainDeletion.None)
                == (retired ?? ChainDeletion.None)
            )
            {
                await ForgetAsync(BackupManifest.NameIn(exception) ?? name, isDamaged: true);
            }

            throw;
        }
    }

    private async Task DeleteCopiesAsync((string Silo, RaftBackup Backup)[] copies, CancellationToken cancellationToken)
    {
        var backup = copies[0].Backup;
        var before = silo.MetadataStore.Known.Check?.Find(backup.Name)?.Retired ?? ChainDeletion.None;
        await RetireAsync(backup, ChainDeletion.All);
        try
        {
            foreach (var (holder, _) in copies)
            {
                // A long chain may take more time than a request between silos has.
                if (holder == silo.Name)
                {
                    await silo.RequireSink().DeleteBackupAsync(backup.Name, cancellationToken);
                }
                else
                {
                    await Peers.DeleteAsync(holder, backup.Name);
                }
            }
        }
        catch (Exception)
        {
            await RetireAsync(backup, before);
            throw;
        }
    }

    // The checks watch only scheduled backups for their loss, and others once they know them.
    private Task RetireAsync(RaftBackup backup, ChainDeletion what) =>
        (backup.IsScheduled && backup.Cluster == silo.Cluster)
        || silo.MetadataStore.Known.Check?.Find(backup.Name) is not null
            ? RecordAsync(backup.Name, metadata => metadata with { Check = metadata.CheckOrNone.Retire(backup, what) })
            : Task.CompletedTask;

    private async Task RequireOwnerAsync(RaftBackup backup, string? owner, CancellationToken cancellationToken)
    {
        var whose = $"the cluster {Lineage.Show(backup.Cluster)} of the service '{backup.ServiceId}'";
        if (owner is not null && !Lineage.IsNamed(backup.Cluster, owner))
        {
            throw new RaftException(
                $"Nothing was deleted, because '{backup.Name}' is of {whose}, and not of '{owner}'."
            );
        }

        // The own sink is asked directly, because a listing that has timed out would hide the newer backups.
        if (owner is null && backup.IsScheduled && backup.Cluster != silo.Cluster)
        {
            var own = silo.Sink is { } sink ? await sink.ListBackupsAsync(cancellationToken) : [];
            if (
                BackupSchedule.IsCurrent(
                    backup,
                    own.Concat((await Peers.ListAsync()).SelectMany(place => place.Backups))
                )
            )
            {
                throw new RaftException(
                    $"Nothing was deleted, because '{backup.Name}' is the newest scheduled backup of {whose}, and this is "
                        + $"the cluster {Lineage.Show(silo.Cluster)}. That cluster may still be running, or may have to be "
                        + $"restored from it. To delete it anyway, add --cluster {Lineage.Show(backup.Cluster)}."
                );
            }
        }
    }

    private async Task RequireUnpromisedAsync(
        string name,
        IEnumerable<RaftBackup> copies,
        CancellationToken cancellationToken
    )
    {
        if (silo.Options.IncrementInterval is null)
        {
            return;
        }

        // The own copy was found without a listing, and so without its increments.
        var listing = await ChainListing.ReadAsync(silo.RequireSink(), name, cancellationToken);
        if (await listing.DescribeAsync(name, cancellationToken) is { Chain: not null } own)
        {
            copies = copies.Append(own);
        }

        var metadata = await silo.MetadataStore.ReadAsync(cancellationToken);
        var now = silo.Time.GetUtcNow();
        foreach (var backup in copies.Where(one => one.Problem is null && one.Cluster == silo.Catalog?.Cluster))
        {
            // An operator may give up the intact restore points of a damaged chain. The schedule keeps them.
            if (
                metadata.FaultOf(backup.Name) is null
                && IncrementSchedule.IsPromised(backup, metadata, now, silo.Options.KeepIncrements)
            )
            {
                throw new RaftException(
                    backup.Name == metadata.Chain?.Last?.Base
                        ? $"The current increments build on '{backup.Name}'. It can be deleted after the next scheduled backup."
                        : $"The backup '{backup.Name}' has restore points of the last {silo.Options.KeepIncrements}, which stay "
                            + $"restorable. To delete it, lower {RaftBackupOptionsValidator.Section}:KeepIncrements."
                );
            }
        }
    }

    // If the backup was the last good one, the newest other one of this cluster takes its place.
    private async Task ForgetAsync(string name, bool isDamaged)
    {
        var cluster = silo.Catalog?.Cluster;
        var own = (await Peers.ListAsync()).SelectMany(place => place.Backups).Where(one => one.Cluster == cluster);
        await RecordAsync(name, metadata =>
            metadata.IsBeyondChain(name)
                ? metadata
                : metadata.WithDamage(name, isDamaged).Without(name, own).WithoutChainOf(name)
        );
    }

    // Commands find a backup by its name, whichever silo has it.
    private async Task RequireNewNameAsync(string name)
    {
        if (Array.Find(await Peers.ListAsync(), place => place.Backups.Any(one => one.Name == name)) is { } holder)
        {
            throw new RaftException($"There is already a backup '{name}' on {holder.Silo}. Choose another name.");
        }
    }

    // A backup needs no majority in the control group, and is good without the record.
    private async Task RecordAsync(string name, Func<BackupMetadata, BackupMetadata> change)
    {
        try
        {
            await silo.MetadataStore.ChangeAsync(change, _work.Stopping);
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

    private void ShowAge()
    {
        var meter = meters.Create(RaftMetrics.Name);
        meter.CreateObservableGauge(
            "orleans-raft-backup-age",
            MeasureAge,
            "s",
            "Age of the cluster's last good backup; the time since 1970 if there is none."
        );
        meter.CreateObservableGauge(
            "orleans-raft-backup-increments-overdue",
            MeasureIncrements,
            unit: null,
            "1 if the cluster's last increment is older than three of their intervals, else 0; absent without increments."
        );
        meter.CreateObservableGauge(
            "orleans-raft-backup-damaged",
            MeasureDamage,
            unit: null,
            "Kept backups of the cluster that cannot be restored, or only in part."
        );
    }

    private IEnumerable<Measurement<double>> MeasureIncrements()
    {
        if (silo.Options.IncrementInterval is { } interval && silo.Catalog is not null)
        {
            var chain = silo.MetadataStore.Known.ChainOrNone;
            var uptime = silo.Time.GetElapsedTime(_started);
            yield return new(
                IncrementSchedule.WhyOverdue(chain, silo.Time.GetUtcNow(), uptime, interval) is null ? 0 : 1
            );
        }
    }

    private IEnumerable<Measurement<double>> MeasureDamage() =>
        silo.Catalog is null ? [] : [new(silo.MetadataStore.Known.Faults.Count())];

    // Without a backup the age is huge, so that an alert on it fires.
    private IEnumerable<Measurement<double>> MeasureAge() =>
        Condition is { } condition
            ? [new(condition.Age?.TotalSeconds ?? silo.Time.GetUtcNow().ToUnixTimeSeconds())]
            : [];

    private Task AnnounceAsync(CancellationToken cancellationToken)
    {
        ShowAge();
        if (silo.Options.Interval is { } interval)
        {
            BackupEvents.LogScheduled(silo.Logger, interval.TotalHours, silo.Sink, silo.Options.Keep);
        }

        return Task.CompletedTask;
    }

    private Task RunRoundsAsync() =>
        Task.WhenAll(
            RestoreRun.WatchAsync(silo, Peers, _work.Stopping),
            new ChangeRecordSweeper(silo, Peers).RunAsync(_work.Stopping),
            Sink is null
                ? Task.CompletedTask
                : new CheckScheduler(silo, Peers).RunAsync(CheckScheduler.IntervalOf(silo.Options), _work.Stopping),
            Sink is null || silo.Options.VerifyInterval == TimeSpan.Zero
                ? Task.CompletedTask
                : new BackupVerifier(silo, (sink, name, keys, token) =>
                    VerifyAsync(sink, name, keys, progress: null, token)
                ).RunAsync(_work.Stopping),
            silo.Options.Interval is { } interval
                ? new BackupScheduler(silo, Peers).RunAsync(silo.Options.IncrementInterval ?? interval, _work.Stopping)
                : Task.CompletedTask,
            silo.Options.IncrementInterval is { } shorter ? TakeIncrementsAsync(shorter) : Task.CompletedTask
        );

    private async Task TakeIncrementsAsync(TimeSpan interval)
    {
        await using var tally = new ChainRecordCounter(silo, _work.Stopping);
        await new IncrementScheduler(silo, Peers, interval, tally).RunAsync(interval, _work.Stopping);
    }
}
