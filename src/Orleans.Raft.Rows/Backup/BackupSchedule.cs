using Orleans.Configuration;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The decisions of the schedule: when a backup is due, which ones are deleted, and when they are too old.</summary>
internal static class BackupSchedule
{
    private static readonly TimeSpan MaxHeadStart = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan MaxRetryPause = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(30);

    /// <summary>The start of the period that a time is in.</summary>
    public static DateTimeOffset PeriodOf(DateTimeOffset now, RaftBackupOptions options) =>
        IncrementSchedule.PeriodOf(now - options.Offset, options.Interval!.Value) + options.Offset;

    /// <summary>Whether a silo should acquire the lease for a backup, after one that has ended.</summary>
    public static bool IsDue(BackupLease last, string silo, DateTimeOffset now, RaftBackupOptions options)
    {
        var interval = options.Interval!.Value;
        var period = PeriodOf(now, options);
        var isOwn = last.Silo == silo;
        if (last.Ended > now + interval + MaxRetryPause)
        {
            // That silo's clock was wrong. Waiting for its time to come might take years.
            return true;
        }

        // Each failed backup may have read all states, and may leave files that the store does not let it delete.
        var pauses = new Backoff(Shorter(interval / 2, MaxRetryPause), Shorter(interval / 2, MaxBackoff));

        // After a failure the other silos try first, since the cause may be one silo's disk. After a success the same silo
        // goes first, so that the backups stay together where the silos do not share their directory.
        return last.Failure is not null
            ? (now - last.Ended)?.Duration() >= pauses.After(last.Failures - 1) * (isOwn ? 2 : 1)
            : last.IsBefore(period) && (isOwn || now - period >= Shorter(interval / 2, MaxHeadStart));
    }

    /// <summary>
    /// What the schedule deletes (docs/safety/backups.md#backup-retention): full backups together with their
    /// increments, and only the increments of others.
    /// </summary>
    public static (List<RaftBackup> Expired, List<RaftBackup> Trimmed) Retain(
        IReadOnlyList<RaftBackup> all,
        Guid cluster,
        Guid? lastGood,
        BackupMetadata metadata,
        DateTimeOffset now,
        RaftBackupOptions options
    )
    {
        // A chain that ends early is followed by an extra backup, which must not push those of earlier periods out.
        var periodOf = options.IncrementInterval is null
            ? null
            : (Func<RaftBackup, DateTimeOffset>)(one => PeriodOf(one.Time, options));
        var unpromised = all.Where(one => !IncrementSchedule.IsPromised(one, metadata, now, options.KeepIncrements))
            .Where(one => !ChainListing.IsRefused(one) && !(ChainListing.IsLost(one) && IsCurrent(one, all)))
            .Except(FindLastOfFamilies(all, cluster, metadata))
            .ToList();
        List<RaftBackup> expired =
        [
            .. Expired(all, cluster, lastGood, options.Keep, metadata, periodOf).Where(unpromised.Contains),
        ];
        var trimmed = unpromised.Where(one =>
            one is { IsScheduled: true, Chain: not null }
            && one.Cluster == cluster
            && options.KeepIncrements is not null
            && !expired.Contains(one)
        );
        return (expired, [.. trimmed]);
    }

    /// <summary>
    /// The backups to delete (docs/safety/backups.md#backup-retention): scheduled ones of the cluster that are
    /// incomplete, or older than the newest <paramref name="keep"/> that are not known to be damaged. A chain whose
    /// full backup has lost its manifest counts as damaged.
    /// </summary>
    /// <param name="all">The backups in one sink.</param>
    /// <param name="cluster">This cluster.</param>
    /// <param name="lastGood">The id of the last good backup, which is kept whatever its time says.</param>
    /// <param name="keep">How many are kept.</param>
    /// <param name="metadata">Tell which backups are damaged.</param>
    /// <param name="periodOf">If given, the backups of one period count as one, and of those without increments only
    /// the newest is kept.</param>
    public static IEnumerable<RaftBackup> Expired(
        IEnumerable<RaftBackup> all,
        Guid cluster,
        Guid? lastGood,
        int keep,
        BackupMetadata metadata,
        Func<RaftBackup, DateTimeOffset>? periodOf = null
    )
    {
        // A cluster that replaces a lost one has the same configuration, and is empty until it is restored.
        var own = all.Where(backup => backup.IsScheduled && backup.Cluster == cluster)
            .ToLookup(static backup => backup.Problem is null || ChainListing.IsLost(backup));
        var kept = own[true].Where(backup => backup.Id == lastGood).Select(KeyOf).ToHashSet();
        foreach (
            var backup in own[true].Where(one => one.Id != lastGood).OrderByDescending(static backup => backup.Time)
        )
        {
            if (kept.Count >= keep || (backup is { Chain: null, Problem: null } && kept.Contains(KeyOf(backup))))
            {
                yield return backup;
            }

            if (backup.Problem is null && !metadata.IsUnusable(backup.Name))
            {
                kept.Add(KeyOf(backup));
            }
        }

        foreach (var backup in own[false])
        {
            yield return backup;
        }

        object KeyOf(RaftBackup backup) => periodOf is null ? backup.Id : periodOf(backup);
    }

