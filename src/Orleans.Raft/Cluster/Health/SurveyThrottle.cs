using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Keeps the traffic of the <see cref="ReplicaSurvey"/> from growing with the square of the cluster's size. A round
/// brings a report on every replica, so in a large cluster only a few silos, the <b>surveyors</b>, can afford one every
/// few seconds.
/// <para>
/// Any other silo <b>rests</b> after a round, for a time that grows with the number of replicas. It thus receives reports
/// at a fixed rate, whatever the cluster's size. Meanwhile it takes the findings of a surveyor, which are small.
/// Its own rounds keep its <see cref="SiloUptimeTracker"/> going, and tell it the truth when no surveyor does.
/// </para>
/// </summary>
internal static class SurveyThrottle
{
    private const int MostReplicasWithoutRest = 5000;
    private const double ReplicasPerSecond = 1000;
    private const int SurveyorCount = 3;

    // A worker's report has no replicas, and still costs a request.
    private const int ReplicasPerWorker = 100;

    /// <summary>How long a silo rests in a cluster with so many replicas and workers.</summary>
    public static TimeSpan RestAfter(int replicas, int workers = 0) =>
        replicas + (workers * ReplicasPerWorker) is > MostReplicasWithoutRest and var size
            ? TimeSpan.FromSeconds(size / ReplicasPerSecond)
            : TimeSpan.Zero;

    /// <summary>
    /// The silos of the control group, which survey for the planner anyway. The next silos of the catalog take the
    /// place of those that are gone, also while the catalog can't change.
    /// </summary>
    public static string[] Surveyors(Catalog catalog, Func<string, bool> isGone) =>
        [
            .. catalog
                .PlacementOf(CatalogGroups.MetaId)!
                .Replicas.Select(static one => one.Silo)
                .Union(catalog.Silos.Select(static one => one.Silo))
                .Where(silo => !isGone(silo))
                .Take(SurveyorCount),
        ];
}
