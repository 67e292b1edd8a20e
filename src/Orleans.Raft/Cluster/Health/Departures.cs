using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Decides whether a silo can be stopped now, and whether it can be removed for good.</summary>
internal static class Departures
{
    /// <summary>Why a stop of a silo would take a majority from a group or from the membership table.</summary>
    /// <param name="catalog">The catalog.</param>
    /// <param name="seen">A new round of requests to all silos.</param>
    /// <param name="silo">The silo.</param>
    /// <param name="runsWithoutRaft">Whether the silo of a name runs, and has no Raft storage that could report.</param>
    public static IEnumerable<string> WhyNotStop(
        Catalog catalog,
        Observations seen,
        string silo,
        Func<string, bool> runsWithoutRaft
    )
    {
        RaftGroupId[] needing =
        [
            .. new ClusterPicture(catalog, seen)
                .Groups.Where(group => Needs(group, silo))
                .Select(static group => group.Id),
        ];
        if (needing.Length > 0)
        {
            yield return $"without it, {CopyFindings.List([.. needing.Order(RaftGroupId.Order)])} would have no majority of working replicas";
        }

        var (voters, own) = FindVoters(seen, silo);
        var working = seen
            .Silos.Values.Where(static other => other.Report?.Facts is { IsInService: true, Vote.IsWorking: true })
            .Select(static other => other.Report!.Facts.Vote.Name)
            .Concat(voters.Where(runsWithoutRaft))
            .Concat(
                seen.Silos.Where(static other => IsOlderAndReady(other.Value.Report)).Select(static other => other.Key)
            )
            .Intersect(voters, StringComparer.OrdinalIgnoreCase)
            .Count(voter => !voter.Equals(own, StringComparison.OrdinalIgnoreCase));
        if (voters.Contains(own, StringComparer.OrdinalIgnoreCase) && working <= voters.Length / 2)
        {
            yield return $"without it, only {working} of the {voters.Length} voters of the membership table would work";
        }
    }

    /// <summary>Why the cluster still needs a silo, or may soon.</summary>
    public static IEnumerable<string> WhyNotRemove(Catalog catalog, Observations seen, string silo)
    {
        var (binding, isDown) = (catalog.BindingOf(silo), seen[silo].IsDown);
        var isHolder = binding is not null && Holders.Includes(binding);
        if (CatalogGroups.Placements(catalog).Count(placement => placement.IsOn(silo)) is var replicas and > 0)
        {
            yield return $"it has {replicas} replicas";
        }

        if (isHolder && !(binding!.IsDead && isDown))
        {
            yield return "it is a holder, which may be given replicas at any time. Set RaftOptions.HoldsReplicas to "
                + "false on it, or call RemoveSiloAsync";
        }

        var (voters, own) = FindVoters(seen, silo);
        if (voters.Contains(own, StringComparer.OrdinalIgnoreCase))
        {
            yield return "it is a voter of the membership table";
        }
    }

    // A replica that is being copied may get its vote at any moment, so the configuration after the move counts too. A
    // silo that is stopping still answers, and is not counted on.
    private static bool Needs(PlannedGroup group, string silo)
    {
        if (group.Replicas.LastOrDefault(one => one.Silo.Name == silo) is not { } own)
        {
            return false;
        }

        var others = group
            .Replicas.Where(one => one.Works && one.Silo != own.Silo && one.Silo.Facts?.IsInService is not false)
            .ToArray();
        var coming = group.Replicas.Count(one => one.IsComing && one.Silo != own.Silo && one.Silo.IsRunning);
        return (own.IsVoter && others.Length <= group.Voters / 2)
            || (
                !own.Placed.IsLeaving
                && others.Count(static one => !one.Placed.IsLeaving) + coming <= group.Staying.Length / 2
            );
    }

    // Older binaries don't report on their voter, and a rolling upgrade must be able to go on.
    private static bool IsOlderAndReady(SiloReport? report) => report is { Facts: null, Waits.Length: 0 };

    // The voters by the report of a working one if possible, and the silo's name among them.
    private static (string[] Voters, string Own) FindVoters(Observations seen, string silo)
    {
        var known = seen.Silos.Values.Select(static other => other.Report?.Facts?.Vote).OfType<VoteReport>();
        return (
            [.. known.MaxBy(static vote => (vote.IsWorking, vote.Voters.Count))?.Voters ?? []],
            seen[silo].Report?.Facts?.Vote?.Name ?? silo
        );
    }
}
