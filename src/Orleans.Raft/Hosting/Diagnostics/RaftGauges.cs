using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>The silo's present state as figures of the meter.</summary>
internal static class RaftGauges
{
    /// <summary>Registers the figures with the meter.</summary>
    /// <param name="metrics">The meter.</param>
    /// <param name="silo">The silo's Raft as of now. It is replaced when the silo renews its data directory.</param>
    public static void Show(RaftMetrics metrics, Func<RaftSilo> silo)
    {
        metrics.Show("orleans-raft-groups", "{replica}", "Replicas of this silo.", () =>
            silo().Groups.Replicas.Count()
        );
        metrics.Show("orleans-raft-leaders", "{replica}", "Replicas of this silo that lead.", () =>
            silo().Groups.Replicas.Count(replica => replica.IsLeader)
        );
        metrics.Show("orleans-raft-asleep", "{replica}", "Replicas of this silo whose idle group sleeps.", () =>
            silo().Groups.Replicas.Count(replica => replica.IsAsleep)
        );
        metrics.Show("orleans-raft-faulted", "{replica}", "Replicas of this silo that have faulted.", () =>
            silo().Groups.Replicas.Count(replica => replica.Fault is not null)
        );
        metrics.Show(
            "orleans-raft-lag",
            "{entry}",
            "Committed entries not applied here yet, of the replica furthest behind.",
            () => silo().Groups.Replicas.Select(replica => replica.Lag).DefaultIfEmpty().Max()
        );
        metrics.Show(
            "orleans-raft-inbox",
            "{item}",
            "Things posted to this silo's replicas and not yet worked off.",
            () => silo().Groups.Replicas.Sum(replica => replica.InboxCount)
        );
        metrics.Show("orleans-raft-waiting-commands", "{command}", "Commands of this silo without an answer.", () =>
            silo().Groups.All.Sum(group => group.Client.WaitingCount)
        );
        ShowStores(metrics, silo);
        metrics.ShowByTag(
            "orleans-raft-lane-window",
            "By",
            "Bytes of entries waiting for a silo or on their way to it.",
            "peer",
            () => OfChannels(channel => channel.WindowBytes)
        );
        metrics.ShowByTag("orleans-raft-lane-up", "1", "1 while the silo answers on its channel.", "peer", () =>
            OfChannels(channel => channel.PeerIncarnation.IsDefault ? 0 : 1)
        );

        metrics.Show(
            "orleans-raft-under-replicated",
            "{group}",
            "Groups of the whole cluster that lack a working copy.",
            () => silo().Survey.Judge().UnderReplicated.Length
        );

        ShowSnapshots(metrics, () => silo().Shared.Snapshots);
        ShowDamage(metrics, silo);

        // Leaves out silent silos that the cluster can do without: an alert on their channels would never end.
        IEnumerable<KeyValuePair<string, double>> OfChannels(Func<ChannelSender, double> figure) =>
            silo()
                .Channels.Senders.Where(channel =>
                    channel.Value.SilentSince is null || (silo().Roster.IsNeeded(channel.Key) && !HasLeft(channel.Key))
                )
                .Select(channel => KeyValuePair.Create(channel.Key, figure(channel.Value)));

        // A removed silo keeps the replicas of groups that are not registered.
        bool HasLeft(string peer) =>
            silo().Catalog.Current?.BindingOf(peer) is { IsRetired: true }
            && silo().Survey.Judge() is { Unregistered.IsEmpty: false } findings
            && !findings.Silos.ContainsKey(peer);
    }

    /// <summary>Shows how long the silo's certificate is still valid.</summary>
    public static void ShowCertificate(RaftMetrics metrics, CertificateMonitor certificate) =>
        metrics.ShowIfKnown(
            "orleans-raft-certificate-time-left",
            "s",
            "Time until this silo's certificate, or one that it depends on, expires.",
            certificate.SecondsLeft
        );

    /// <summary>Shows the findings of the <see cref="Diagnosis"/>. Only a silo that has looked says that there are none.</summary>
    public static void ShowFindings(RaftMetrics metrics, Func<RaftSilo> silo, Func<IEnumerable<Finding>> find) =>
        metrics.ShowByTag(
            "orleans-raft-problems",
            "{problem}",
            "Problems of the whole cluster, as the status lists them.",
            "kind",
            () =>
            {
                var hasLooked = silo().Survey.HasFindings;
                var kinds = find()
                    .CountBy(static one => one.Kind ?? "")
                    .Select(static one => KeyValuePair.Create(one.Key, (double)one.Value));
                return hasLooked ? kinds.DefaultIfEmpty(new("none", 0)) : kinds;
            }
        );

