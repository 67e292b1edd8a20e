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

    private readonly HashSet<(RaftGroupId, long)> _reported = [];
    private int _rounds;

    /// <summary>Runs rounds until the silo stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            settings.Time,
            RunOnceAsync,
            exception => LogCompactionFailed(settings.Logger, settings.Silo, exception),
            stopping
        );

    /// <summary>One round.</summary>
    public async Task RunOnceAsync(CancellationToken stopping)
    {
        // Divides one budget among the logs, since thousands of small logs can fill a disk or all memory. The minimum
        // keeps a follower that is briefly behind from needing a snapshot.
        shared.MaxLogBytes = Math.Max(
            settings.LeastCompactionBytes,
            settings.CompactionBytes / Math.Max(16, groups.Replicas.Count())
        );

        // A sleeping replica's log does not grow, so only every 15th round checks it, in case an earlier flush failed.
        // Hanging replicas are left out: each would delay all others by a request timeout.
        var looksAtAll = _rounds++ % 15 == 0;
        var damaged = shared.Store.GetStatus().DamagedGroups;
        var due = groups
            .Replicas.Where(replica =>
                replica is { Fault: null, IsHanging: false }
                && (looksAtAll || !replica.IsAsleep)
                && (replica.IsCutDue(settings.CompactionEntries) || damaged.Contains(replica.Group))
            )
            .ToArray();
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
            await shared.StateStore.FlushAsync(stopping);
            saved.ForEach(replica => replica.PostCompact(keepsTail: !damaged.Contains(replica.Group)));
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.CompactionFailed,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: states can't be saved, so logs are not cut; it is tried again."
    )]
    private static partial void LogCompactionFailed(ILogger logger, string silo, Exception exception);

    [LoggerMessage(
        EventId = (int)RaftEvent.CompactionFailed,
        Level = LogLevel.Critical,
        Message = "Replica {Group} {Replica} on {Silo}: has faulted, and an entry that it has yet to apply can't be "
            + "read. It keeps on the disk what all groups of this silo write from now on, until the disk is full. "
            + "Check the disk; have the replica made anew: docs/operations.md, 'A replica that keeps the log growing'."
    )]
    private static partial void LogKeepsLog(ILogger logger, RaftGroupId group, long replica, string silo);
}
