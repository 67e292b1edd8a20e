namespace Orleans.Raft.ClusterSimulation;

/// <summary>Whether a cluster has healed: by what its silos really have, and by what they report.</summary>
internal static class Health
{
    /// <summary>How long healing may take after the last fault.</summary>
    public static readonly TimeSpan Limit = Seconds(300);

    // Workloads and operators bring these about on purpose, in a cluster that is whole.
    private static readonly string[] OfWorkloads =
    [
        Remedies.Restore("").Kind,
        Remedies.ExpiryPaused().Kind,
        Remedies.IndexFailing().Kind,
        Remedies.QueuesFull().Kind,
        Remedies.BackupOverdue().Kind,
        Remedies.BackupFailing().Kind,
        Remedies.BackupDamaged().Kind,
        Remedies.BackupPlaceShared().Kind,
        Remedies.IncrementsOverdue().Kind,
    ];

    public static Task AwaitAsync(SimCluster cluster) =>
        cluster.World.UntilAsync("the cluster does not heal", LimitOf(cluster.Mix), async () =>
            WhyNotWhole(cluster) ?? await WhyNotWellAsync(cluster)
        );

    // A split that copies and deletes one row per page needs thousands of pages, and each waits for a commit.
    private static TimeSpan LimitOf(Mix mix) => mix.SplitPageBytes <= 512 ? 3 * Limit : Limit;

    /// <summary>Null if all silos run, and each group has a leader and all its replicas, with nothing under way.</summary>
    public static string? WhyNotWhole(SimCluster cluster)
    {
        if (
            cluster.Present.FirstOrDefault(static one =>
                one.Silo is not { IsActive: true } || one.Disk.Content.IsDamaged
            ) is
            { } down
        )
        {
            return $"{down.Name} is not active, or its directory is damaged";
        }

        if (
            cluster
                .Active.Select(static silo => silo.Local.GetHealth() with { Closure = null })
                .FirstOrDefault(static one => !one.IsReady) is
            { } unready
        )
        {
            return unready.Describe();
        }

        return
            cluster.Catalog is not { } catalog
            || catalog.Families.Length < cluster.Active.First().Services.GetServices<RaftGroupFamily>().Count()
            ? "a family has not been created"
            : CatalogGroups
                .Placements(catalog)
                .Select(one => WhyNotWhole(cluster, catalog, one) is { } why ? $"{one.Group} {why}" : null)
                .FirstOrDefault(static why => why is not null);
    }

    /// <summary>Requires that the replicas of each group have the same state at the same entry.</summary>
    public static async Task CompareReplicasAsync(SimCluster cluster)
    {
        foreach (var group in CatalogGroups.All(cluster.Catalog!))
        {
            await cluster.World.UntilAsync($"the replicas of {group} do not agree", Limit, async () =>
            {
                var sums = await cluster.InsistAsync($"{group} has no checksums", silo =>
                    silo.Local.Management.GetChecksumsAsync(group, default)
                );
                var differ = sums.Where(static one => one.Sha256 is not null)
                    .GroupBy(static one => one.Applied)
                    .Any(static same => same.DistinctBy(static one => one.Sha256).Count() > 1);

                // An audit has yet to find an injected row.
                return differ && !cluster.Injected.HasFlag(Fault.WrongRow)
                        ? throw new ViolationException($"the replicas of {group} differ: {string.Join(", ", sums)}")
                    : IsDisputed(cluster, group)
                    || sums.All(one => one.Sha256 is not null && one.Sha256 == sums[0].Sha256)
                        ? null
                    : string.Join(", ", sums);
            });
        }
    }

    /// <summary>
    /// If an intact replica was replaced or a wrong one copied, no majority may be left to show which rows are right.
    /// </summary>
    public static bool IsDisputed(SimCluster cluster, RaftGroupId group) =>
        cluster.Injected.HasFlag(Fault.WrongRow)
        && cluster.Catalog!.Audits.GetValueOrDefault(group)?.Outcome is AuditOutcome.Disputed;

