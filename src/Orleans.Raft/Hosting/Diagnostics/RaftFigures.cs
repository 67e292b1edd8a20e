using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>The silo's present state as figures of the meter.</summary>
internal static class RaftFigures
{
    /// <summary>Registers the figures with the meter.</summary>
    public static void Show(RaftMetrics metrics, RaftSilo silo, ILogStore store)
    {
        var groups = silo.Groups;
        metrics.Show("orleans-raft-groups", "{replica}", "Replicas of this silo.", () => groups.Replicas.Count());
        metrics.Show("orleans-raft-leaders", "{replica}", "Replicas of this silo that lead.", () =>
            groups.Replicas.Count(replica => replica.IsLeader)
        );
        metrics.Show("orleans-raft-asleep", "{replica}", "Replicas of this silo whose idle group sleeps.", () =>
            groups.Replicas.Count(replica => replica.IsAsleep)
        );
        metrics.Show("orleans-raft-faulted", "{replica}", "Replicas of this silo that have faulted.", () =>
            groups.Replicas.Count(replica => replica.Fault is not null)
        );
        metrics.Show(
            "orleans-raft-lag",
            "{entry}",
            "Committed entries not applied here yet, of the replica furthest behind.",
            () => groups.Replicas.Select(replica => replica.Lag).DefaultIfEmpty().Max()
        );
        metrics.Show(
            "orleans-raft-inbox",
            "{item}",
            "Things posted to this silo's replicas and not yet worked off.",
            () => groups.Replicas.Sum(replica => replica.InboxCount)
        );
        metrics.Show("orleans-raft-waiting-commands", "{command}", "Commands of this silo without an answer.", () =>
            groups.All.Sum(group => group.Client.WaitingCount)
        );
        ShowStores(metrics, silo, store);
        metrics.ShowByPeer(
            "orleans-raft-lane-window",
            "By",
            "Bytes of entries waiting for a silo or on their way to it.",
            () => OfChannels(channel => channel.WindowBytes)
        );
        metrics.ShowByPeer("orleans-raft-lane-up", "1", "1 while the silo answers on its channel.", () =>
            OfChannels(channel => channel.PeerIncarnation.IsDefault ? 0 : 1)
        );

        metrics.Show(
            "orleans-raft-under-replicated",
            "{group}",
            "Groups of the whole cluster that lack a working copy.",
            () => silo.Survey.Judge().UnderReplicated.Length
        );
        metrics.Show(
            "orleans-raft-without-majority",
            "{group}",
            "Groups of the whole cluster of which no majority runs.",
            () => silo.Survey.Judge().WithoutMajority.Length
        );

        ShowSnapshots(metrics, silo.Shared.Snapshots);

        // Leaves out silent silos that the cluster can do without: an alert on their channels would never end.
        IEnumerable<KeyValuePair<string, double>> OfChannels(Func<ChannelSender, double> figure) =>
            silo
                .Channels.Senders.Where(channel =>
                    channel.Value.SilentSince is null || silo.Roster.IsNeeded(channel.Key)
                )
                .Select(channel => KeyValuePair.Create(channel.Key, figure(channel.Value)));
    }

    private static void ShowStores(RaftMetrics metrics, RaftSilo silo, ILogStore store)
    {
        metrics.Show("orleans-raft-log-queue", "By", "Bytes that wait to be written to the log.", () =>
            store.GetStatus().QueuedBytes
        );
        metrics.Show(
            "orleans-raft-log-oldest-write",
            "ms",
            "Age of the oldest write to the log that is not durable yet.",
            () => store.GetStatus().OldestPendingAge.TotalMilliseconds
        );
        metrics.Show(
            "orleans-raft-state-debt",
            "{point}",
            "How near the state store is to stalling, from 0 to 100.",
            () => silo.Load.Own.Debt
        );
    }

    private static void ShowSnapshots(RaftMetrics metrics, SnapshotTraffic traffic)
    {
        metrics.Show("orleans-raft-snapshots-sending", "{snapshot}", "Snapshots that this silo sends.", () =>
            traffic.Outgoing.Count.Running
        );
        metrics.Show(
            "orleans-raft-snapshots-receiving",
            "{snapshot}",
            "Snapshots that have their turn to come to this silo.",
            () => traffic.Incoming.Count.Running
        );
        metrics.Show(
            "orleans-raft-snapshots-waiting",
            "{snapshot}",
            "Snapshots that wait for a turn on this silo.",
            () => traffic.Outgoing.Count.Waiting + traffic.Incoming.Count.Waiting
        );
    }
}
