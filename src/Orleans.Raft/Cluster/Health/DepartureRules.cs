using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Decides whether a silo can be stopped now, and whether it can be removed for good.</summary>
internal static class DepartureRules
{
    /// <summary>
    /// Why a silo can't be stopped: the <see cref="Diagnosis"/> without it would be "unavailable", or a group or the
    /// membership table would be left with a majority that can't be counted on.
    /// </summary>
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
        var isAnyCut = seen.Silos.Values.Any(static one => ReportedFindings.CutsOf(one.Report).Any());
        var sick = new SlowLinks(seen.Silos.Values.Select(static one => one.Report)).Sick;
        RaftGroupId[] needing =
        [
            .. new ObservedCluster(catalog, seen)
                .Groups.Where(group => Needs(group, silo, CountReliable))
                .Select(static group => group.Id),
        ];
        if (needing.Length > 0)
        {
            yield return $"without it, {MessageText.List(needing.Order(RaftGroupId.Order))} would have no majority of working replicas"
                + (isAnyCut ? " that reach each other" : "")
                + (sick is [] ? "" : $". Replicas on {MessageText.List(sick)} don't count, because of slow answers");
        }
        else if (Diagnosis.OfStop(catalog, seen, silo) is { } finding)
        {
            yield return $"without it, the status would be: {finding.Message.TrimEnd('.')}";
        }

        var reports = seen.Silos.Select(static one => (one.Key, one.Value.Report));
        foreach (var reason in CertificateFindings.WhyNotStop(reports, silo))
        {
            yield return reason;
        }

        var (known, own) = FindVoters(seen, silo);
        var working = seen
            .Silos.Values.Where(static other =>
                other.Report?.Facts is { IsInService: true, Damage.Length: 0, Vote.IsWorking: true } facts
                && ReplicaFindings.WhyNotWriting(facts) is null
            )
            .Select(static other => other.Report!.Facts.Vote.Name)
            .Concat(known.Voters.Where(runsWithoutRaft))
            .Except([own], StringComparer.OrdinalIgnoreCase)
            .ToArray();

        // While votes move, the voters after the move need their majority too.
        foreach (var voters in new[] { known.Voters, known.Staying })
        {
            var left = CountReliable([.. working.Intersect(voters, StringComparer.OrdinalIgnoreCase)]);
            if (voters.Contains(own, StringComparer.OrdinalIgnoreCase) && left <= voters.Count / 2)
            {
                yield return $"without it, only {left} of the {voters.Count} voters of the membership table would work";
                yield break;
            }
        }

        int CountReliable(string[] silos) => CountConnected(Array.FindAll(silos, one => !sick.Contains(one)));

