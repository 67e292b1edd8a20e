using Orleans.Configuration;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Looks at the cluster's kept backups every few minutes (docs/safety/backups.md#checking-backups). One silo at a
/// time lets a <see cref="ChainInspector"/> go through them, compares the result with what was there before, and stores
/// it in the <see cref="BackupCheckState"/>, from which every silo reports it. The same listing shows whether another cluster
/// writes to the place.
/// </summary>
internal sealed class CheckScheduler(BackupContext silo, BackupPeers peers) : LeasedScheduler(silo, peers)
{
    private const int IncrementsPerCheck = 5;

    // Another cluster that is running answers within three of its intervals.
    private const int RivalIntervals = 4;

    private static readonly TimeSpan UsualInterval = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan CheckLimit = TimeSpan.FromHours(1);

    private readonly ChainInspector _inspector = new(silo.RequireSink(), silo.Keys);

    // The latest lease and since when this silo has known it, and the duration of its own last check.
    private (BackupLease? Lease, long Since) _known = (null, silo.Time.GetTimestamp());
    private TimeSpan _took;

    protected override TimeSpan Interval => IntervalOf(Silo.Options);

    /// <summary>The time between two checks.</summary>
    public static TimeSpan IntervalOf(RaftBackupOptions options) =>
        new[]
        {
            UsualInterval,
            options.Interval,
            IncrementsPerCheck * options.IncrementInterval,
            options.VerifyInterval > TimeSpan.Zero ? options.VerifyInterval : null,
        }
            .Min()!
            .Value;

    protected override BackupLease? LeaseOf(BackupMetadata metadata) => metadata.Check?.Lease;

    protected override DateTimeOffset? LastRestorePointOf(BackupMetadata metadata) => null;

    protected override BackupMetadata WithHolderSetting(BackupMetadata metadata, BackupLease own) =>
        metadata.Of(Silo.Cluster, own.Period) with
        {
            Check = metadata.CheckOrNone with { Lease = own, Since = metadata.Check?.Since ?? own.Period },
        };

    // The writer of the last backup goes first, because only it may have that in its directory.
    protected override bool IsDue(BackupMetadata metadata, DateTimeOffset now)
    {
        var last = LeaseOf(metadata);
        if (last != _known.Lease)
        {
            _known = (last, Silo.Time.GetTimestamp());
        }

        var intervals = 3;
        if ((metadata.Chain?.Last?.Silo ?? metadata.LastGood?.Silo) == Silo.Name)
        {
            intervals = 1;
        }
        else if (last?.Silo == Silo.Name)
        {
            intervals = 2;
        }

        var waited = Silo.Time.GetElapsedTime(_known.Since);
        return (metadata.LastGood is not null || metadata.Check is not null)
            && waited >= intervals * Interval
            && waited >= WorkPause.After(_took);
    }

    protected override BackupLease After(BackupLease? last, DateTimeOffset now) =>
        new(now, Silo.Name, Platform.Current.NewGuid(), Ended: null, last?.Failure) { Failures = last?.Failures ?? 0 };

    protected override async Task TakeAsync(BackupLease own, CancellationToken stopping)
    {
        using var limit = new CancellationTokenSource(CheckLimit, Silo.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stopping, limit.Token);
        var began = Silo.Time.GetTimestamp();
        var before = Silo.MetadataStore.Known;
        var change = default(Func<BackupMetadata, BackupMetadata>);
        var failure = default(string);
        try
        {
            (change, failure) = await CheckAsync(before, either.Token).WaitAsync(limit.Token);
            _took = Silo.Time.GetElapsedTime(began);
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            BackupEvents.LogNotChecked(Silo.Logger, exception);
            failure = Shorten(exception);
        }

        var ended = own.End(Silo.Time.GetUtcNow(), failure);
        var (after, _) = await Silo.MetadataStore.ChangeAsync(
            metadata =>
            {
                if (metadata.Check?.Lease != own)
                {
                    return metadata;
                }

                var changed = change?.Invoke(metadata) ?? metadata;
                return changed with { Check = changed.CheckOrNone with { Lease = ended } };
            },
            stopping
        );
        foreach (var fault in after.Faults.Except(before.Faults))
        {
            BackupEvents.LogDamaged(Silo.Logger, fault.Problem);
        }
    }

    private async Task<(Func<BackupMetadata, BackupMetadata>, string? Failure)> CheckAsync(
        BackupMetadata before,
        CancellationToken cancellationToken
    )
    {
        var listing = await ChainListing.ReadAsync(Silo.RequireSink(), cancellationToken);
        var all = await listing.ListAsync(cancellationToken);
        _inspector.KeepOnly(listing);

        // The schedule records its backups itself. Until it has, one with a manifest may still fail, and be deleted.
        RaftBackup[] own = [.. all.Where(one => one.Cluster == Silo.Cluster && one.Problem is null)];
        var settled = own.Where(one => !one.IsScheduled || one.Time <= before.Lease?.Ended)
            .Select(static one => one.Name);
        var results = new Dictionary<string, RetainedBackup?>();
        var failure = default(string);
        foreach (
            var name in before
                .CheckOrNone.Kept.Select(static one => one.Name)
                .Union(settled)
                .Union(before.Chain?.Last is { } last ? [last.Base] : [])
        )
        {
            var listed = all.FirstOrDefault(one => one.Name == name);
            try
            {
                results[name] = await CheckAsync(name, listed, listing, before, cancellationToken);
            }
            catch (Exception exception) when (ChainFiles.IsRefusal(exception))
            {
                // Older backups may have been archived on purpose.
                failure ??= name == (before.Chain?.Last?.Base ?? before.LastGood?.Name) ? Shorten(exception) : null;
                if (listed is { Problem: null })
                {
                    var known = before.CheckOrNone.Find(name) ?? RetainedBackup.Of(listed);
                    results[name] = known with { Refusal = Shorten(exception) };
                }
            }
        }

        var rivals = await FindRivalsAsync(listing, all, before, cancellationToken);
        var now = Silo.Time.GetUtcNow();
        return (
            metadata =>
                metadata.AfterCheck(
                    metadata.CheckOrNone.After(before.CheckOrNone, results) with
                    {
                        Rivals = rivals,
                    },
                    own,
                    now
                ),
            failure
        );
    }