    // The autopilot grows no pinned group, and none from one replica to two. The status rightly keeps reporting those.
    private static bool IsAnyLeftShort(SimCluster cluster) =>
        CatalogGroups
            .Placements(cluster.Catalog!)
            .Any(one =>
                one.IsPinned
                    ? one.Replicas.Length < Math.Min(Math.Max(cluster.Mix.Factor, 3), CountHolders(cluster))
                    : (one.Replicas.Length, CountHolders(cluster)) == (1, 2)
            );

    // A pinned control group may also lack one of the replicas with which it began, if the plan says so.
    private static bool NamesPin(RaftPlan plan) =>
        plan.Obstacles.Any(static one =>
            one.Groups.Contains(CatalogGroups.MetaId.ToString())
            && one.Reason.Contains("exist: they were placed by hand", StringComparison.Ordinal)
        );

    private static int CountHolders(SimCluster cluster) => cluster.Present.Count(static one => one.HoldsReplicas);

    private static string? WhyNotWhole(SimCluster cluster, Catalog catalog, GroupPlacement placement)
    {
        foreach (var placed in placement.Replicas)
        {
            var machine = cluster[placed.Silo];
            if (placed.IsLeaving || machine.IsGone || !machine.HoldsReplicas || placed.Store != machine.Disk.Content.Id)
            {
                return $"has yet to give up its replica on {placed.Silo}";
            }

            if (
                machine.Silo!.Local.Opened.Groups.ReplicaOf(placement.Group)
                    is not { IsVoter: true, Fault: null, IsQuarantined: false } replica
                || replica.Id != placed.Replica
            )
            {
                return $"has no working replica on {placed.Silo}";
            }
        }

        var factor = Math.Min(cluster.Mix.Factor, CountHolders(cluster));

        // The autopilot adds a second replica only together with a third, unless the factor is two.
        factor = factor == 2 && (cluster.Mix.Factor > 2 || placement.Group == CatalogGroups.MetaId) ? 1 : factor;
        return placement.Replicas.Length < factor && !placement.IsPinned
                ? $"has {placement.Replicas.Length} of {factor} replicas"
            : catalog.IsUnfinished(placement.Group) ? "is still being split off"
            : !placement.Replicas.Any(one =>
                cluster[one.Silo].Silo!.Local.Opened.Groups.ReplicaOf(placement.Group)!.IsLeader
            )
                ? "has no leader"
            : null;
    }

    private static async Task<string?> WhyNotWellAsync(SimCluster cluster)
    {
        var (health, plan) = await cluster.InsistAsync("the cluster gives no status", static async silo =>
            (
                await silo.Local.GetHealthWithClusterAsync(default),
                await silo.Local.Management.Plans.GetPlanAsync(default)
            )
        );
        var level = cluster.Present.Min(static one => one.FeatureLevel);

        var findings = health.Findings.Where(one =>
            !OfWorkloads.Contains(one.Kind)
            && !(one.Kind == Remedies.FewCopies("").Kind && IsAnyLeftShort(cluster))
            && !(one.Kind == Remedies.Pinned().Kind && (IsAnyLeftShort(cluster) || NamesPin(plan)))
            // Nobody removes the holders that are gone, and the others may be fewer than the factor.
            && !(
                one.Kind == Remedies.SiloDown("").Kind
                && cluster[one.Silo!].IsGone
                && one.Message.Contains("fewer copies", StringComparison.Ordinal)
            )
            && !(
                one.Kind == Remedies.Disputed("").Kind
                && health.Cluster.Disputed.All(group => IsDisputed(cluster, group))
            )
        );
        return findings.Any() ? health.Advise()
            : plan.UnderWay.Length + plan.Advised.Length > 0 ? $"the autopilot is not done: {plan}"
            : cluster.Catalog!.FeatureLevel < level ? $"the feature level has not risen to {level}"
            : null;
    }
}
