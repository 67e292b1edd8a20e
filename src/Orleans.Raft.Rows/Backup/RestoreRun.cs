using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Restores one backup or increment into an empty cluster (docs/safety/backups.md#restoring). It verifies the backup,
/// records the restore in the catalog, waits until every silo rejects grains, checks that the cluster is still empty,
/// writes all records, and records that it is complete. The status outlasts this silo, so grains stay away until some run
/// has finished. A later run of the same backup writes what is missing.
/// </summary>
internal sealed class RestoreRun(
    BackupContext silo,
    BackupPeers peers,
    IRaftBackupSink sink,
    IProgress<RaftBackupProgress>? progress
)
{
    private static readonly TimeSpan CleanupLimit = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan WatchInterval = TimeSpan.FromSeconds(5);

    private readonly Guid _run = Platform.Current.NewGuid();

    // Null until the backup is verified, and if erased grains are included.
    private IRepeatedErasures? _erasures;

    /// <summary>The backup's place, which may have a list of erasures; null if erased grains are restored too.</summary>
    public IRaftBackupSink? ErasureSource { get; init; }

    /// <summary>Admits grains again when a restore has ended without writing anything, and has left its status.</summary>
    public static Task WatchAsync(BackupContext silo, BackupPeers peers, CancellationToken stopping) =>
        RoundLoop.RunAsync(
            WatchInterval,
            silo.Time,
            async token =>
            {
                if (
                    silo.MetadataStore.Known.Restore is { Stage: RestoreStage.Closing } left
                    && await peers.IsRunningAsync(left.Silo, left.Run) is false
                )
                {
                    var (now, version) = await silo.MetadataStore.ChangeAsync(
                        metadata => metadata.Restore == left ? metadata with { Restore = left.Before } : metadata,
                        token
                    );
                    if (now.Restore == left.Before)
                    {
                        BackupEvents.LogGivenUp(silo.Logger, left.Name);
                        await peers.FollowAsync(version);
                    }
                }
            },
            exception => BackupEvents.LogNotScheduled(silo.Logger, exception),
            stopping
        );

    public static RaftException Superseded() => new("Another restore has begun meanwhile, so this one has stopped.");

    public async Task<RaftBackup> RunAsync(
        string name,
        IReadOnlyCollection<string> skip,
        CancellationToken cancellationToken
    )
    {
        EmptiedGroups.EnterRestore();
        await silo.RequireCatalogAsync(cancellationToken);
        var begun = await silo.Features.ReadCatalogAsync(cancellationToken);
        var emptied = EmptiedGroups.Of(begun);
        if (emptied is not [] && silo.MetadataStore.WhyClosed is null)
        {
            return await new GroupRestore(silo, peers, sink, progress, this).RunAsync(
                name,
                skip,
                begun,
                cancellationToken
            );
        }

        var chain = await BackupChain.ReadAsync(sink, name, silo.Keys, progress, cancellationToken);
        var backup = chain.Whole with { Parts = Choose(chain.Whole, skip) };
        await RequireLevelAsync(backup, cancellationToken);
        var former = (await silo.MetadataStore.ReadAsync(cancellationToken)).Restore;
        await RequireVacantAsync(former, backup, cancellationToken);
        silo.Runs[_run] = chain.Base.Id;
        try
        {
            var metadata = await VerifyAsync(chain, backup, cancellationToken);
            await FindErasuresAsync(chain, groups: null, cancellationToken);
            await CloseAsync(former, backup, cancellationToken);
            await Task.WhenAll(metadata.Select(static store => store()));
            await DeactivateGrainsAsync(cancellationToken);
            var restored = await WriteAsync(chain, backup, cancellationToken);
            if (_erasures is not null)
            {
                await _erasures.BeforeOpeningAsync(cancellationToken);
            }

            await DeactivateGrainsAsync(cancellationToken);
            emptied = Array.FindAll(emptied, group => backup.Parts.Any(part => part.Name == group.Name));
            if (emptied is not [])
            {
                await GroupRestore.OpenAsync(silo, peers, begun, emptied, cancellationToken);
            }

            await OpenAsync(chain, cancellationToken);
            return _erasures is null ? restored : await _erasures.AfterOpeningAsync(restored, cancellationToken);
        }
        finally
        {
            silo.Runs.TryRemove(_run, out _);
        }
    }

    private RaftBackupPart[] Choose(RaftBackup backup, IReadOnlyCollection<string> skip)
    {
        if (skip.Except(backup.Parts.Select(part => part.Name)).FirstOrDefault() is { } unknown)
        {
            var names = string.Join(", ", backup.Parts.Select(part => part.Name));
            throw Refused($"The backup has no part '{unknown}' to skip. Its parts are {names}.");
        }

        var metadata = silo.MetadataStore.Known;
        RaftBackupPart[] parts = [.. backup.Parts.Where(part => !skip.Contains(part.Name) && IsNeeded(part))];
        foreach (var part in parts)
        {
            var family = FamilyOf(part)
                ?? throw Refused(
                    $"The backup has {part.Records} {part.Kind} of '{part.Name}', which the silo {silo.Name} does not "
                        + $"have. On every silo, call {RegistrationOf(part)}, or restore without them: --skip {part.Name}."
                        + (
                            part.Name.StartsWith($"{FamilySettings.Streams}-", StringComparison.Ordinal)
                                ? " That gives up all events that were not delivered yet."
                                : ""
                        )
                );
            if ((WhyMisplaced(part, family, metadata) ?? family.WhyUnfit(part)) is { } reason)
            {
                throw Refused(reason);
            }
        }

        return parts;

        bool IsNeeded(RaftBackupPart part) =>
            FamilyOf(part) is { } family
                ? !(part.IsElsewhere && metadata.IsElsewhere(family))
                : part is { Records: > 0, IsElsewhere: false };

        static string RegistrationOf(RaftBackupPart part) =>
            FamilySettings.OwnRegistrationOf(part.Name) ?? $"AddRaftGrainStorage(\"{part.Name}\")";
    }

    // The backup and this cluster must agree on which storage has the records (docs/safety/moves.md#backups-of-moves).
    private static string? WhyMisplaced(RaftBackupPart part, IBackupFamily family, BackupMetadata metadata)
    {
        if (part.IsElsewhere)
        {
            return $"The backup lacks the {part.Kind} of '{part.Name}', because another storage had them when it was taken. "
                + "Choose a backup from a time at which Raft had them, or let the silos use that storage again. To start "
                + $"without them, add --skip {part.Name}.";
        }

        if (metadata.IsElsewhere(family))
        {
            return $"The backup has the {part.Kind} of '{part.Name}', but this cluster expects them in another storage. To "
                + $"restore them, start the silos {(family.MoveCall is { } call ? $"without {call} and " : "")}with empty "
                + $"data directories. If the other storage has the current ones, add --skip {part.Name}.";
        }

        return null;
    }

    public async Task RequireLevelAsync(RaftBackup backup, CancellationToken cancellationToken)
    {
        if (
            backup.Parts.MaxBy(static part => part.FeatureLevel) is { } newest
            && !await silo.MetadataStore.ReachesLevelAsync(newest.FeatureLevel, cancellationToken)
        )
        {
            throw Refused(
                $"The backup needs feature level {newest.FeatureLevel} for '{newest.Name}', and this cluster has "
                    + $"{silo.Catalog?.FeatureLevel}. Start all its silos with the release that wrote the "
                    + "backup, or a later one."
            );
        }
    }

    private IBackupFamily? FamilyOf(RaftBackupPart part) =>
        silo.Families.FirstOrDefault(family => family.Name == part.Name && family.Kind == part.Kind);

    // The checksums alone don't show that this release can read the parts. Returns what stores their metadata.
    public async Task<List<Func<Task>>> VerifyAsync(
        BackupChain chain,
        RaftBackup backup,
        CancellationToken cancellationToken
    )
    {
        var reader = new PartReader(sink, "Verifying", backup.Bytes, progress);
        var stores = new List<Func<Task>>();
        foreach (var whole in backup.Parts)
        {
            var family = FamilyOf(whole)!;
            var newest = ReadOnlyMemory<byte>.Empty;
            foreach (var (link, part) in chain.PartsOf(whole))
            {
                await family.CheckAsync(
                    reader.ReadRecordsAsync(link, part, silo.Keys, cancellationToken),
                    cancellationToken
                );
                if (newest.IsEmpty)
                {
                    newest = reader.Metadata;
                }
            }

            if (
                !newest.IsEmpty
                && await family.CheckMetadataAsync(
                    newest,
                    () => Read(chain, whole, cancellationToken),
                    cancellationToken
                )
                    is { } store
            )
            {
                stores.Add(store);
            }
        }

        return stores;
    }

    public async Task<IRepeatedErasures?> FindErasuresAsync(
        BackupChain chain,
        RaftGroupId[]? groups,
        CancellationToken cancellationToken
    )
    {
        if (ErasureSource is not null && silo.Services.GetService<IErasureFinder>() is { } finder)
        {
            _erasures = await finder.FindAsync(
                chain.Whole,
                ErasureSource,
                groups,
                part => Read(chain, part, cancellationToken),
                cancellationToken
            );
        }

        return _erasures;
    }

    /// <summary>The records of a part that are to be written.</summary>
    public IAsyncEnumerable<RaftStateRecord> ReadUnerased(
        BackupChain chain,
        RaftBackupPart part,
        CancellationToken cancellationToken
    )
    {
        var records = Read(chain, part, cancellationToken);
        return _erasures is { Fingerprint: not null } erasures
            ? records.Select(record => erasures.Filter(part, record)).OfType<RaftStateRecord>()
            : records;
    }

    private IAsyncEnumerable<RaftStateRecord> Read(
        BackupChain chain,
        RaftBackupPart part,
        CancellationToken cancellationToken
    ) =>
        chain.ReadAsync(
            part,
            new PartReader(sink, "Restoring", part.Bytes, progress: null),
            silo.Keys,
            silo.DataDirectory,
            cancellationToken
        );

    // Refuses before grains are rejected, so that a mistaken restore does not disturb a cluster that is in use.
    private async Task RequireVacantAsync(RestoreStatus? former, RaftBackup backup, CancellationToken cancellationToken)
    {
        if (former is null or { Stage: RestoreStage.Complete })
        {
            await RequireEmptyAsync(former, cancellationToken);
            return;
        }

        if (former.Stage is RestoreStage.Writing && former.Backup != backup.Id)
        {
            throw Refused(
                $"The cluster holds a part of the backup '{former.Name}'. Restore that one again, or start the silos "
                    + "with empty data directories."
            );
        }

        var lacking = former.Files.Split(' ', StringSplitOptions.RemoveEmptyEntries).Except(FilesOf(backup));
        if (former.Stage is RestoreStage.Writing && lacking.FirstOrDefault() is { } begun)
        {
            throw Refused(
                $"The cluster may hold a part of {begun}, so it can no longer be skipped. Restore it too, or start the "
                    + "silos with empty data directories."
            );
        }

        var silence = await silo.RetryAsync(ProbeAsync, progress, cancellationToken);
        if (silence is not null)
        {
            throw new RaftUnavailableException(
                $"Nothing was restored, because {silence}. Start it or stop it for good."
            );
        }

        async Task<string?> ProbeAsync() =>
            await peers.IsRunningAsync(former.Silo, former.Run) switch
            {
                true => throw Refused(
                    $"The silo {former.Silo} is restoring '{former.Name}'. Wait for it, or cancel it."
                ),
                false => null,
                null => $"the silo {former.Silo}, which began the restore, does not answer",
            };
    }

    private async Task RequireEmptyAsync(RestoreStatus? former, CancellationToken cancellationToken)
    {
        foreach (var family in silo.Families)
        {
            if (!await family.IsEmptyAsync(cancellationToken))
            {
                throw Refused(
                    $"A backup can only be restored into an empty cluster, and '{family.Name}' has {family.Kind}. "
                        + (
                            former is { Stage: RestoreStage.Complete }
                                ? $"The restore of '{former.Name}' is complete. "
                                : ""
                        )
                        + "Start new silos with empty data directories. If the application writes as soon as it starts, "
                        + "set Orleans:Raft:Backup:WaitForRestore to true."
                );
            }
        }
    }

    private async Task CloseAsync(RestoreStatus? former, RaftBackup backup, CancellationToken cancellationToken)
    {
        var stage = former?.Stage is RestoreStage.Writing ? RestoreStage.Writing : RestoreStage.Closing;
        if (stage is RestoreStage.Writing && former!.Erasures != _erasures?.Fingerprint)
        {
            throw Refused(
                "The interrupted restore has left out other erased grains than this one would. Run it from the same "
                    + "place and with the same --include-erased, or start the silos with empty data directories."
            );
        }

        var before = former?.Stage is RestoreStage.Complete ? former : former?.Before;
        var files = string.Join(' ', FilesOf(backup));
        var own = new RestoreStatus(backup.Id, backup.Name, silo.Name, _run, stage, files, before)
        {
            Checkpoint = stage is RestoreStage.Writing ? former!.Checkpoint : null,
            Erasures = _erasures?.Fingerprint,
        };
        try
        {
            progress?.Report(new(0, 0, "Waiting until all silos reject grains."));
            var (_, version) = await silo.MetadataStore.ChangeAsync(
                metadata =>
                    (metadata.Restore?.Run, metadata.Restore?.Stage) == (former?.Run, former?.Stage)
                    || metadata.Restore == own
                    || (stage is RestoreStage.Closing && metadata.Restore == before)
                        ? metadata with
                        {
                            Restore = own,
                        }
                        : throw Superseded(),
                cancellationToken
            );
            if (await silo.RetryAsync(() => peers.FollowAsync(version), progress, cancellationToken) is { } failure)
            {
                throw new RaftUnavailableException(
                    $"Nothing was restored, because {failure}. Start it or stop it for good."
                );
            }

            if (stage is RestoreStage.Closing)
            {
                await RequireEmptyAsync(former, cancellationToken);
                await silo.MetadataStore.ChangeAsync(
                    metadata => Advance(metadata, RestoreStage.Writing),
                    cancellationToken
                );
            }
        }
        catch (Exception) when (stage is RestoreStage.Closing)
        {
            // Nothing is written, so grains may come back.
            using var limit = new CancellationTokenSource(CleanupLimit, silo.Time);
            var (_, version) = await silo.MetadataStore.ChangeAsync(
                metadata => metadata.Restore?.Run == _run ? metadata with { Restore = before } : metadata,
                limit.Token
            );
            await peers.FollowAsync(version);
            throw;
        }
    }

    private async Task<RaftBackup> WriteAsync(BackupChain chain, RaftBackup backup, CancellationToken cancellationToken)
    {
        if (silo.MetadataStore.Known.Restore?.Checkpoint is null)
        {
            await new RestoreSplits(silo, progress).RunAsync(chain, backup, cancellationToken);
        }

        return await new RestoreWriter(silo, _run, backup, progress).WriteAsync(
            part => ReadUnerased(chain, part, cancellationToken),
            cancellationToken
        );
    }

    private async Task OpenAsync(BackupChain chain, CancellationToken cancellationToken)
    {
        var good = CompletedBackup.Of(chain.Base) with { Time = chain.Newest.Time };
        var origin = new RaftBackupOrigin
        {
            Cluster = chain.Newest.Cluster,
            Mark = chain.Newest.Name,
            Time = chain.Newest.Time,
            Since = silo.Time.GetUtcNow(),
        };
        await LeaveRecordAsync(origin, cancellationToken);

        // Backups of the cluster while it was empty are no good any more, and the schedule takes a new one at once.
        var (_, version) = await silo.MetadataStore.ChangeAsync(
            metadata =>
                metadata.Restore is { Stage: RestoreStage.Complete } done && done.Run == _run
                    ? metadata
                    : new BackupMetadata
                    {
                        LastGood = good,
                        Restore = Advance(metadata, RestoreStage.Complete).Restore,
                        Chain = metadata.Chain?.End() is { } ended ? new(ended.Era, ended.Kept) : null,
                        Lineage = new(silo.Cluster, origin),
                        Moves = metadata.Moves,
                        Unknown = metadata.Unknown,
                    },
            cancellationToken
        );

        // A silo that misses this request learns it from the catalog a moment later.
        await peers.FollowAsync(version);
    }

    // Before grains are admitted, so that the place knows of every cluster that may have been used. A restore needs
    // only the right to read, so it succeeds without the record, and the next check of the backups tries again.
    private async Task LeaveRecordAsync(RaftBackupOrigin origin, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(CleanupLimit, silo.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            if (silo.Sink is not null)
            {
                await ClusterLineageFile.WriteAsync(silo, origin, either.Token).WaitAsync(either.Token);
            }
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            BackupEvents.LogNoRecord(silo.Logger, exception, silo.Sink);
        }
    }

    // A grain that was activated before the restore has read that it has no state, and would keep answering so.
    private async Task DeactivateGrainsAsync(CancellationToken cancellationToken)
    {
        try
        {
            var management = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IManagementGrain>(0);
            await management.ForceActivationCollection(TimeSpan.Zero).WaitAsync(cancellationToken);
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            BackupEvents.LogNotDeactivated(silo.Logger, exception);
        }
    }

    private BackupMetadata Advance(BackupMetadata metadata, RestoreStage stage) =>
        metadata.Restore is { } own && own.Run == _run
            ? metadata with
            {
                Restore = own with { Stage = stage, Before = null, Checkpoint = null },
                Chain = metadata.Chain?.End(),
            }
            : throw Superseded();

    private static IEnumerable<string> FilesOf(RaftBackup backup) =>
        backup.Parts.Where(static part => part.Records > 0).Select(static part => part.File);

    private static RaftException Refused(string reason) => new($"{reason} Nothing was restored.");
}
