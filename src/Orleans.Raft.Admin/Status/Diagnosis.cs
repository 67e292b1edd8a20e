using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>What a silo has found of the cluster, for <see cref="Diagnosis"/>.</summary>
/// <param name="Groups">All groups.</param>
/// <param name="Silos">All silos.</param>
/// <param name="Copies">The findings of the silo's survey.</param>
internal sealed record Situation(IReadOnlyList<GroupView> Groups, IReadOnlyList<SiloView> Silos, CopyFindings Copies)
{
    /// <summary>What the silo's voter has found of the others; null while it knows a leader, or if there is none.</summary>
    public VoterSurvey? Voters { get; init; }

    /// <summary>The membership table has not answered.</summary>
    public bool IsTableSilent { get; init; }

    /// <summary>The voters have answered that no spare runs.</summary>
    public bool LacksSpare { get; init; }

    /// <summary>A silo that has no voter of its own judges the voters by membership.</summary>
    public bool IsTableLost =>
        IsTableSilent
        && (
            Voters is { } found
                ? !found.HasMajority
                : Silos.Count(silo => silo.IsVoter) is > 0 and var voters
                    && Silos.Count(silo => silo is { IsVoter: true, State: SiloState.Live }) <= voters / 2
        );

    /// <summary>What must be done before any command can change the cluster; null if nothing.</summary>
    public Remedy? Precondition =>
        Outages.OfControl(Copies, IsTableSilent ? Voters : null) ?? (IsTableLost ? Remedies.MembershipLost() : null);
}

/// <summary>Finds what is wrong with groups and silos. A cluster without findings is healthy.</summary>
internal static class Diagnosis
{
    // The limit in bytes keeps a large volume from being reported while it still has plenty of room.
    private const double LowDiskShare = 0.1;
    private const long LowDiskBytes = 10L << 30;

    /// <summary>Reports groups and a membership table that have no majority.</summary>
    public static IEnumerable<Finding> OfMajorities(Situation situation)
    {
        var (copies, precondition) = (situation.Copies, situation.Precondition);
        var thrown = precondition is null ? copies.Thrown : [];
        var lost = situation
            .Groups.Where(group => group.Health is GroupHealth.Unavailable)
            .Select(group => group.Id)
            .Except(thrown.Select(command => command.Group.ToString()))
            .ToArray();
        if (lost.Length > 0)
        {
            yield return Finding.Unavailable(
                Describe("No majority is running in", lost)
                    + (copies.IsCatalogStopped ? " That includes the catalog, so the cluster can repair nothing." : ""),
                precondition ?? Remedies.MajorityLost() with { Group = lost is [var only] ? only : null }
            );
        }

        if (situation.IsTableSilent)
        {
            const string Effect = "so no silo can join, leave or be declared dead.";
            yield return situation.IsTableLost
                ? Finding.Unavailable(
                    situation.Voters is { IsFirstStart: true }
                        ? $"The membership table has not been created yet, {Effect}"
                        : $"The membership table has no majority, {Effect}",
                    precondition!
                )
                : Finding.Degraded($"The membership table does not answer, {Effect}", Remedies.Electing());
        }

        foreach (var command in thrown)
        {
            yield return Finding.Unavailable(
                $"{command.Group} has stopped, because its state machine threw on command {command.Offset} of entry {command.Index}.",
                Outages.OfThrown(command)
            );
        }
    }

    /// <summary>Reports groups that have a majority, and lack a leader or a copy.</summary>
    public static IEnumerable<Finding> OfGroups(IReadOnlyList<GroupView> groups, CopyFindings copies)
    {
        var leaderless = groups
            .Where(group => group is { Leader: null, Health: not GroupHealth.Unavailable })
            .ToArray();
        if (leaderless.Length > 0)
        {
            yield return Finding.Degraded(
                Describe("There is no leader in", leaderless.Select(group => group.Id)),
                Remedies.Electing()
            );
        }

        if (groups.Where(group => group.Health is GroupHealth.UnderReplicated).ToArray() is [_, ..] lacking)
        {
            // Silos that are down have findings of their own.
            var causes = copies.Silos.IntersectBy(copies.Answering, one => one.Key).Take(1);
            yield return Finding.Degraded(
                Describe("A working copy is missing in", lacking.Select(group => group.Id))
                    + string.Concat(causes.Select(cause => $" The silo {cause.Key} {cause.Value.TrimEnd('.')}.")),
                Remedies.CopiesLacking()
            );
        }
    }

