using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Decides which silos vote (docs/safety/voters.md#moving-votes). A pure function of the catalog of the voters'
/// group and of what the silos have reported.
/// <para>
/// Every silo that its own <c>Voters</c> name is an eligible silo: it listens, and registers with the group. An
/// eligible silo with a replica of the group is a voter, and any other one is a spare. A vote moves as any replica
/// does: the planner changes the catalog, and the group's leader carries that out. There are two reasons for a move. A
/// dead voter is replaced by any spare, whatever the lists say. All other moves follow the configuration, and wait
/// until the silos have agreed on it for <c>SettleTime</c>. A voter keeps its vote unless a spare is strictly better,
/// so a group at rest gets no step.
/// </para>
/// </summary>
internal static class VoterPlanner
{
    // A new replica gets this long to catch up, however short DeadAfter is.
    private static readonly TimeSpan LeastCatchUpTime = TimeSpan.FromSeconds(30);

    /// <summary>The next step for the voters' group, or what stands in its way.</summary>
    /// <param name="picture">The group.</param>
    /// <param name="unchangedFor">How long the catalog has had the same placement.</param>
    public static VoterPlan Plan(ObservedVoters picture, TimeSpan unchangedFor)
    {
        var left = Array.Find(picture.All, static one =>
            one
                is {
                    IsPlaced: false,
                    Seen.Report: null,
                    Binding: { IsRetired: false, FeatureLevel: < FeatureLevels.OfVoters }
                }
        );
        var plan = Decide(picture, unchangedFor) with { SetAside = left?.Name };
        var resting = Array.FindAll(picture.All, static one => one is { IsResting: true, IsRunning: true });
        return plan.Move is null && resting.Length > 0
            ? plan with
            {
                Obstacle =
                    $"{Name(resting)} did not catch up, and gets no vote for a while. Check that it reaches the voters, "
                    + $"and restart it{(plan.Obstacle is null ? "" : $". Meanwhile {plan.Obstacle}")}",
            }
            : plan;
    }

    /// <summary>The spares that run, with the one first that is the best successor of a voter.</summary>
    /// <param name="picture">The group.</param>
    /// <param name="others">The voters that stay.</param>
    public static IEnumerable<EligibleVoter> RankSpares(ObservedVoters picture, EligibleVoter[] others) =>
        picture
            .All.Where(static one => one is { IsSpare: true, IsRunning: true })
            .OrderBy(one =>
                (
                    one.IsResting,
                    one.IsRemoved,
                    -others.Count(other => other.Lists(one)),
                    one.CountInZone(others),
                    one.Declines
                )
            );

    /// <summary>What a silo's report shows. A silo whose replica has faulted is of no more use than one that is down.</summary>
    public static SiloObservation Observe(SiloReport? report)
    {
        if (
            report is { Facts: { Failure.Length: 0, IsRestoring: false } }
            && report.Replicas.Any(static replica => replica.Fault.Length > 0)
        )
        {
            report = report.Clone();
            report.Facts.Failure = "its replica has faulted";
        }

        return new SiloObservation(report, IsGone: report is null);
    }

    private static VoterPlan Decide(ObservedVoters picture, TimeSpan unchangedFor)
    {
        // A restored voter removes its own replica and adds it again. In between, the group only seems to lack one.
        if (
            picture.Leader is null
            || picture.Settings.Mode is AutopilotMode.Off
            || picture.All.Any(static one =>
                one.Seen.Report?.Facts is { IsRestoring: true } && !one.Seen.IsDown && !one.IsPlaced
            )
        )
        {
            return new();
        }

        var plan = picture.IsMoving ? Redirect(picture, unchangedFor) : RepairOrFollow(picture);
        if (picture.Settings.Mode is AutopilotMode.On)
        {
            return plan with { Steps = [.. RecordDeaths(picture), .. plan.Steps] };
        }

        if (plan.Move is null)
        {
            return plan;
        }

        return VoterPlan.Wait($"{plan.Move}, once RaftOptions.Autopilot is On for all silos in Voters");
    }

    // The record lets a later leader go on at once, also in the rolling restart that takes the dead out of the list.
    private static IEnumerable<CatalogStep> RecordDeaths(ObservedVoters picture) =>
        picture
            .All.Where(one => one.Binding.IsDead ? one.IsRunning : one.IsPlaced && picture.IsDead(one))
            .Select(static one => new CatalogStep.SetDead(one.Name, !one.Binding.IsDead));

    private static VoterPlan RepairOrFollow(ObservedVoters picture)
    {
        var living = Array.FindAll(picture.Voters, one => !picture.IsDead(one));
        EligibleVoter[] concerned =
        [
            .. living,
            .. picture.All.Where(one => !one.IsPlaced && !one.Seen.IsDown && living.Any(voter => voter.Lists(one))),
        ];
        var lists = concerned.Where(static one => one.List is not null).GroupBy(static one => one.List).ToArray();
        var agreed = lists is [var only] ? only.First().Vote : null;

        // A group that is about to shrink needs no successors.
        var repair = agreed?.Count < picture.Voters.Length ? new() : Repair(picture, living);
        var next = repair;
        if (repair.Move is null)
        {
            next = agreed is null ? WaitForAgreement(concerned) : Follow(picture, agreed, concerned);
        }

        // New silos that ask for more voters hold nothing up, since no voter lists them. But they wait for that.
        var newcomers = Array.FindAll(picture.All, one =>
            one is { IsSpare: true, IsRunning: true } && one.Vote!.Count > agreed?.Count
        );
        if (next.Move is not null)
        {
            return next;
        }

        if (repair.Obstacle is not null)
        {
            return repair;
        }

        if (next.Obstacle is null && newcomers.Length > 0)
        {
            return WaitForAgreement([.. concerned, .. newcomers]);
        }

        return next;
    }

    private static VoterPlan WaitForAgreement(EligibleVoter[] silos)
    {
        var lists = silos.Where(static one => one.List is not null).GroupBy(static one => one.List);
        return VoterPlan.Wait(
            "the voters follow RaftClusteringOptions.Voters and VoterCount once the silos agree on them. They have "
                + string.Join("; ", lists.Select(static same => $"{same.Key} on {Name(same)}"))
        );
    }

    // Needs no agreement: without the dead voter, the others may be unable to restart with a new list.
    private static VoterPlan Repair(ObservedVoters picture, EligibleVoter[] living)
    {
        var dead = Array.Find(picture.Voters, picture.IsDead);
        if (dead is null && int.IsOddInteger(picture.Voters.Length))
        {
            return new();
        }

        var reason = dead is null ? $"there are only {picture.Voters.Length} voters" : $"{dead.Name} is lost";
        return FindSuccessor(picture, living) is { } spare
            ? Move([spare], dead is null ? [] : [dead], reason)
            : VoterPlan.Wait(
                $"{reason}, and no spare has run for RaftOptions.SettleTime. Start a silo listed in its own Voters"
            );
    }

    private static EligibleVoter? FindSuccessor(ObservedVoters picture, EligibleVoter[] others) =>
        RankSpares(picture, others).FirstOrDefault(one => !one.IsResting && picture.IsSettled(one));

    // A move can get stuck on a silo that was to stay or to come. That silo's place goes to a spare, or back to a voter
    // that was to leave.
    private static VoterPlan Redirect(ObservedVoters picture, TimeSpan unchangedFor)
    {
        var isOverdue = unchangedFor >= picture.Settings.DeadAfter && unchangedFor >= LeastCatchUpTime;
        var lost = Array.Find(picture.Voters, picture.IsDead)
            ?? Array.Find(picture.Voters, one => isOverdue && Lags(picture, one));
        if (lost is null)
        {
            return new();
        }

        if (picture.IsDead(lost))
        {
            return CallOff(picture, lost, $"{lost.Name} is lost");
        }

        return CallOff(picture, lost, $"{lost.Name} does not catch up") with
        {
            Lagging = lost.IsRunning ? lost.Binding : null,
        };
    }

    private static VoterPlan CallOff(ObservedVoters picture, EligibleVoter lost, string reason)
    {
        if (FindSuccessor(picture, [.. picture.Voters.Except([lost])]) is { } spare)
        {
            return Move([spare], [lost], reason);
        }

        var leaving = Array.FindAll(picture.All, picture.CanStay);

        // The only vote must not end up on a silo that no list names, so that move is undone as a whole.
        if (picture.Voters.Length == 1 && leaving.Length > 0)
        {
            return Keep(leaving, picture.IsComing(lost) ? [lost] : [], reason);
        }

        if (Array.Find(leaving, static one => one.IsRunning) is { } kept)
        {
            return Keep([kept], [lost], reason);
        }

        if (picture.IsComing(lost) && picture.Voters.Length > 1)
        {
            return Move([], [lost], reason);
        }

        return VoterPlan.Wait($"{reason}, and there is no spare. Start a silo listed in its own Voters");
    }

    private static VoterPlan Keep(EligibleVoter[] kept, EligibleVoter[] leave, string reason) =>
        new()
        {
            Steps =
            [
                .. kept.Select(static one => new CatalogStep.Keep(CatalogGroups.MetaId, one.Leaving!.Replica)),
                .. leave.Length == 0 ? [] : Move([], leave, reason).Steps,
            ],
            Move = $"the membership table stays on {Name(kept)}: {reason}",
        };

    private static bool Lags(ObservedVoters picture, EligibleVoter silo) =>
        picture.IsComing(silo)
        && !(
            silo.Seen.Report?.Replicas.FirstOrDefault() is { Applied: > 0 and var applied }
            && applied + MembershipPlanner.MaxLag >= picture.Leader!.Applied
        );

    private static VoterPlan Follow(ObservedVoters picture, VoteReport agreed, EligibleVoter[] concerned)
    {
        var spares = Array.FindAll(concerned, static one =>
            one is { IsSpare: true, IsRunning: true, IsResting: false }
        );
        var chosen = Choose(picture, agreed, [.. picture.Voters, .. spares]);
        var add = chosen.Except(picture.Voters).ToArray();
        var leave = picture.Voters.Except(chosen).ToArray();
        var list = VoterList.Describe(agreed.Candidates, agreed.Count);
        var isListed = chosen.All(one => agreed.Candidates.Contains(one.Name));

        // Fewer voters must all be listed and alive: silos find the group only through their lists.
        var isUnfit = chosen.Count < picture.Voters.Length && (!isListed || chosen.Any(picture.IsDead));
        if (isUnfit || (add.Length == 0 && leave.Length == 0))
        {
            var present = picture.Voters.Where(one => !picture.IsDead(one)).Concat(spares);
            var absent = string.Join(", ", agreed.Candidates.Except(present.Select(static one => one.Name)));
            return !isUnfit && isListed && chosen.Count == agreed.Count
                ? new()
                : VoterPlan.Wait($"the voters are {Name(picture.Voters)}, and {list} are to vote. Start {absent}");
        }

        var unsettled = Array.FindAll(picture.All, one =>
            one.IsPlaced
                ? !picture.IsDead(one) && !picture.IsSettled(one)
                : agreed.Candidates.Contains(one.Name) && MayBeRestarting(picture, one)
        );
        return unsettled.Length > 0
            ? VoterPlan.Wait($"the voters change once {Name(unsettled)} have run for RaftOptions.SettleTime")
            : Move(add, leave, ExplainChoice(picture, agreed, leave) ?? $"{list} are to vote");
    }

    // A spare may be the last silo of a rolling restart. But one that stays away must not hold up the others.
    private static bool MayBeRestarting(ObservedVoters picture, EligibleVoter spare)
    {
        if (spare.IsRunning)
        {
            return !picture.IsSettled(spare);
        }

        if (spare.Seen.IsDown)
        {
            return spare.Seen.DownFor < picture.Settings.SettleTime;
        }

        return spare.Vote?.ListedTicks < picture.Settings.SettleTime.Ticks;
    }

    // The number of voters never becomes even, and falls only if the configuration says so.
    private static List<EligibleVoter> Choose(ObservedVoters picture, VoteReport agreed, EligibleVoter[] pool)
    {
        var count = Math.Min(agreed.Count, Math.Max(picture.Voters.Length, VoterList.LargestCount(pool.Length)));
        var chosen = new List<EligibleVoter>();
        while (chosen.Count < count)
        {
            chosen.Add(
                pool.Except(chosen)
                    .MinBy(one =>
                        (
                            picture.IsDead(one),
                            !agreed.Candidates.Contains(one.Name),
                            one.IsRemoved,
                            one.CountInZone(chosen),
                            one.Declines,
                            !one.IsPlaced,
                            !picture.IsLeader(one)
                        )
                    )!
            );
        }

        return chosen;
    }

    // Null if the list itself is the reason.
    private static string? ExplainChoice(ObservedVoters picture, VoteReport agreed, EligibleVoter[] leave)
    {
        if (agreed.Count != picture.Voters.Length || leave.Any(one => !agreed.Candidates.Contains(one.Name)))
        {
            return null;
        }

        if (leave.All(static one => one.Declines))
        {
            return $"RaftOptions.HoldsReplicas is false on {Name(leave)}";
        }

        return "that spreads the voters over more zones";
    }

    private static VoterPlan Move(EligibleVoter[] add, EligibleVoter[] leave, string reason)
    {
        var change = new PlacementChange(
            CatalogGroups.MetaId,
            [.. add.Select(static one => one.Name)],
            [.. leave.Select(static one => one.Name)]
        );
        return new()
        {
            // The group's feature level follows the silos that are in service.
            Steps =
            [
                .. add.Where(static one => one.Binding.IsRetired).Select(static one => new CatalogStep.Admit(one.Name)),
                new CatalogStep.Move(change),
            ],
            Move = $"the membership table {PlanEvent.DescribeMove(change.Add, change.Leave)}: {reason}",
        };
    }

    private static string Name(IEnumerable<EligibleVoter> silos) =>
        string.Join(", ", silos.Select(static one => one.Name).Order(StringComparer.Ordinal));
}
