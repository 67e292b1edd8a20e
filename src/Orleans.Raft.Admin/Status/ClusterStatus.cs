using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>The number of groups, in all and by <see cref="GroupHealth"/>.</summary>
internal sealed record GroupCounts(
    int Total,
    int Healthy,
    int Moving,
    int UnderReplicated,
    int Electing,
    int Unavailable
)
{
    /// <summary>In the whole cluster, the under-replicated groups that have fewer replicas than are due.</summary>
    public int FewerThanConfigured { get; init; }

    /// <summary>The groups that have only one replica.</summary>
    public int SingleCopy { get; init; }

    public static GroupCounts Of(IReadOnlyCollection<GroupView> groups)
    {
        var by = groups.ToLookup(group => group.Health);
        return new GroupCounts(
            groups.Count,
            by[GroupHealth.Healthy].Count(),
            by[GroupHealth.Moving].Count(),
            by[GroupHealth.UnderReplicated].Count(),
            by[GroupHealth.Electing].Count(),
            by[GroupHealth.Unavailable].Count()
        )
        {
            SingleCopy = groups.Count(group => group.Replicas.Length == 1),
        };
    }
}

/// <summary>The groups of one storage provider, of the reminders or of one state machine.</summary>
/// <param name="Name">The family's name.</param>
/// <param name="Groups">Its groups.</param>
/// <param name="Copies">The number of replicas of the group that has the fewest.</param>
/// <param name="Bytes">The size of one copy of all groups.</param>
internal sealed record FamilyView(string Name, GroupCounts Groups, int Copies, long Bytes)
{
    public static FamilyView Of(IGrouping<string, GroupView> family) =>
        new(
            family.Key,
            GroupCounts.Of([.. family]),
            family.Min(group => group.Replicas.Count(replica => !replica.IsLeaving)),
            family.Sum(group => group.Bytes)
        );
}

/// <summary>The whole cluster at a glance.</summary>
/// <param name="ServiceId">The cluster's service.</param>
/// <param name="AnsweredBy">The silo that has put it together.</param>
/// <param name="Time">When it did.</param>
/// <param name="Problems">Worst first.</param>
/// <param name="Groups">All groups.</param>
/// <param name="Families">The groups by family.</param>
/// <param name="Silos">All silos that run, or that the cluster still counts on.</param>
internal sealed record ClusterStatus(
    string ServiceId,
    string AnsweredBy,
    DateTimeOffset Time,
    Finding[] Problems,
    GroupCounts Groups,
    FamilyView[] Families,
    SiloView[] Silos
)
{
    /// <summary>The answering silo does not know the cluster yet, so another silo may have a better health status.</summary>
    public bool IsStarting { get; init; }

    /// <summary>Null unless an upgrade is under way, or held.</summary>
    public UpgradeState? Upgrade { get; init; }

    /// <summary>What keeps a cluster with Raft clustering from having one activation of a grain; null if nothing does.</summary>
    public string? Activations { get; init; }

    /// <summary>Null unless an operator has paused the autopilot.</summary>
    public DateTimeOffset? AutopilotPausedUntil { get; init; }

    /// <summary>Null if no silo has said what protects its ports.</summary>
    public PortsView? Ports { get; init; }

    public HealthLevel Verdict => Problems.Select(problem => problem.Severity).DefaultIfEmpty().Max();

    /// <summary>Null unless silos are away.</summary>
    public Headline? Headline => Headline.Of(Problems, Groups, Silos);

    public string Summary
    {
        get
        {
            if (Problems is [var worst, ..])
            {
                return worst.Message;
            }

            if (Groups.Moving > 0)
            {
                return $"Every group has all its copies. Replicas are moving in {MessageText.Count(Groups.Moving, "group")}.";
            }

            return "Every group has a leader and all its copies.";
        }
    }

    /// <summary>The sum over the silos that have reported their disks; null if none has.</summary>
    public DiskView? Disk =>
        Silos.Select(silo => silo.Disk).OfType<DiskView>().ToArray() is { Length: > 0 } disks
            ? new(
                disks.Sum(disk => disk.DataBytes),
                disks.Sum(disk => disk.FreeBytes),
                disks.Sum(disk => disk.TotalBytes)
            )
            : null;
}
