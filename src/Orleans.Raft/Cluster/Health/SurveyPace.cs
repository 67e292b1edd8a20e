using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// When a silo of a large cluster may leave out rounds of its <see cref="CopySurvey"/>. A round brings a report on every
/// replica, so at a fixed interval the cluster's traffic would grow with the square of its size. A silo therefore rests
/// for a time that grows with the number of replicas, and keeps its last findings meanwhile.
/// <para>
/// It rests when all is well, and when a lack has lasted and every group has a majority, as during a repair. The rest
/// ends when the silo learns of something that may have changed its findings much. Moves do not end it, because a repair
/// has thousands of them. The silos of the control group never rest, since the planner runs on one of them.
/// </para>
/// </summary>
internal sealed class SurveyPace
{
    private const int MostReplicasWithoutRest = 5000;
    private const double ReplicasPerSecond = 1000;
    private const double LongestRestSeconds = 60;

    // Longer than replicas need to start, so that a passing lack is not reported for a whole rest.
    private static readonly TimeSpan LastingLack = TimeSpan.FromSeconds(10);

    // The first of the rounds that have all found a lack in an unchanged cluster.
    private (Catalog Asked, TimeSpan Began)? _lack;

    /// <summary>How long a silo rests in a cluster with so many replicas.</summary>
    public static TimeSpan RestAfter(int replicas) =>
        replicas <= MostReplicasWithoutRest
            ? TimeSpan.Zero
            : TimeSpan.FromSeconds(Math.Min(replicas / ReplicasPerSecond, LongestRestSeconds));

    /// <summary>Whether no silo has started or changed, no group was added, and no replica was found damaged.</summary>
    public static bool IsUnchanged(Catalog asked, Catalog now) =>
        ReferenceEquals(asked, now)
        || (
            asked.Silos.SequenceEqual(now.Silos)
            && asked.Families.Sum(static family => family.Count) == now.Families.Sum(static family => family.Count)
            && now.Audits.Values.All(audit =>
                (audit.Damaged.IsEmpty && audit.Outcome is not AuditOutcome.Disputed)
                || asked.Audits.GetValueOrDefault(audit.Group)?.Time == audit.Time
            )
        );

    /// <summary>Takes a round, and returns whether a rest may follow it.</summary>
    public bool MayRest(CopyFindings findings, Catalog asked, TimeSpan began)
    {
        _lack =
            findings.IsWell ? null
            : _lack is { } first && IsUnchanged(first.Asked, asked) ? first
            : (asked, began);
        return findings.IsWell || (findings.WithoutMajority.IsEmpty && began - _lack?.Began >= LastingLack);
    }
}