    /// <summary>Shows lost majorities. Their alerts advise recoveries, so a silo that only can't join the others shows none.</summary>
    public static void ShowOutages(RaftMetrics metrics, Func<HealthInput> situation, IClusteringVote? vote)
    {
        metrics.Show(
            "orleans-raft-without-majority",
            "{group}",
            "Groups of the whole cluster of which no majority runs.",
            () => Read(static (findings, _) => findings.WithoutMajority.Length)
        );
        metrics.Show(
            "orleans-raft-catalog-lost",
            "1",
            "1 while no majority of the catalog's silos runs with its data.",
            () => Read(static (findings, voters) => Outages.OfCatalog(findings, voters) is null ? 0 : 1)
        );
        metrics.Show(
            "orleans-raft-membership-lost",
            "1",
            "1 while no majority of the voters runs with its copy of the membership table.",
            () => Read(static (_, voters) => voters is { IsFirstStart: false, HasMajority: false } ? 1 : 0)
        );
        metrics.ShowByTag(
            "orleans-raft-in-majority",
            "1",
            "1 while this silo reaches a majority of the catalog's replicas, or of the membership table's voters.",
            "of",
            () =>
                [
                    new("catalog", Outages.ReachesCatalog(situation().Copies) ? 1 : 0),
                    new("membership", vote?.Report() is { IsWorking: true } ? 1 : 0),
                ]
        );

        int Read(Func<ReplicaFindings, VoterSurvey?, int> figure) =>
            situation() is { Isolation: null } now ? figure(now.Copies, now.Voters) : 0;
    }

    private static void ShowStores(RaftMetrics metrics, Func<RaftSilo> silo)
    {
        metrics.Show("orleans-raft-log-queue", "By", "Bytes that wait to be written to the log.", () =>
            silo().Shared.Store.GetStatus().QueuedBytes
        );
        metrics.Show(
            "orleans-raft-log-oldest-write",
            "ms",
            "Age of the oldest write to the log that is not durable yet.",
            () => silo().Disk.Status.OldestPendingAge.TotalMilliseconds
        );
        metrics.Show(
            "orleans-raft-state-debt",
            "{point}",
            "How near the state store is to stalling, from 0 to 100.",
            () => silo().Load.Own.Debt
        );
        metrics.Show(
            "orleans-raft-background-restraint",
            "{point}",
            "How much background work yields to callers, from 0 to 9.",
            () => silo().Load.Restraint
        );
        metrics.ShowIfKnown(
            "orleans-raft-state-cache-hits",
            "1",
            "Share of the state store's lookups in the last five seconds that read no file.",
            () => silo().Load.CacheHits
        );
        metrics.ShowIfKnown("orleans-raft-disk-free", "By", "Free space on the volume of the data directory.", () =>
            silo().Volume?.Free
        );
        metrics.ShowIfKnown("orleans-raft-disk-size", "By", "Size of the volume of the data directory.", () =>
            silo().Volume?.Size
        );
    }

    private static void ShowDamage(RaftMetrics metrics, Func<RaftSilo> silo)
    {
        metrics.Show(
            "orleans-raft-damaged",
            "{replica}",
            "Replicas of this silo that differ from a majority, can't be read, or are in a damaged directory.",
            () =>
                silo()
                    .Groups.Replicas.Count(replica =>
                        replica.IsQuarantined || replica.Loss is not null || silo().Progress.Damage is not null
                    )
        );
        metrics.Show(
            "orleans-raft-disputed",
            "{group}",
            "Groups of the whole cluster whose replicas differ while no majority agrees.",
            () => silo().Survey.Judge().Disputed.Length
        );
    }

    private static void ShowSnapshots(RaftMetrics metrics, Func<SnapshotTraffic> traffic)
    {
        metrics.Show("orleans-raft-snapshots-sending", "{snapshot}", "Snapshots that this silo sends.", () =>
            traffic().Outgoing.Count.Running
        );
        metrics.Show(
            "orleans-raft-snapshots-receiving",
            "{snapshot}",
            "Snapshots that have their turn to come to this silo.",
            () => traffic().Incoming.Count.Running
        );
        metrics.Show(
            "orleans-raft-snapshots-waiting",
            "{snapshot}",
            "Snapshots that wait for a turn on this silo.",
            () => traffic().Outgoing.Count.Waiting + traffic().Incoming.Count.Waiting
        );
    }
}
