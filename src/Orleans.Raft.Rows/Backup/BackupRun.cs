using System.IO.Pipelines;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Takes one backup. A <see cref="BackupBarrier"/> gives every group a view as of one moment. Each family then writes its
/// views into one file, and the manifest comes last. If all replicas of a group lose their view, the backup starts again
/// with a new moment. With a <see cref="ChainStep"/> it is a link of a chain, and as an increment it has only changes.
/// </summary>
internal sealed class BackupRun(
    BackupContext silo,
    BackupPeers peers,
    IRaftBackupSink sink,
    IProgress<RaftBackupProgress>? progress,
    ChainStep? step = null
)
{
    private const int MaxStarts = 3;
    private const int PipeBytes = 1 << 20;

    private static readonly TimeSpan CleanupLimit = TimeSpan.FromSeconds(5);

    // Half of what a stop waits for, which leaves time to clean up.
    private static readonly TimeSpan FinishLimit = TimeSpan.FromSeconds(3);

    private readonly BackupBarrier _barrier = silo.Host.NewBarrier();
    private readonly BackupGroups _owners = new(silo);

    // All groups, in the order in which they are written, and how many are finished.
    private RaftGroupId[] _groups = [];
    private volatile int _done;

    // The families whose records another storage has at the barrier entry.
    private string[] _elsewhere = [];

    /// <summary>Counts the states at an increment's barrier entry.</summary>
    public ChainRecordCounter? Tally { get; init; }

    public async Task<RaftBackup> RunAsync(string name, bool isScheduled, CancellationToken cancellationToken)
    {
        var plan = await PlanAsync(name, isScheduled, cancellationToken);
        silo.Runs[plan.Id] = plan.Id;
        try
        {
            await BackupManifest.WriteAsync(sink, plan, BackupManifest.Incomplete, cancellationToken);
            return await WriteOrCleanUpAsync(plan, cancellationToken);
        }
        finally
        {
            silo.Runs.TryRemove(plan.Id, out _);
        }
    }

    private async Task<RaftBackup> WriteOrCleanUpAsync(RaftBackup plan, CancellationToken cancellationToken)
    {
        try
        {
            // A sink that only passes files on, such as the one of the command-line tool, shows none of them.
            var showsFiles = await IsListedAsync();
            var backup = await WriteWithRetriesAsync(plan, cancellationToken);
            if (plan.IsScheduled)
            {
                // Older backups are deleted for this one, so it has no manifest until it has been read back.
                var reader = new PartReader(sink, "Verifying", backup.Bytes, progress);
                await reader.VerifyAsync(backup, silo.Keys, cancellationToken);
                if (Tally is not null)
                {
                    backup = await Tally.CountAsync(backup, cancellationToken);
                }
            }

            if (showsFiles && !await IsListedAsync())
            {
                throw Deleted(plan);
            }

            // With its manifest the backup is listed, and may be in use at once. A silo that stops must not delete it then.
            cancellationToken.ThrowIfCancellationRequested();
            using var abort = new CancellationTokenSource();
            var never = Timeout.InfiniteTimeSpan;
            await using var grace = silo.Time.CreateTimer(_ => abort.Cancel(), state: null, never, never);
            await using var cancellation = cancellationToken.Register(() => grace.Change(FinishLimit, never));
            return await CompleteAsync(backup, showsFiles, abort.Token);
        }
        catch (Exception)
        {
            await CleanUpAsync(plan);
            throw;
        }

        async Task<bool> IsListedAsync() => (await sink.FindAsync(plan.Name, cancellationToken))?.Id == plan.Id;
    }

    private async Task<RaftBackup> CompleteAsync(RaftBackup backup, bool showsFiles, CancellationToken abort)
    {
        await BackupManifest.WriteAsync(sink, backup, BackupManifest.Complete, abort);

        // A deletion may have been under way at the last check (docs/safety/backups.md#backup-lease).
        if (showsFiles)
        {
            foreach (var part in backup.Parts)
            {
                if (!await sink.HasAsync(backup.Name, part.File, abort))
                {
                    throw Deleted(backup);
                }
            }
        }

        if (await sink.TryDeleteMarkerAsync(backup.Name, abort) is { } refusal)
        {
            BackupEvents.LogMarkerKept(silo.Logger, refusal, backup.Name);
        }

        return backup.IsScheduled ? await sink.GetCompleteAsync(backup.Name, abort) : backup;
    }

    private async Task<RaftBackup> PlanAsync(string name, bool isScheduled, CancellationToken cancellationToken)
    {
        var catalog = await silo.RequireCatalogAsync(cancellationToken);
        RequireNoRestore(silo.MetadataStore.Known.Restore);
        RaftBackupPart[] parts = [.. silo.Families.Select(PartOf)];
        await RequireUnusedAsync(name, parts, cancellationToken);
        _groups = await _owners.ListAsync(cancellationToken);
        string[] leftOut = [.. catalog.Families.Select(one => one.Name).Except(silo.Families.Select(one => one.Name))];
        await RequireUnknownElsewhereAsync(leftOut);
        var id = Platform.Current.NewGuid();
        return new RaftBackup
        {
            Name = name,
            Id = id,
            Time = silo.Time.GetUtcNow(),
            ServiceId = silo.ServiceId,
            Cluster = catalog.Cluster,
            Origin = silo.MetadataStore.Known.OriginOf(catalog.Cluster),
            Silo = silo.Name,
            IsScheduled = isScheduled,
            Parts = parts,
            LeftOut = leftOut,
            Encryption = silo.Keys.Describe(id),
            Increment = step?.Previous?.Successor,
        };

        static RaftBackupPart PartOf(IBackupFamily family, int place) =>
            new()
            {
                Name = family.Name,
                Kind = family.Kind,
                File = BackupNames.FileOf(place + 1, family.Name),
            };
    }

    // A failed backup deletes these files, so none of them may be there before.
    private async Task RequireUnusedAsync(string name, RaftBackupPart[] parts, CancellationToken cancellationToken)
    {
        string[] files = [BackupManifest.Complete, BackupManifest.Incomplete, .. parts.Select(part => part.File)];
        foreach (var file in files)
        {
            if (await sink.HasAsync(name, file, cancellationToken))
            {
                throw new RaftException($"There is already a backup '{name}' in {sink}. Choose another name.");
            }
        }
    }

    // The catalog does not say what a family holds, so a provider that only other silos have looks like an application's
    // own groups.
    private async Task RequireUnknownElsewhereAsync(string[] leftOut)
    {
        if (leftOut.Length == 0)
        {
            return;
        }

        foreach (var reply in await peers.AskAllAsync(new BackupRequest()))
        {
            if (reply.Answer?.Families.FirstOrDefault(family => leftOut.Contains(family)) is { } missing)
            {
                throw new RaftException(
                    $"The backup would lack '{missing}', which {reply.Silo} has and {silo.Name} does not. Register the same "
                        + "Raft grain storage providers and reminders on all silos."
                );
            }
        }
    }

    private async Task<RaftBackup> WriteWithRetriesAsync(RaftBackup plan, CancellationToken cancellationToken)
    {
        for (var start = 1; ; start++)
        {
            var moment = await FixMomentAsync(cancellationToken);
            try
            {
                return await WriteAsync(plan, moment, cancellationToken);
            }
            catch (RaftUnavailableException exception) when (start < MaxStarts)
            {
                progress?.Report(new(0, 0, $"Starting again. {exception.Message}"));
                foreach (var part in plan.Parts)
                {
                    await sink.DeleteAsync(plan.Name, part.File, cancellationToken);
                }
            }
        }
    }

    private async Task<BarrierResult> FixMomentAsync(CancellationToken cancellationToken)
    {
        progress?.Report(new(0, 0, $"Marking one moment in {_groups.Length} groups."));
        BarrierResult? moment = null;
        var hold = TimeSpan.Zero;
        var failure = await silo.RetryAsync(TryAsync, () => hold, progress, cancellationToken);
        return moment
            ?? throw new RaftUnavailableException(
                $"No backup was taken, because all attempts within {silo.Options.RetryTimeout} to put a barrier entry into all "
                    + $"groups failed. In the last one, {failure}. Every group needs a leader, and the silos must answer "
                    + $"each other within {nameof(RaftBackupOptions)}.{nameof(RaftBackupOptions.MaxHold)}, which "
                    + $"is {silo.Options.MaxHold.TotalMilliseconds} ms."
            );

        async Task<string?> TryAsync()
        {
            // A restore writes only after every silo knows of it, this one included.
            var restore = silo.MetadataStore.Known.Restore;
            RequireNoRestore(restore);
            hold = silo.HoldAfter(_barrier.MissedHolds);
            var (found, reason) = await TryMarkAsync(hold, cancellationToken);
            moment = restore == silo.MetadataStore.Known.Restore ? found : null;
            return moment is null ? reason ?? "a restore has begun" : null;
        }
    }

    private async Task<(BarrierResult? Moment, string? Failure)> TryMarkAsync(
        TimeSpan hold,
        CancellationToken cancellationToken
    )
    {
        BarrierResult? moment = null;
        string? failure = null;
        var isUsed = false;
        try
        {
            _groups = await _owners.ListAsync(cancellationToken);
            var epochs = await CountMoveEpochsAsync(cancellationToken);
            if (FindSwitch() is { } switching)
            {
                return (null, switching);
            }

            _elsewhere = await FindElsewhereAsync(cancellationToken);
            if (step is not null && await step.PrepareAsync(_groups, _elsewhere, cancellationToken) is { } unprepared)
            {
                return (null, unprepared);
            }

            (moment, failure) = await _barrier.TryAsync(_groups, hold);
            failure ??= await CountMoveEpochsAsync(cancellationToken) == epochs ? null : "a move has changed its phase";
            failure ??= await _owners.WhyIncompleteAsync(_groups, moment!.BarrierId, cancellationToken);
            if (step is not null && failure is null)
            {
                failure = await step.CheckAsync(
                    [.. _groups.Select(id => _owners.Open(id, moment!.BarrierId))],
                    cancellationToken
                );
            }

            isUsed = failure is null;
        }
        catch (RaftException exception) when (exception is RaftUnavailableException or RaftBusyException)
        {
            failure = exception.Message.TrimEnd('.');
        }
        finally
        {
            if (moment is not null && !isUsed)
            {
                _barrier.Keep(moment.BarrierId, []);
            }
        }

        return (isUsed ? moment : null, failure);
    }

    // The sum rises with each change of a phase. Only a cluster with a move needs the catalog's majority for that.
    private async Task<long> CountMoveEpochsAsync(CancellationToken cancellationToken)
    {
        var known = silo.MetadataStore.Known;
        var mayMove = silo.Families.Any(family =>
            family.MoveCall is not null || known.MoveOf(family.Name) is { Phase: not RaftMovePhase.InRaft }
        );
        var metadata = mayMove ? await silo.MetadataStore.ReadAsync(cancellationToken) : known;
        return metadata.Moves?.Values.Sum(static move => move.Epoch) ?? 0;
    }

    private async Task<string[]> FindElsewhereAsync(CancellationToken cancellationToken)
    {
        var metadata = silo.MetadataStore.Known;
        var names = new List<string>();
        foreach (var family in silo.Families.Where(metadata.IsElsewhere))
        {
            // Records that the family had before it declared its first move are its own.
            if (metadata.MoveOf(family.Name) is { Epoch: > 0 } || await family.IsEmptyAsync(cancellationToken))
            {
                names.Add(family.Name);
            }
        }

        return [.. names];
    }

    private async Task<RaftBackup> WriteAsync(
        RaftBackup plan,
        BarrierResult moment,
        CancellationToken cancellationToken
    )
    {
        _done = 0;
        try
        {
            // A sink that hangs may ignore the cancellation, and must not keep the views open then.
            await using var renewal = silo.Time.CreateTimer(
                _ =>
                    _barrier.Keep(
                        moment.BarrierId,
                        cancellationToken.IsCancellationRequested ? [] : _groups.Skip(_done)
                    ),
                state: null,
                TimeSpan.Zero,
                OpenViews.IdleLimit / 6
            );
            var parts = new List<RaftBackupPart>();
            foreach (var (family, part) in silo.Families.Zip(plan.Parts))
            {
                parts.Add(await WritePartAsync(plan, family, part, moment, cancellationToken));
            }

            return silo.Keys.Sign(plan with { Time = moment.Time, Parts = parts });
        }
        finally
        {
            _barrier.Keep(moment.BarrierId, []);
        }
    }

    // The family writes into a pipe while the sink reads from it.
    private async Task<RaftBackupPart> WritePartAsync(
        RaftBackup plan,
        IBackupFamily family,
        RaftBackupPart part,
        BarrierResult moment,
        CancellationToken cancellationToken
    )
    {
        var pipe = new Pipe(
            new PipeOptions(
                pauseWriterThreshold: PipeBytes,
                resumeWriterThreshold: PipeBytes / 2,
                minimumSegmentSize: PipeBytes / 8,
                useSynchronizationContext: false
            )
        );
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var plain = pipe.Reader.AsStream();
        await using var encrypted = silo.Keys.Encrypt(plan, part, plain);
        await using var content = new ChecksumStream(encrypted ?? plain);
        var producing = ProduceAsync(family, moment, pipe.Writer, stop.Token);
        try
        {
            await sink.WriteAsync(plan.Name, part.File, content, cancellationToken);
            if (content.Sha256 is null)
            {
                throw new IOException($"The backup sink {sink} returned before it had read all of {part.File}.");
            }
        }
        catch (Exception) when (producing.IsFaulted || producing.IsCanceled)
        {
            // The family's own exception is thrown below, whatever the sink has made of it.
        }
        finally
        {
            await stop.CancelAsync();
            await ((Task)producing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var (records, largest) = await producing;
        return part with
        {
            FeatureLevel = records == 0 ? 0 : family.FeatureLevel,
            IsElsewhere = _elsewhere.Contains(part.Name),
            Records = records,
            LargestRecord = largest,
            Bytes = content.Bytes,
            Sha256 = content.Sha256!,
        };
    }

    private Task<(long Records, int Largest)> ProduceAsync(
        IBackupFamily family,
        BarrierResult moment,
        PipeWriter writer,
        CancellationToken cancellationToken
    )
    {
        var slots = silo.Groups.Find(family.Name)?.Slots() ?? [];
        BarrierView[] groups =
        [
            .. _groups
                .Where(id => id.Name == family.Name)
                .Select(id =>
                    _owners.Open(
                        id,
                        moment.BarrierId,
                        step?.Previous?.Era,
                        _elsewhere.Contains(id.Name),
                        SlotsOf(id),
                        moment.Time
                    )
                ),
        ];
        var left = new RemainingTimeEstimator(silo.Time);
        var before = _done;
        var message = $"Saving the {family.Kind} of '{family.Name}'.";
        var producing = family.WriteAsync(writer.AsStream(leaveOpen: true), groups, Report, cancellationToken);

        // The pipe ends only after the task has, so that a sink's failure can be told from the family's.
        producing
            .ConfigureAwait(false)
            .GetAwaiter()
            .OnCompleted(() =>
                writer.Complete(
                    producing.IsCompletedSuccessfully
                        ? null
                        : new IOException("The backup has failed.", producing.Exception)
                )
            );
        return producing;

        int SlotsOf(RaftGroupId id) => id.Index < slots.Length ? slots[id.Index].Count : 1;

        void Report(int finished, double share)
        {
            _done = before + finished;
            var done = before + Math.Max(finished, (int)(share * groups.Length));
            progress?.Report(new(done, _groups.Length, message) { TimeLeft = left.After(share, total: 1) });
        }
    }

    private async Task CleanUpAsync(RaftBackup plan)
    {
        try
        {
            using var limit = new CancellationTokenSource(CleanupLimit, silo.Time);
            await sink.DeleteIncompleteAsync(plan, limit.Token).WaitAsync(limit.Token);
        }
        catch (Exception exception)
        {
            BackupEvents.LogNotDeleted(silo.Logger, exception, plan.Name);
        }
    }

    private static RaftException Deleted(RaftBackup backup) =>
        new($"The backup '{backup.Name}' was deleted while it was being written.");

    private string? FindSwitch() =>
        silo.MetadataStore.Known.Moves?.FirstOrDefault(static move => move.Value.IsSwitching).Key is { } family
            ? $"the move of '{family}' was switching between its storages"
            : null;

    private static void RequireNoRestore(RestoreStatus? restore)
    {
        if (restore is { Stage: not RestoreStage.Complete })
        {
            throw new RaftException(
                $"No backup was taken, because the restore of '{restore.Name}' is not complete. Finish it first."
            );
        }
    }
}
