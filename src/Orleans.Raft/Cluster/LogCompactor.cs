using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Saves the states of a silo's replicas and cuts their logs: one flush of the state store for all groups that need it.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="shared">What the replicas have in common; receives the size limit of each log.</param>
/// <param name="groups">The silo's groups.</param>
internal sealed partial class LogCompactor(RaftSiloSettings settings, SiloSettings shared, GroupRegistry groups)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    // A sweep cuts the entries that were applied before the previous one, so that logs shrink when the load ends. Logs
    // that take less than SmallLogs together are not worth the flush.
    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(15);
    private const long SmallLogs = 32 << 20;

    private const long LargeLog = 8 << 20;
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(1);

    // A round is due early when the logs exceed their budget and have grown by this part of it.
    private const int GrowthPart = 8;

    // Holds true while a round is due.
    private readonly Channel<bool> _due = Channel.CreateBounded<bool>(1);
    private readonly HashSet<(RaftGroupId, long)> _reported = [];
    private Task _flushing = Task.CompletedTask;
    private TimeSpan _nextSweep;

    // Ticker only: the least size of the logs since it last made a round due.
    private long _leastLiveBytes;

    /// <summary>Cuts whole logs, so that the files can lose what was deleted.</summary>
    public FileRewriter Files { get; } = new(settings, shared, groups);

    /// <summary>Runs rounds until the silo stops.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        await using var timer = settings.Time.CreateTimer(_ => _due.Writer.TryWrite(true), null, Interval, Interval);
        await RoundLoop.RunAsync(
            _due.Reader.ReadAsync,
            RunOnceAsync,
            exception => LogCompactionFailed(settings.Logger, settings.Silo, exception),
            stopping
        );
    }

    /// <summary>Makes a round due at once if the logs grow fast: a small volume fills within one interval.</summary>
    public void OnTick(LogStoreStatus status)
    {
        var total = LogBudget.TotalOf(settings, status);
        _leastLiveBytes = Math.Min(_leastLiveBytes, status.LiveBytes);
        if (status.LiveBytes > total && status.LiveBytes - _leastLiveBytes > total / GrowthPart)
        {
            _leastLiveBytes = status.LiveBytes;
            _due.Writer.TryWrite(true);
        }
    }

    /// <summary>One round.</summary>
    public async Task RunOnceAsync(CancellationToken stopping)
    {
        var status = shared.Store.GetStatus();
        var budget = LogBudget.Of(settings, status, groups.Replicas.Count());
        shared.MaxLogBytes = budget.Share;
        shared.MaxHeldEntries = budget.HeldEntries;
        shared.HasSpareLogBytes = LogBudget.HasSpare(settings, status);
        var isSweep = settings.Clock.Now >= _nextSweep;
        if (isSweep)
        {
            _nextSweep = settings.Clock.Now + SweepInterval;
        }

        // A sleeping replica's log does not grow, so only sweeps check it. Hanging replicas are left out: each would
        // delay all others by a request timeout.
        var damaged = status.DamagedGroups;
        var cutsOld = !settings.HasConfiguredTail && status.LiveBytes > Math.Min(SmallLogs, budget.Total / 4);
        var due = groups
            .Replicas.Where(replica =>
                replica is { Fault: null, IsHanging: false }
                && (isSweep || budget.IsExceeded || !replica.IsAsleep)
                && (
                    (isSweep && replica.Sweep(cutsOld))
                    || replica.IsCutDue(settings.CompactionEntries)
                    || damaged.Contains(replica.Group)
                )
            )
            .ToArray();
        var freesFiles = cutsOld && due.Length > 0 && status.LiveBytes > budget.Share;
        if (freesFiles)
        {
            due = [.. FindLargeAndIdle().Union(due)];
        }

        await SaveAndCutAsync(due, damaged, stopping);
        foreach (var group in damaged)
        {
            // The unreadable entry may be why the replica has faulted. Unless it is cut, that entry keeps everything
            // that all groups write later on the disk.
            if (groups.ReplicaOf(group) is not { Fault: not null } faulted)
            {
                continue;
            }

            await faulted.CutFaultedAsync(stopping);
            if (shared.Store.GetStatus().DamagedGroups.Contains(group) && _reported.Add((group, faulted.Id.Value)))
            {
                // Entries that the replica has not applied are not cut: they may be the last copy.
                LogKeepsLog(settings.Logger, group, faulted.Id.Value, settings.Silo);
            }
        }
    }

    // Their entries lie in older files than those that a cut frees, and would have to be copied before any file can go.
    private IEnumerable<Replica> FindLargeAndIdle() =>
        groups.Replicas.Where(static replica =>
            replica is { Fault: null, IsHanging: false } && replica.SweepIfIdle(IdleTime, LargeLog)
        );

    private async Task SaveAndCutAsync(
        Replica[] due,
        IReadOnlyCollection<RaftGroupId> damaged,
        CancellationToken stopping
    )
    {
        var saved = new List<Replica>();
        foreach (var replica in due)
        {
            try
            {
                if (await replica.SaveAsync().WaitAsync(settings.RequestTimeout, settings.Time, stopping))
                {
                    saved.Add(replica);
                }
            }
            catch (TimeoutException)
            {
                // The replica has faulted meanwhile or is very busy; the next round tries again.
            }
        }

        if (saved.Count > 0)
        {
            await FlushAsync(stopping);
            saved.ForEach(replica => replica.PostCompact(keepsTail: !damaged.Contains(replica.Group)));
        }
    }

    private async Task FlushAsync(CancellationToken stopping)
    {
        if (_flushing.IsCompleted)
        {
            _flushing = shared.StateStore.FlushAsync(stopping).AsTask();
        }

        try
        {
            await _flushing.WaitAsync(Interval, settings.Time, stopping);
        }
        catch (TimeoutException)
        {
            // On a full volume the flush waits for the room that a cut frees. Replicas cut only below what the state
            // store has on disk, so they need not wait for it.
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.CompactionFailed,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: states can't be saved, so logs are not compacted. This will be retried."
    )]
    private static partial void LogCompactionFailed(ILogger logger, string silo, Exception exception);

    [LoggerMessage(
        EventId = (int)RaftEvent.CompactionFailed,
        Level = LogLevel.Critical,
        Message = "Replica {Group} {Replica} on {Silo}: has faulted, and an entry that it has yet to apply can't be "
            + "read. The log that all groups of this silo share can no longer be compacted, and will fill the "
            + "disk. Check the disk, and re-create the replica with 'orleans-raft group rebuild GROUP SILO', "
            + "or with RemoveReplicaAsync and AddReplicaAsync."
    )]
    private static partial void LogKeepsLog(ILogger logger, RaftGroupId group, long replica, string silo);
}