    /// <summary>Reports replicas that have stopped, and what audits and the silos' checks of their files have found.</summary>
    public static IEnumerable<Finding> OfDamage(IReadOnlyList<GroupView> groups, CopyFindings copies)
    {
        var disputed = groups.Where(group => group.Audit?.Result is RaftAuditResult.Disputed).Select(group => group.Id);
        if (disputed.ToArray() is [var first, ..] all)
        {
            yield return Finding.Degraded(
                Describe("The replicas differ, and no majority agrees, in", all),
                Remedies.Disputed(first)
            );
        }

        var damaged = groups
            .SelectMany(group => (group.Audit?.Damaged ?? []).Select(silo => (group.Id, Silo: silo)))
            .ToArray();
        var faulted = copies
            .Faulted.Where(one => !one.Hangs)
            .Select(one => (Id: one.Group.ToString(), one.Silo))
            .Except(damaged);
        foreach (var (kind, replicas) in new[] { ("damaged", damaged), ("faulted", faulted.ToArray()) })
        {
            foreach (var silo in replicas.GroupBy(one => one.Silo, one => one.Id))
            {
                yield return Finding.Degraded(
                    $"The silo {silo.Key} has a {kind} replica of {Words.List(silo)}.",
                    Remedies.ReplicaDamaged(silo.First(), silo.Key)
                );
            }
        }

        foreach (var silo in copies.Faulted.Where(one => one.Hangs).GroupBy(one => one.Silo, one => $"{one.Group}"))
        {
            yield return Finding.Degraded(
                $"The silo {silo.Key} has a replica of {Words.List(silo)} that hangs.",
                Remedies.Faulted(silo.Key)
            );
        }

        foreach (var (silo, damage) in copies.Directories)
        {
            yield return Finding.Degraded(
                $"The data directory of {silo} is damaged: {damage}.",
                Remedies.DirectoryDamaged(silo)
            );
        }
    }

    public static IEnumerable<Finding> OfSilo(SiloView silo, Situation situation)
    {
        // The cluster does not depend on a silo without replicas and without a vote.
        if ((silo.Replicas > 0 || silo.IsVoter) && OfAbsence(silo, situation) is { } absence)
        {
            yield return absence;
        }

        if (silo.Disk is { FreeBytes: < LowDiskBytes } disk && disk.FreeBytes < disk.TotalBytes * LowDiskShare)
        {
            yield return Finding.Degraded(
                $"The volume of {silo.Name} is nearly full: {disk.FreeBytes >> 20} MiB are free.",
                Remedies.DiskFull(silo.Name)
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
            .Select(silo =>
                Finding.Degraded(
                    $"The silo {silo.Name} did not report its condition in time, so it may have faults that are not shown.",
                    Remedies.SiloSlow(silo.Name)
                )
            );

    /// <summary>Reports queues of streams that reject producers or drop events, or soon will.</summary>
    public static IEnumerable<Finding> OfFullQueues(string[] queues)
    {
        if (queues.Length > 0)
        {
            yield return Finding.Degraded(
                $"Subscribers are so far behind that there is little or no room in {Words.Count(queues.Length, "queue")}: {Words.List(queues)}.",
                Remedies.QueuesFull()
            );
        }
    }

    /// <summary>Reports a silo with replicas in a cluster that has no holder.</summary>
    public static Finding OfNoHolder(SiloView silo) =>
        Finding.Degraded($"The silo {silo.Name} has replicas, and no silo is a holder.", Remedies.NoHolder());

    /// <summary>Reports a silo that keeps replicas without being a holder.</summary>
    public static Finding OfNonHolder(SiloView silo) =>
        silo.IsDraining
            ? Finding.Degraded(
                $"The silo {silo.Name} is being drained, and still has replicas.",
                Remedies.Draining(silo.Name)
            )
            : Finding.Degraded(
                $"The silo {silo.Name} has replicas and is not a holder.",
                Remedies.NotHolder(silo.Name)
            );

    /// <summary>What gives the vote of a silo that is gone a successor, while no spare runs.</summary>
    public static Remedy AdviseSpare(string voter, IEnumerable<SiloView> silos) =>
        silos.FirstOrDefault(silo => silo is { State: SiloState.Live, IsHolder: true, IsVoter: false }) is { } holder
            ? Remedies.VoterNeedsSpare(voter, holder.Name)
            : Remedies.VoterNeedsNewSilo(voter);

    private static Finding? OfAbsence(SiloView silo, Situation situation)
    {
        var (name, copies) = (silo.Name, situation.Copies);

        // Neither an empty directory nor a removal helps while a majority is missing.
        var isIrreplaceable =
            situation.Precondition is not null
            || situation.Groups.Any(group => group.Health is GroupHealth.Unavailable && group.On(name) is not null);
        var isEmpty =
            situation.Voters?.Find(name) is { IsEmpty: true }
            || (copies.Answering.Contains(name) && !copies.Survivors.Any(one => one.Silo == name));
        return silo.State switch
        {
            SiloState.Live
            or SiloState.Joining when isEmpty && isIrreplaceable && situation.Voters is not { IsFirstStart: true } =>
                Finding.Degraded($"The silo {name} runs with an empty data directory.", Remedies.DirectoryLost(name)),
            SiloState.Live when silo.Waits.Length == 0 => null,
            SiloState.Live => Finding.Degraded($"The silo {name} is not ready: {silo.Waits}", Remedies.NotReady(name)),
            SiloState.Joining => Finding.Degraded($"The silo {name} is starting.", Remedies.SiloStarting(name)),
            SiloState.Stopping => Finding.Degraded($"The silo {name} is stopping.", Remedies.StartAgain(name)),
            _ => Finding.Degraded(
                $"The silo {name} {(silo.State is SiloState.Dead ? "is down" : "does not answer")}.",
                isIrreplaceable ? Remedies.StartAgain(name)
                    : silo.IsVoter && situation.LacksSpare ? AdviseSpare(name, situation.Silos)
                    : Remedies.SiloDown(name)
            ),
        };
    }

    private static string Describe(string start, IEnumerable<string> ids) =>
        $"{start} {Words.Count(ids.Count(), "group")}: {Words.List(ids)}.";
}