    /// <summary>Whether the schedule of a backup's cluster has completed no later one.</summary>
    public static bool IsCurrent(RaftBackup backup, IEnumerable<RaftBackup> all) =>
        !all.Any(one =>
            one is { IsScheduled: true, Problem: null } && one.Cluster == backup.Cluster && one.Time > backup.Time
        );

    /// <summary>How things stand, for the health check and the console.</summary>
    public static BackupCondition Judge(
        BackupMetadata metadata,
        DateTimeOffset now,
        TimeSpan uptime,
        RaftBackupOptions options
    )
    {
        var limit = options.MaxAge ?? (2 * options.Interval);
        var failure = metadata.Lease?.Failure is { } reason ? $" The last scheduled backup failed: {reason}" : "";
        var undeleted = metadata.Lease?.Undeleted is { } refusal ? $" Old backups are not deleted: {refusal}" : "";
        if (metadata.LastGood is not { } good)
        {
            var isOverdue = uptime > limit || (limit is not null && failure.Length > 0);
            return new(null, isOverdue, $"The cluster has no backup.{failure}{undeleted}");
        }

        // A time in the future is from a clock that was wrong, and must not make the backup look fresh.
        var age = TimeSpan.FromSeconds(Math.Floor((now - good.Time).Duration().TotalSeconds));
        var excess = age > limit ? $", and should be at most {limit} old" : "";
        var late = options.IncrementInterval is { } interval
            ? IncrementSchedule.WhyOverdue(metadata.ChainOrNone, now, uptime, interval)
            : null;
        return new(
            age,
            age > limit || late is not null,
            $"The last good backup, '{good.Name}' by {good.Silo}, is {age} old{excess}.{failure} {late}".TrimEnd()
                + undeleted
        )
        {
            LacksOnlyIncrements = late is not null && !(age > limit),
        };
    }

    // A family that the application no longer registers is missing from the later backups.
    private static IEnumerable<RaftBackup> FindLastOfFamilies(
        IReadOnlyList<RaftBackup> all,
        Guid cluster,
        BackupMetadata metadata
    )
    {
        var good = all.Where(one =>
                one is { IsScheduled: true, Problem: null } && one.Cluster == cluster && !metadata.IsDamaged(one.Name)
            )
            .OrderByDescending(static one => one.Time);
        var families = new HashSet<string>(StringComparer.Ordinal);
        return good.Where((one, place) => one.Parts.Count(part => IsFirst(one, part.Name)) > 0 && place > 0);

        // One in which a check has found a fault stays, since it may only lack a key, but does not replace an older one.
        bool IsFirst(RaftBackup one, string family) =>
            metadata.IsUnusable(one.Name) ? !families.Contains(family) : families.Add(family);
    }

    private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;
}

/// <summary>How current the cluster's backups are.</summary>
/// <param name="Age">The age of the last good backup; null if there is none.</param>
/// <param name="IsOverdue">Whether it is too old, or the first one has failed or is late.</param>
/// <param name="Description">The same in words.</param>
internal sealed record BackupCondition(TimeSpan? Age, bool IsOverdue, string Description)
{
    /// <summary>Whether it is overdue only because of the increments.</summary>
    public bool LacksOnlyIncrements { get; init; }
}
