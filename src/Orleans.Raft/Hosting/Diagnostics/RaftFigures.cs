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
        metrics.Show("orleans-raft-faulted", "{replica}", "Replicas of this silo that stopped for good.", () =>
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
        metrics.Show("orleans-raft-log-queue", "By", "Bytes that wait to be written to the log.", () =>
            store.GetStatus().QueuedBytes
        );
        metrics.Show(
            "orleans-raft-log-oldest-write",
            "ms",
            "Age of the oldest write to the log that is not durable yet.",
            () => store.GetStatus().OldestPendingAge.TotalMilliseconds
        );
        metrics.ShowByPeer(
            "orleans-raft-lane-window",
            "By",
            "Bytes of entries waiting for a silo or on their way to it.",
            () => OfChannels(channel => channel.WindowBytes)
        );
        metrics.ShowByPeer("orleans-raft-lane-up", "1", "1 while the silo answers on its channel.", () =>
            OfChannels(channel => channel.PeerIncarnation.IsDefault ? 0 : 1)
        );

        IEnumerable<KeyValuePair<string, double>> OfChannels(Func<ChannelSender, double> figure) =>
            silo
                .Channels.Senders.Where(channel => channel.Value.SilentSince is null || !HasLeft(channel.Key))
                .Select(channel => KeyValuePair.Create(channel.Key, figure(channel.Value)));

        // Leaves removed silos out: an alert on the channel to such a silo would never end.
        bool HasLeft(string peer) =>
            silo.Catalog.Current?.BindingOf(peer) is { IsRetired: true }
            && groups.All.All(group => group.Descriptor.ReplicaOn(peer).IsNone);
    }
}