    private async Task<RetainedBackup?> CheckAsync(
        string name,
        RaftBackup? listed,
        ChainListing listing,
        BackupMetadata before,
        CancellationToken cancellationToken
    )
    {
        // The name of a backup by hand may have been used again.
        var known =
            before.CheckOrNone.Find(name) is { } recorded
            && !(listed is { Problem: null } && listed.Time != recorded.Time)
                ? recorded
                : null;
        if (known?.Retired is ChainDeletion.All)
        {
            return listed is null ? null : known;
        }

        // The increments after the catalog's last one are attempts that may still fail.
        var limit = known?.Retired is ChainDeletion.Increments ? 0 : int.MaxValue;
        if (before.Chain?.Last is { } last && last.Base == name)
        {
            limit = last.Number;
            known = (known ?? new(name, IncrementName.TimeOf(name) ?? last.Time, last.Silo) { IsScheduled = true }) with
            {
                Increments = limit,
            };
        }

        var increments = listing.Increments[name].Where(one => one.Number <= limit);
        var expected = known is null ? null : known with { Increments = Math.Min(known.Increments, limit) };
        var failed = (before with { Check = null }).FaultOf(name)?.Number;
        return await _inspector.InspectAsync(name, increments, expected, failed, cancellationToken) is { } found
            ? found with
            {
                Silo = Silo.Name,
                Refusal = null,
                Retired = known?.Retired ?? ChainDeletion.None,
            }
            : WhenGone(known);
    }

    // A backup by hand may be moved away, and a silo with a directory of its own does not see those of the others.
    // Nothing is left to repair or to delete, so the loss is reported for one interval of the schedule.
    private RetainedBackup? WhenGone(RetainedBackup? known)
    {
        if (known is null || (Silo.Sink is RaftBackupDirectory && known.Silo != Silo.Name))
        {
            return known;
        }

        var since = known.Fault?.GoneSince ?? Silo.Time.GetUtcNow();
        var problem = $"The backup '{known.Name}' is gone from {Silo.Sink}, although this cluster has not deleted it.";
        return known.IsScheduled && (Silo.Time.GetUtcNow() - since).Duration() <= Silo.Options.Interval
            ? known with
            {
                Intact = null,
                Fault = new(known.Name, 0, problem) { GoneSince = since },
            }
            : null;
    }

    // A cluster that finds a later write of another answers with a record. Two that are running keep doing so in turn.
    private async Task<string?> FindRivalsAsync(
        ChainListing listing,
        IReadOnlyList<RaftBackup> all,
        BackupMetadata metadata,
        CancellationToken cancellationToken
    )
    {
        var traces = await ClusterLineageFile.ReadAllAsync(
            Silo.RequireSink(),
            listing.Records,
            DateTimeOffset.MaxValue,
            cancellationToken
        );
        traces.AddRange(all.Where(static one => one.Cluster != Guid.Empty).Select(RestorePointSearchResult.Of));
        var clusters = Lineage.AllOf(traces, DateTimeOffset.MaxValue);
        var now = Silo.Time.GetUtcNow();
        var own = Array.Find(clusters, one => one.Cluster == Silo.Cluster);
        var others = Array.FindAll(clusters, one => one != own && one.LastWrite <= now + Interval);
        var origin = metadata.OriginOf(Silo.Cluster) ?? own?.Origin;
        if (origin != own?.Origin || Array.Exists(others, one => !(one.LastWrite <= own?.LastWrite)))
        {
            await ReplaceRecordAsync(origin, listing, cancellationToken);
        }

        var since = origin?.Since ?? metadata.Check?.Since;
        string[] rivals =
        [
            .. others
                .Where(one => one.LastWrite > since && now - one.LastWrite <= RivalIntervals * Interval)
                .Take(3)
                .Select(one =>
                    $"The cluster {Lineage.Show(one.Cluster)} of the service '{one.ServiceId}' writes to {Silo.Sink} too, "
                    + $"last at {RestorePointTime.Show(one.LastWrite)}."
                ),
        ];
        return rivals.Length == 0
            ? null
            : $"{string.Join(' ', rivals)} This is the cluster {Lineage.Show(Silo.Cluster)}.";
    }

    private async Task ReplaceRecordAsync(
        RaftBackupOrigin? origin,
        ChainListing listing,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await ClusterLineageFile.WriteAsync(Silo, origin, cancellationToken);
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            BackupEvents.LogNoRecord(Silo.Logger, exception, Silo.Sink);
            return;
        }

        // Only the one before, since some stores keep listing the names of the others, or refuse to delete them.
        if (listing.Records.Where(one => one.Cluster == Silo.Cluster).MaxBy(static one => one.Time) is { } former)
        {
            try
            {
                await Silo.RequireSink().DeleteAsync(former.Name, ClusterLineageFile.File, cancellationToken);
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                BackupEvents.LogMarkerKept(Silo.Logger, exception, former.Name);
            }
        }
    }
}
