using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides where replicas go (docs/autopilot.md). Everything here is a pure function of the catalog and of what the silos
/// have reported.
/// <para>
/// The catalog is the desired state: it says where each replica should be, and the groups' leaders carry that out. The
/// planner changes the desired state, a few steps at a time. It keeps nothing from one round to the next, so any leader
/// of the control group can continue where the last one stopped. A plan is written by rules, the most urgent first. Each
/// rule adds steps to a <see cref="PlanDraft"/>, or an obstacle that says why it can't. The rules that only improve the
/// placement each lower a measure that the later ones never raise, so a cluster at rest gets an empty plan.
/// </para>
/// </summary>
internal static partial class ClusterPlanner
{
    private static readonly Action<PlanDraft>[] Rules =
    [
        ReplicationFactorRules.FollowConfiguration,
        FailedMoveTargetRule.Apply,
        ReplacementRules.Repair,
        RebuildRule.Apply,
        ReplicationFactorRules.Grow,
        ReplacementRules.Drain,
        ReplacementRules.RelieveDisks,
        ZoneRule.Apply,
        ReplicationFactorRules.Shrink,
        BalanceRule.Apply,
        SplitRule.Apply,
    ];

    /// <summary>The next steps for a cluster, and what stands in the way of others.</summary>
    public static ClusterPlan Plan(Catalog catalog, Observations seen)
    {
        var picture = new ObservedCluster(catalog, seen);
        var draft = new PlanDraft(picture);
        if (WhyNoSteps(picture) is { } reason)
        {
            draft.Hinder(reason);
        }
        else
        {
            DeadSiloRule.Apply(draft);
            RecordModes(draft);
            if (draft.Settings.Mode is not AutopilotMode.Off)
            {
                Array.ForEach(Rules, rule => rule(draft));
            }

            RecordStuck(draft);
            RecordLacking(draft);
            RecordVotes(draft);
        }

        return draft.Finish([
            .. picture
                .Groups.Where(static group => group is { IsMoving: true, IsAbandoned: false })
                .Select(group => DescribeMove(catalog, group)),
            .. SplitRule.Describe(catalog),
        ]);
    }

    private static string? WhyNoSteps(ObservedCluster picture) =>
        picture.HasMajority
            ? null
            : "nothing is planned, because no majority of the silos that have replicas answers. Start them, or repair "
                + "the network";

    private static void RecordModes(PlanDraft draft)
    {
        var cautious = draft.Silos.Where(silo => silo.Facts?.Mode == (int)draft.Settings.Mode!).ToArray();
        if (draft.Silos.Any(silo => silo.Facts?.Mode > (int)draft.Settings.Mode!))
        {
            draft.Hinder(
                $"the silos differ in RaftOptions.Autopilot, so the most cautious value applies: {draft.Settings.Mode}, on "
                    + string.Join(", ", cautious.Select(static silo => silo.Name))
            );
        }
    }

    // Votes are planned by the leader of the voters' own group, which reports what is in its way.
    private static void RecordVotes(PlanDraft draft)
    {
        foreach (var silo in draft.Silos.Where(static silo => silo.Facts?.Vote is { Obstacle.Length: > 0 }))
        {
            draft.Hinder($"voters: {silo.Facts!.Vote.Obstacle}");
        }
    }

    private static void RecordStuck(PlanDraft draft)
    {
        foreach (var group in draft.Groups.Where(static group => !group.HasStep))
        {
            if (!group.CanDecide && group.Replicas.Any(one => UnregisteredGroups.Lacks(one.Silo.Seen.Report, group.Id)))
            {
                draft.Hinder("no replica can move until the group's silos register its family again", group.Id);
            }
            else if (
                !group.CanDecide
                && draft.Catalog.IsUnfinished(group.Id)
                && group.Staying.All(static silo => silo.IsRunning)
            )
            {
                draft.Hinder("the new group of a split is electing a leader", group.Id);
            }
            else if (!group.CanDecide)
            {
                draft.Hinder(
                    "no replica can move without a leader and a majority. Start the group's silos. If they are lost, "
                        + "'orleans-raft status' names the command that recovers the group",
                    group.Id
                );
            }
            else if (
                group.Replicas.FirstOrDefault(one => one.IsComing && ObservedCluster.IsStuck(group, one)) is { } stuck
            )
            {
                draft.Hinder(
                    $"the copy to {stuck.Silo.Name} is stuck, because that silo can't run the replica now",
                    group.Id
                );
            }
        }
    }

    // The status refers to the plan for each group that lacks a working copy, so the plan must explain each of them.
    private static void RecordLacking(PlanDraft draft)
    {
        var unexplained = draft.Groups.Where(group =>
            group is { HasStep: false, IsMoving: false } && !draft.IsHindered(group.Id)
        );
        foreach (var group in unexplained.ToArray())
        {
            foreach (var reason in group.Replicas.Select(one => WhyLacking(draft, one)).OfType<string>())
            {
                draft.Hinder(reason, group.Id);
            }
        }
    }

    // A silo that is down and not lost yet has an obstacle of its own.
    private static string? WhyLacking(PlanDraft draft, PlannedReplica replica)
    {
        var silo = replica.Silo;
        var disk = ReplicaFindings.WhyNotWriting(silo.Facts);
        return silo.Seen switch
        {
            _ when silo.IsDead && draft.Settings.Mode is AutopilotMode.Off =>
                $"{silo.Name} is lost, and its replica is not replaced while RaftOptions.Autopilot is Off",
            _ when silo.IsDead => $"{silo.Name} is lost, and its replica waits until other moves have ended",
            { IsDown: true } => null,
            _ when disk is not null => $"the replica on {silo.Name} can't write, because its disk {disk}",
            _ when replica.Works => null,
            { Report.Waits: { Length: > 0 } waits } => $"the replica on {silo.Name} waits for that silo: {waits}",
            _ => $"the replica on {silo.Name} does not work: {DescribeFault(replica.Report)}",
        };
    }

    private static string DescribeFault(ReplicaReport? report)
    {
        if (report is null)
        {
            return "that silo does not run it";
        }

        return report.Fault.Length > 0 ? report.Fault.Split('\n')[0] : "it is catching up, or knows no leader";
    }

    private static PlanEvent DescribeMove(Catalog catalog, PlannedGroup group)
    {
        var change = new PlacementChange(
            group.Id,
            SilosOf(static one => one.IsComing),
            SilosOf(static one => one.Placed.IsLeaving)
        );
        var cause = catalog.Events.LastOrDefault(recorded =>
            recorded.Change?.Group == group.Id
            && (
                change.Add.IsEmpty
                    ? recorded.Change.Leave.Intersect(change.Leave).Any()
                    : group.Replicas.Any(one => one.IsComing && recorded.HasAdded(group.Id, one.Placed.Replica.Value))
            )
        );
        cause ??= new(StepKind.Other, "an operator has added or removed a silo, or a data directory was replaced");
        return cause with { Change = change };

        ImmutableArray<string> SilosOf(Func<PlannedReplica, bool> which) =>
            [.. group.Replicas.Where(which).Select(static one => one.Silo.Name)];
    }
}
