using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Restores the <see cref="EmptiedGroups"/> of a cluster that is in use (docs/safety/history.md#emptied-groups). It writes
/// those records of a backup that belong to these groups, and then lets the groups serve. Other groups are not touched.
/// Until then no grain reaches them, so an interrupted run can be repeated.
/// </summary>
internal sealed class GroupRestore(
    BackupContext silo,
    BackupPeers peers,
    IRaftBackupSink sink,
    IProgress<RaftBackupProgress>? progress,
    RestoreRun whole
)
{
    private readonly Guid _run = Platform.Current.NewGuid();

    /// <summary>Lets groups serve, unless they were recovered again since a catalog.</summary>
    public static async Task OpenAsync(
        BackupContext silo,
        BackupPeers peers,
        Catalog begun,
        RaftGroupId[] groups,
        CancellationToken cancellationToken
    )
    {
        var isOutdated = true;
        for (var attempt = 0; isOutdated; attempt++)
        {
            if (attempt == BackupMetadataStore.MaxAttempts)
            {
                throw new RaftUnavailableException("The cluster's catalog kept changing. Run the restore again.");
            }

            (_, isOutdated) = await silo.Features.TryChangeCatalogAsync<bool>(
                catalog =>
                {
                    RequireEmptied(catalog, begun, groups);
                    return new(
                        new CatalogPlan<bool>(
                            true,
                            [.. groups.Select(static one => new CatalogStep.SetEmptied(one, false))]
                        )
                    );
                },
                cancellationToken
            );
        }

        // A silo that misses this request learns it from the catalog a moment later.
        await peers.FollowAsync((await silo.Features.ReadCatalogAsync(cancellationToken)).Version);
    }

    /// <summary>Returns the backup with the parts that were used, and the numbers of their restored records.</summary>
    /// <param name="name">The backup or increment.</param>
    /// <param name="skip">Families whose groups stay as they are.</param>
    /// <param name="begun">The catalog that has the emptied groups.</param>
    /// <param name="cancellationToken">Interrupts the restore.</param>
    public async Task<RaftBackup> RunAsync(
        string name,
        IReadOnlyCollection<string> skip,
        Catalog begun,
        CancellationToken cancellationToken
    )
    {
        var chain = await BackupChain.ReadAsync(sink, name, silo.Keys, progress, cancellationToken);
        var groups = Array.FindAll(EmptiedGroups.Of(begun), group => !skip.Contains(group.Name));
        silo.Runs[_run] = chain.Base.Id;
        try
        {
            var parts = new List<(RaftBackupPart Part, IBackupFamily Family, Func<RaftStateRecord, bool> IsLost)>();
            foreach (var lost in groups.GroupBy(static group => group.Name))
            {
                RequireNoSplit(begun, lost);
                var family = silo.Families.FirstOrDefault(one => one.Name == lost.Key);
                var part = chain.Whole.Parts.FirstOrDefault(one => one.Name == lost.Key && !one.IsElsewhere);
                var groupOf = await (
                    family?.FindGroupsAsync(cancellationToken) ?? Task.FromResult<GroupOfRecord?>(null)
                );
                if (part is null || groupOf is null)
                {
                    throw Refused(
                        part is null
                            ? $"The backup has nothing of '{lost.Key}'."
                            : $"Single groups of '{lost.Key}' can't be restored.",
                        lost.First()
                    );
                }

                if (family!.WhyUnfit(part) is { } unfit)
                {
                    throw new RaftException($"{unfit} Nothing was restored.");
                }

                parts.Add((part, family, record => groupOf(record) is { } group && lost.Contains(group)));
            }

            var backup = chain.Whole with { Parts = [.. parts.Select(static one => one.Part)] };
            if (parts is [])
            {
                throw new RaftException("All groups that have lost their data are skipped. Nothing was restored.");
            }

            // The samples of the state classes are only checked, because those of the running cluster are newer.
            await whole.RequireLevelAsync(backup, cancellationToken);
            await whole.VerifyAsync(chain, backup, cancellationToken);
            var erasures = await whole.FindErasuresAsync(chain, groups, cancellationToken);
            var restored = new List<RaftBackupPart>();
            foreach (var (part, family, isLost) in parts)
            {
                var records = whole.ReadUnerased(chain, part, cancellationToken).Where(isLost);
                restored.Add(await WriteAsync(part, family, records, ApproveAsync, cancellationToken));
            }

            if (erasures is not null)
            {
                await erasures.BeforeOpeningAsync(cancellationToken);
            }

            await OpenAsync(silo, peers, begun, groups, cancellationToken);
            parts.ForEach(static one => one.Family.OnRestored());
            backup = backup with { Parts = restored };
            return erasures is null ? backup : await erasures.AfterOpeningAsync(backup, cancellationToken);
        }
        finally
        {
            silo.Runs.TryRemove(_run, out _);
        }

        async Task ApproveAsync(string? replaced) =>
            RequireEmptied(await silo.Features.ReadCatalogAsync(cancellationToken), begun, groups);
    }

    private async Task<RaftBackupPart> WriteAsync(
        RaftBackupPart part,
        IBackupFamily family,
        IAsyncEnumerable<RaftStateRecord> records,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    )
    {
        var count = 0L;
        await family.BeforeGroupRestoreAsync(cancellationToken);
        await family.RestoreAsync(records, OnWritten, approve, cancellationToken);
        return part with { Records = count };

        Task OnWritten(long written)
        {
            count = written;
            progress?.Report(new(written, 0, $"Restoring the lost {part.Kind} of '{part.Name}': {written} so far."));
            return Task.CompletedTask;
        }
    }

    private static void RequireEmptied(Catalog catalog, Catalog begun, RaftGroupId[] groups)
    {
        foreach (var group in groups)
        {
            if (catalog.PlacementOf(group) is not { IsEmptied: true } placement)
            {
                throw new RaftException($"{group} serves again, so this restore has stopped.");
            }

            if (placement.RecoveredAt != begun.PlacementOf(group)!.RecoveredAt)
            {
                throw new RaftException(
                    $"{group} was recovered during the restore, and may have lost records. Run the restore again."
                );
            }
        }
    }

    // Until the split has ended, the catalog does not tell which of its two groups has a record.
    private static void RequireNoSplit(Catalog catalog, IEnumerable<RaftGroupId> groups)
    {
        foreach (var group in groups)
        {
            if (catalog.IsUnfinished(group) || catalog.FamilyOf(group.Name)!.IsSplitting(group.Index))
            {
                throw new RaftUnavailableException(
                    $"A split of {group} is not finished. Nothing was restored. Try again in a moment."
                );
            }
        }
    }

    private static RaftException Refused(string reason, RaftGroupId group) =>
        new(
            $"{reason} Nothing was restored. To restore the other groups, add --skip {group.Name}. 'orleans-raft status' then "
                + "says how to continue without the data of that family."
        );
}
