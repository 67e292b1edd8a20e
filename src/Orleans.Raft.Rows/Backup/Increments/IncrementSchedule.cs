using Orleans.Configuration;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The decisions about increments: when one is due, when they are given up, which are kept, and when they are late.</summary>
internal static class IncrementSchedule
{
    // One increment may fail, and its repetition may be slow, before an alert fires.
    private const int LateIntervals = 3;

    private static readonly TimeSpan UsualStallLimit = TimeSpan.FromHours(1);
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(30);

    /// <summary>
    /// For how long the groups go on recording changes while no increment succeeds. After a whole
    /// <see cref="RaftBackupOptions.Interval"/>, a full backup is due anyway.
    /// </summary>
    public static TimeSpan StallLimitOf(RaftBackupOptions options) =>
        Longer(LateIntervals * options.IncrementInterval!.Value, Shorter(UsualStallLimit, options.Interval!.Value));

    /// <summary>How long one increment may take. If its sink hangs, other silos get their attempts before the chain ends.</summary>
    public static TimeSpan TimeoutOf(RaftBackupOptions options) =>
        Longer(StallLimitOf(options) / LateIntervals, options.RetryTimeout);

    /// <summary>The start of the period that a time is in.</summary>
    public static DateTimeOffset PeriodOf(DateTimeOffset now, TimeSpan interval) =>
        now.AddTicks(-((now - DateTimeOffset.UnixEpoch).Ticks % interval.Ticks));

    /// <summary>Whether a silo should acquire the lease for an increment, provided that no silo is taking one.</summary>
    public static bool IsDue(ChainState chain, string silo, DateTimeOffset now, TimeSpan interval)
    {
        if (chain.Last is not { } link)
        {
            return false;
        }

        // The writer of the last link goes first, because only it may have the chain in its directory. If it has just failed,
        // the others go first, since the cause may be its own.
        var pause = Shorter(interval / 2, MaxPause);
        var period = PeriodOf(now, interval);
        var turn = link.Silo == silo ? 1 : 1.5;
        return chain.Lease switch
        {
            { Ended: { } ended } when ended > now + interval + pause => true,
            { Ended: { } ended, Failure: not null } last => now - ended >= pause * (last.Silo == silo ? 2 : turn),
            { Ended: not null } last => last.IsBefore(period) && (link.Silo == silo || now - period >= pause),
            _ => true,
        };
    }

    /// <summary>
    /// Whether a full backup is due before its time, because increments have nothing to build on. Each further one in a
    /// period waits twice as long, so a cause that persists can't fill the sink.
    /// </summary>
    public static bool NeedsBase(BackupMetadata metadata, string silo, DateTimeOffset now, TimeSpan interval) =>
        metadata is { Chain: null or { Last: null }, Lease: { Ended: { } ended, Failure: null } last }
        && (now - ended).Duration()
            >= new Backoff(Shorter(interval, MaxPause) * (last.Silo == silo ? 1 : 1.5), TimeSpan.MaxValue).After(
                last.Extras
            );

    /// <summary>
    /// Whether the schedule must keep a full backup with its increments: it is extending that chain, or has promised
    /// one of its restore points (docs/safety/backups.md#backup-retention). A record of damage does not end the
    /// promise, since a volume that was away for a moment causes one too.
    /// </summary>
    public static bool IsPromised(RaftBackup full, BackupMetadata metadata, DateTimeOffset now, TimeSpan? keep) =>
        full.Name == metadata.Chain?.Last?.Base
        || (full is { Problem: null, IsScheduled: true } && now - (full.Chain?.Until ?? full.Time) <= keep)
        || (ChainListing.IsLost(full) && now - full.Time <= keep);

    /// <summary>Why increments are overdue, as sentences; null if they are not.</summary>
    public static string? WhyOverdue(ChainState chain, DateTimeOffset now, TimeSpan uptime, TimeSpan interval)
    {
        var failure = chain.Lease?.Failure is { } reason ? $" The last one failed: {reason}" : "";
        if (chain.Reached is not { } reached)
        {
            // The first full backup may take hours.
            return uptime > LateIntervals * interval && chain.Pinned is null
                ? $"No increment has been taken yet.{failure}"
                : null;
        }

        var age = TimeSpan.FromSeconds(Math.Floor((now - reached).Duration().TotalSeconds));
        return age > LateIntervals * interval
            ? $"The last increment is {age} old, and one is due every {interval}.{failure}"
            : null;
    }

    private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private static TimeSpan Longer(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
