using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Recognizes groups that the code does not register, as after the rollback of a release that added a provider.
/// <para>
/// A silo runs only the replicas of the families that it registers. Its other replicas are <em>idle</em>: their data is
/// intact, and returns with the registration. A group that lacks its majority because of idle replicas is therefore not
/// lost, and must never be recovered. A group is <em>abandoned</em> if none of its silos that answer registers it. It has
/// no callers then, and can't move, so it must not keep a silo from stopping or leaving.
/// </para>
/// </summary>
internal static class UnregisteredGroups
{
    /// <summary>Whether a silo has answered, and does not register a group's family.</summary>
    public static bool Lacks(SiloReport? report, RaftGroupId group) =>
        group != CatalogGroups.MetaId && report?.Facts is { } facts && !facts.Factors.ContainsKey(group.Name);

    /// <summary>The silos of a group's idle replicas, except for replicas that are known to have no vote yet.</summary>
    /// <param name="placement">The group.</param>
    /// <param name="running">The reports of its replicas that run.</param>
    /// <param name="reportOf">A silo's report; null if it has not answered.</param>
    public static string[] FindIdle(
        GroupPlacement placement,
        IEnumerable<ReplicaReport> running,
        Func<string, SiloReport?> reportOf
    )
    {
        var voters = running.MaxBy(static report => report.Applied)?.Voters;
        return
        [
            .. placement
                .Replicas.Where(one =>
                    Lacks(reportOf(one.Silo), placement.Group) && voters?.Contains(one.Replica.Value) is not false
                )
                .Select(static one => one.Silo)
                .Distinct(),
        ];
    }

    /// <summary>Whether some of a group's silos answer, and none of those registers it.</summary>
    public static bool IsAbandoned(GroupPlacement placement, Func<string, SiloReport?> reportOf) =>
        placement.Replicas.Any(one => Lacks(reportOf(one.Silo), placement.Group))
        && placement.Replicas.All(one => reportOf(one.Silo) is not { } report || Lacks(report, placement.Group));

    /// <summary>One finding for each family that has idle replicas.</summary>
    public static IEnumerable<Finding> Diagnose(
        IEnumerable<GroupPlacement> groups,
        Func<string, SiloReport?> reportOf
    ) =>
        from placement in groups
        from replica in placement.Replicas
        where Lacks(reportOf(replica.Silo), placement.Group)
        group (placement, replica.Silo) by placement.Group.Name into family
        let silos = family.Select(static one => one.Silo).Distinct().Order(StringComparer.Ordinal)
        select Finding.Degraded(
            family.All(one => IsAbandoned(one.placement, reportOf))
                ? $"The data of {family.Key} can't be used or backed up, because {family.Key} is not registered on {MessageText.List(silos)}. It is kept, and nothing is lost."
                : $"The replicas of {family.Key} on {MessageText.List(silos)} don't run, because {family.Key} is not registered there. Calls to groups that lack a majority without them fail.",
            Remedies.Unregistered(family.Key, FamilySettings.RegistrationOf(family.Key))
        );
}
