using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// When a silo of a large cluster may leave out rounds of its <see cref="CopySurvey"/>. A round brings a report on every
/// replica, so at a fixed interval the cluster's traffic would grow with the square of its size. After a round that has
/// found all well, a silo therefore rests for a time that grows with the number of replicas.
/// <para>
/// Only good news may age in this way, and only while the silo knows nothing that puts it in doubt. So a finding ends as
/// promptly as in a small cluster, and <see cref="SiloTimers"/> gets the close rounds that it needs while a silo with
/// replicas is down. The silos of the control group never rest, since the planner runs on one of them.
/// </para>
/// </summary>
internal static class SurveyPace
{
    private const int MostReplicasWithoutRest = 5000;
    private const double ReplicasPerSecond = 1000;
    private const double LongestRestSeconds = 60;

    /// <summary>How long a silo rests after a round in which so many replicas were well.</summary>
    public static TimeSpan RestAfter(int replicas) =>
        replicas <= MostReplicasWithoutRest
            ? TimeSpan.Zero
            : TimeSpan.FromSeconds(Math.Min(replicas / ReplicasPerSecond, LongestRestSeconds));

    /// <summary>Whether no silo has started or changed, no group was added, and no replica was moved or found damaged.</summary>
    public static bool IsUnchanged(Catalog asked, Catalog now) =>
        ReferenceEquals(asked, now)
        || (
            asked.Silos.SequenceEqual(now.Silos)
            && asked.Families.Sum(static family => family.Count) == now.Families.Sum(static family => family.Count)
            && now.Placements.All(one =>
                asked.Placements.TryGetValue(one.Key, out var before) && CatalogGroups.IsSame(before, one.Value)
            )
            && now.Audits.Values.All(audit =>
                audit.Damaged.IsEmpty || asked.Audits.GetValueOrDefault(audit.Group)?.Time == audit.Time
            )
        );
}
