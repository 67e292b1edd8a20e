namespace Orleans.Raft.Admin;

/// <summary>Finds what is wrong with groups and silos. A cluster without findings is healthy.</summary>
internal static class Diagnosis
{
    // The limit in bytes keeps a large volume from being reported while it still has plenty of room.
    private const double LowDiskShare = 0.1;
    private const long LowDiskBytes = 10L << 30;

    public static IEnumerable<Finding> OfGroups(IReadOnlyList<GroupView> groups)
    {
        var by = groups.ToLookup(group => group.Health, group => group.Id);
        if (by.Contains(GroupHealth.Unavailable))
        {
            yield return new(
                Verdict.Unavailable,
                Describe("No majority is running in", by[GroupHealth.Unavailable]),
                "Start the silos that are down. If their data is lost for good, run 'orleans-raft group recover'."
            );
        }

        var leaderless = groups
            .Where(group => group is { Leader: null, Health: not GroupHealth.Unavailable })
            .ToArray();
        if (leaderless.Length > 0)
        {
            yield return new(
                Verdict.Degraded,
                Describe("There is no leader in", leaderless.Select(group => group.Id)),
                "An election takes a few seconds. If this persists, check the network between the silos."
            );
        }

        if (by.Contains(GroupHealth.UnderReplicated))
        {
            yield return new(
                Verdict.Degraded,
                Describe("A working copy is missing in", by[GroupHealth.UnderReplicated]),
                "Start the silos that are down, and do not stop another one. 'orleans-raft autopilot plan' shows what the cluster repairs by itself."
            );
        }

        static string Describe(string start, IEnumerable<string> ids) =>
            $"{start} {Words.Count(ids.Count(), "group")}: {Words.List(ids)}.";
    }

    /// <summary>Reports what audits and the silos' checks of their files have found.</summary>
    public static IEnumerable<Finding> OfDamage(
        IReadOnlyList<GroupView> groups,
        IEnumerable<(string Silo, string Damage)> directories
    )
    {
        const string Repair =
            "The autopilot rebuilds it while it is On and a majority is intact. Check the silo's disk.";
        var disputed = groups.Where(group => group.Audit?.Result is RaftAuditResult.Disputed).Select(group => group.Id);
        if (disputed.ToArray() is [var first, ..] all)
        {
            yield return new(
                Verdict.Degraded,
                $"The replicas differ, and no majority agrees, in {Words.Count(all.Length, "group")}: {Words.List(all)}.",
                $"Nothing is repaired. Run 'orleans-raft group show {first}', and decide by the evidence that "
                    + "'orleans-raft autopilot events' names which replicas to re-create."
            );
        }

        var damaged = groups.SelectMany(group => (group.Audit?.Damaged ?? []).Select(silo => (group.Id, Silo: silo)));
        foreach (var silo in damaged.GroupBy(one => one.Silo, one => one.Id))
        {
            yield return new(
                Verdict.Degraded,
                $"The silo {silo.Key} has a damaged replica of {Words.List(silo)}.",
                Repair
            );
        }

        foreach (var (silo, damage) in directories)
        {
            yield return new(Verdict.Degraded, $"The data directory of {silo} is damaged: {damage}.", Repair);
        }
    }

    public static IEnumerable<Finding> OfSilo(SiloView silo)
    {
        // The cluster does not depend on a silo without replicas and without a vote.
        var isNeeded = silo.Replicas > 0 || silo.IsVoter;
        if (isNeeded && silo.State is not SiloState.Live)
        {
            yield return silo.State switch
            {
                SiloState.Joining => new(Verdict.Degraded, $"The silo {silo.Name} is starting.", "Wait for it."),
                SiloState.Stopping => new(Verdict.Degraded, $"The silo {silo.Name} is stopping.", "Start it again."),
                _ => new(
                    Verdict.Degraded,
                    $"The silo {silo.Name} {(silo.State is SiloState.Dead ? "is down" : "does not answer")}.",
                    $"Start it again. If it is gone for good, run 'orleans-raft silo remove {silo.Name}'."
                        + (silo.IsVoter ? " Its vote needs a spare: a running silo listed in its own Voters." : "")
                ),
            };
        }
        else if (isNeeded && silo.Waits.Length > 0)
        {
            yield return new(Verdict.Degraded, $"The silo {silo.Name} is not ready: {silo.Waits}", "See its log.");
        }

        if (silo.Disk is { FreeBytes: < LowDiskBytes } disk && disk.FreeBytes < disk.TotalBytes * LowDiskShare)
        {
            yield return new(
                Verdict.Degraded,
                $"The volume of {silo.Name} is nearly full: {disk.FreeBytes >> 20} MiB are free.",
                "Enlarge the volume, or add a silo. Never delete files in the data directory."
            );
        }
    }

    /// <summary>
    /// Reports live silos whose own report is missing, since it is the only source of their faults. Silos in other states
    /// are judged by <see cref="OfSilo"/>.
    /// </summary>
    public static IEnumerable<Finding> OfUnreported(IEnumerable<SiloView> silos) =>
        silos
            .Where(silo => silo.State is SiloState.Live)
            .Select(silo => new Finding(
                Verdict.Degraded,
                $"The silo {silo.Name} did not report its condition in time, so it may have faults that are not shown.",
                "If this persists, check its processor load, its disk and its log."
            ));

    /// <summary>Reports queues of streams that reject producers or drop events, or soon will.</summary>
    public static IEnumerable<Finding> OfFullQueues(string[] queues)
    {
        if (queues.Length > 0)
        {
            yield return new(
                Verdict.Degraded,
                $"Subscribers are so far behind that there is little or no room in {Words.Count(queues.Length, "queue")}: {Words.List(queues)}.",
                "'orleans-raft stream list' shows the lagging streams. Fix their subscribers, or raise RaftStreamOptions.MaxQueueBytes."
            );
        }
    }

    /// <summary>Reports a silo that keeps replicas without being a holder.</summary>
    public static Finding OfNonHolder(SiloView silo) =>
        silo.IsDraining
            ? new(
                Verdict.Degraded,
                $"The silo {silo.Name} is being drained, and still has replicas.",
                "Do not stop it yet. 'orleans-raft autopilot plan' shows the moves, or what is in their way. If the "
                    + $"autopilot is not on, run 'orleans-raft silo drain {silo.Name}'."
            )
            : new(
                Verdict.Degraded,
                $"The silo {silo.Name} has replicas and is not a holder.",
                $"Run 'orleans-raft silo add {silo.Name}' if it has a persistent volume, or else "
                    + $"'orleans-raft silo drain {silo.Name}'."
            );

    /// <summary>Reports a membership table that does not answer.</summary>
    public static Finding OfSilentVoters(IReadOnlyList<SiloView> silos)
    {
        var voters = silos.Where(silo => silo.IsVoter).ToArray();
        var hasMajority = voters.Length == 0 || voters.Count(silo => silo.State is SiloState.Live) > voters.Length / 2;
        return new(
            hasMajority ? Verdict.Degraded : Verdict.Unavailable,
            "The membership table does not answer, so no silo can join, leave or be declared dead.",
            "Start the voters that are down. If they all run, wait for them to elect a leader."
        );
    }
}
