using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// Lets one silo at a time do scheduled work. It runs on every silo that has a schedule. When the work is due, the silos
/// try to write a <see cref="BackupLease"/> into the catalog, and the one that succeeds does it. A lease is not
/// renewed: another silo takes it over only if its owner says that it is not running it, or membership has declared the
/// owner dead.
/// </summary>
internal abstract class LeasedScheduler(BackupContext silo, BackupPeers peers)
{
    private const int MaxFailureLength = 500;

    // The latest lease, and since when this silo has known it.
    private (BackupLease? Lease, long Since) _seen;

    protected BackupContext Silo => silo;

    protected BackupPeers Peers => peers;

    /// <summary>How often the work is due.</summary>
    protected abstract TimeSpan Interval { get; }

    /// <summary>Looks for due work several times in each interval.</summary>
    public Task RunAsync(TimeSpan interval, CancellationToken stopping) =>
        RoundLoop.RunAsync(
            TimeSpan.FromSeconds(Math.Min(interval.TotalSeconds / 8, 5)),
            silo.Time,
            RunOnceAsync,
            exception => BackupEvents.LogNotScheduled(silo.Logger, exception),
            stopping
        );

    /// <summary>What a lease says about a failure. The catalog has no room for a long text.</summary>
    protected static string Shorten(Exception failure) =>
        failure.Message[..Math.Min(failure.Message.Length, MaxFailureLength)];

    /// <summary>The latest lease for this work.</summary>
    protected abstract BackupLease? LeaseOf(BackupMetadata metadata);

    /// <summary>When this work has last succeeded.</summary>
    protected abstract DateTimeOffset? LastRestorePointOf(BackupMetadata metadata);

    /// <summary>The metadata with a new lease.</summary>
    protected abstract BackupMetadata WithHolderSetting(BackupMetadata metadata, BackupLease own);

    /// <summary>Whether the work is due, provided that no silo is doing it.</summary>
    protected abstract bool IsDue(BackupMetadata metadata, DateTimeOffset now);

    /// <summary>The lease that this silo makes after another one.</summary>
    protected abstract BackupLease After(BackupLease? last, DateTimeOffset now);

    /// <summary>Does the work, and records its end in the lease.</summary>
    protected abstract Task TakeAsync(BackupLease own, CancellationToken stopping);

    private async Task RunOnceAsync(CancellationToken stopping)
    {
        var known = silo.MetadataStore.Known;
        var now = silo.Time.GetUtcNow();
        var last = LeaseOf(known);
        if (last != _seen.Lease)
        {
            _seen = (last, silo.Time.GetTimestamp());
        }

        if (
            !silo.MetadataStore.HasCatalog
            || silo.MetadataStore.WhyClosed is not null
            || !IsDue(known, now)
            || (last?.Ended > now && MustWaitBehind(last, now - LastRestorePointOf(known)))
            || (last is { Ended: null } && await peers.IsRunningAsync(last.Silo, last.Run) is not false)
        )
        {
            return;
        }

        await AcquireAndTakeAsync(last, stopping);
    }

    // A lease has ended in the future, so one of two clocks is wrong. Its owner finds each lease of this silo outdated at
    // once. If this silo did the same, their backups would displace all earlier ones. So it only fills gaps.
    private bool MustWaitBehind(BackupLease last, TimeSpan? sinceRestorePoint) =>
        last.Silo != silo.Name
        && !silo.Peers.IsGone(last.Silo)
        && (
            last.Failure is null
                ? silo.Time.GetElapsedTime(_seen.Since) < 2 * Interval
                : sinceRestorePoint >= TimeSpan.Zero && sinceRestorePoint < Interval
        );

    /// <summary>Does the work now, unless another silo acquires the lease first.</summary>
    /// <param name="last">The latest lease, which no silo is running.</param>
    /// <param name="stopping">Ends the work.</param>
    public async Task AcquireAndTakeAsync(BackupLease? last, CancellationToken stopping)
    {
        var own = After(last, silo.Time.GetUtcNow());
        silo.Runs[own.Run] = own.Run;
        try
        {
            var (leased, _) = await silo.MetadataStore.ChangeAsync(
                metadata => LeaseOf(metadata) == last ? WithHolderSetting(metadata, own) : metadata,
                stopping
            );
            if (LeaseOf(leased) == own)
            {
                await TakeAsync(own, stopping);
            }
        }
        finally
        {
            silo.Runs.TryRemove(own.Run, out _);
        }
    }
}