        // The most of some silos that one of them could lead.
        int CountConnected(string[] silos) =>
            !isAnyCut || silos.Length == 0
                ? silos.Length
                : silos.Max(leader =>
                    silos.Count(one => !ReportedFindings.IsCut(leader, one, name => seen[name].Report))
                );
    }

    /// <summary>Why the cluster still needs a silo, or may soon.</summary>
    public static IEnumerable<string> WhyNotRemove(Catalog catalog, Observations seen, string silo)
    {
        var binding = catalog.BindingOf(silo);
        var isDown = seen[silo].IsDown;
        var isHolder = binding is not null && Holders.Includes(binding);
        var held = CatalogGroups
            .Placements(catalog)
            .Where(placement => placement.IsOn(silo))
            .ToLookup(placement => UnregisteredGroups.IsAbandoned(placement, name => seen[name].Report));
        var replicas = held[false].Count();
        if (replicas > 0)
        {
            yield return $"it has {replicas} replicas";
        }

        // Such groups can't move, so their copies get fewer with each silo that is replaced. A copy that stopped earlier
        // lacks later writes, so the most up-to-date log must stay. A silo that does not answer may have any.
        var last = held[true]
            .Where(placement =>
                (seen[silo].Report is null ? (0L, 1L) : EndOf(silo, placement)) is { Item2: > 0 } end
                && !placement.Staying().Any(one => one.Silo != silo && EndOf(one.Silo, placement).CompareTo(end) >= 0)
            )
            .Select(static placement => placement.Group);
        if (last.Any())
        {
            yield return $"no silo that stays is known to have all data of {MessageText.List(last)}, which is not registered any more. "
                + "Register it until the replicas have moved, or stop this silo without its removal to give the data up";
        }

        if (isHolder && !(binding!.IsDead && isDown))
        {
            yield return $"it is a holder, which may be given replicas at any time. {Remedies.StillHolder(silo).Clause}";
        }

        var (known, own) = FindVoters(seen, silo);
        if (known.Voters.Contains(own, StringComparer.OrdinalIgnoreCase))
        {
            yield return "it is a voter of the membership table";
        }
        else if (!isDown && IsListed(seen[silo].Report!.Facts.Vote) && LacksVoters(seen, known))
        {
            yield return "the membership table lacks a voter, or is about to lose one, and may give it a vote at any time. Take it out of "
                + "RaftClusteringOptions.Voters";
        }

        (long, long) EndOf(string name, GroupPlacement placement) =>
            seen[name].Report?.Facts?.IdleGroups.FirstOrDefault(one => one.Group == $"{placement.Group}") is { } idle
                ? (idle.Term, idle.Index)
                : default;
    }

    /// <summary>What a departure that is permitted means for <see cref="UnregisteredGroups"/>; empty if nothing.</summary>
    public static string Remark(Catalog catalog, Observations seen, string silo)
    {
        var families = CatalogGroups
            .Placements(catalog)
            .Where(placement =>
                placement.IsOn(silo)
                && placement.Replicas.Any(one => UnregisteredGroups.Lacks(seen[one.Silo].Report, placement.Group))
            )
            .Select(static placement => placement.Group.Name)
            .Distinct()
            .ToArray();
        return families is []
            ? ""
            : $" That does not cover {MessageText.List(families)}, which some silos don't register: those groups may be left with fewer copies, or without a majority.";
    }

    // A spare gets a vote if there are too few voters, if one dies, or if one has left the list.
    private static bool LacksVoters(Observations seen, VoteReport known) =>
        known.Staying.Count < known.Count
        || seen.Silos.Any(other =>
        {
            var vote = other.Value.Report?.Facts?.Vote;
            return known.Staying.Contains(vote?.Name ?? other.Key, StringComparer.OrdinalIgnoreCase)
                && (other.Value.IsDown || (vote is { Count: > 0 } && !IsListed(vote)));
        });

    private static bool IsListed(VoteReport? vote) =>
        vote?.Candidates.Contains(vote.Name, StringComparer.OrdinalIgnoreCase) is true;

    // A replica that is being copied may get its vote at any moment, so the configuration after the move counts too. A
    // silo that is stopping still answers, and is not counted on. Neither is a damaged silo or replica, which
    // may be emptied at any moment, or a replica that can't write.
    private static bool Needs(PlannedGroup group, string silo, Func<string[], int> countConnected)
    {
        if (group.Replicas.LastOrDefault(one => one.Silo.Name == silo) is not { } own || IsIdle(own))
        {
            return false;
        }

        var others = group
            .Replicas.Where(one =>
                (one.Works || (one.IsVoter && IsIdle(one))) && one.Silo != own.Silo && !group.IsMarked(one)
            )
            .Where(static one => one.Silo.Facts is null or { IsInService: true, Damage.Length: 0 } && CanWrite(one))
            .ToArray();
        var coming = group.Replicas.Count(one =>
            one.IsComing && one.Silo != own.Silo && one.Silo.IsRunning && CanWrite(one)
        );
        return (own.IsVoter && Count(others) <= group.Voters / 2)
            || (
                !own.Placed.IsLeaving
                && Count(others.Where(static one => !one.Placed.IsLeaving)) + coming <= group.Staying.Length / 2
            );

        // A rollback stops one replica of a new family after the other, and must be able to continue.
        bool IsIdle(PlannedReplica replica) => UnregisteredGroups.Lacks(replica.Silo.Seen.Report, group.Id);

        static bool CanWrite(PlannedReplica replica) => ReplicaFindings.WhyNotWriting(replica.Silo.Facts) is null;

        int Count(IEnumerable<PlannedReplica> replicas) =>
            countConnected([.. replicas.Select(static one => one.Silo.Name)]);
    }

    // The voters by the report of a working one if possible, and the silo's name among them.
    private static (VoteReport Known, string Own) FindVoters(Observations seen, string silo)
    {
        var known = seen.Silos.Values.Select(static other => other.Report?.Facts?.Vote).OfType<VoteReport>();
        return (
            known.MaxBy(static vote => (vote.IsWorking, vote.Voters.Count)) ?? new(),
            seen[silo].Report?.Facts?.Vote?.Name ?? silo
        );
    }
}
