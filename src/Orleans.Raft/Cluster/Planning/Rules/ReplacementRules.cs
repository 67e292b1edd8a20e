using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Takes replicas off silos that are dead, are being drained, or are nearly full. A replica leaves only together with
/// its successor, unless the group has its replication factor of working replicas without it
/// (docs/safety/history.md#autopilot).
/// </summary>
internal static class ReplacementRules
{
    /// <summary>Replaces the replicas of dead silos, also in groups that have a move under way.</summary>
    public static void Repair(PlanDraft draft)
    {
        foreach (var group in draft.Groups.Where(static group => group.IsOpen))
        {
            if (
                group.Replicas.FirstOrDefault(static one =>
                    one is { IsVoter: true, Placed.IsLeaving: false, Silo.IsDead: true }
                ) is
                { } lost
            )
            {
                Replace(draft, StepKind.Repair, group, lost.Silo, $"{lost.Silo.Name} is lost");
            }
        }
    }

    /// <summary>Empties the silos that are to hold no replicas.</summary>
    public static void Drain(PlanDraft draft)
    {
        foreach (var group in draft.Groups.Where(static group => group is { IsOpen: true, IsMoving: false }))
        {
            var silo = group.Staying.FirstOrDefault(silo =>
                !silo.IsDead && Holders.IsDrained(silo.Binding) && draft.HasSlot(silo, StepKind.Drain)
            );
            if (silo is not null)
            {
                var why = silo.Binding.IsRetired ? "was removed" : "has RaftOptions.HoldsReplicas = false";
                Replace(draft, StepKind.Drain, group, silo, $"{silo.Name} {why}");
            }
        }
    }

    /// <summary>Moves replicas off nearly full disks, the largest first, until the disks will have room.</summary>
    public static void RelieveDisks(PlanDraft draft)
    {
        foreach (var silo in draft.Silos.Where(static silo => silo is { IsRunning: true, IsFull: true }))
        {
            var reason = $"the disk of {silo.Name} is more than 90 % full";
            var groups = draft
                .Groups.Where(group =>
                    group is { IsOpen: true, IsMoving: false, Placement.IsPinned: false } && group.IsOn(silo)
                )
                .OrderByDescending(static group => group.Bytes);
            foreach (var group in groups.TakeWhile(_ => silo.IsFull && draft.HasSlot(silo, StepKind.Relieve)))
            {
                Replace(draft, StepKind.Relieve, group, silo, reason);
            }
        }
    }

    /// <summary>Replaces a group's replica on a silo, or records why that is impossible.</summary>
    /// <param name="draft">The plan.</param>
    /// <param name="kind">What it is for.</param>
    /// <param name="group">The group, which must be open.</param>
    /// <param name="silo">The silo of a staying replica.</param>
    /// <param name="reason">Why the replica must go.</param>
    public static void Replace(PlanDraft draft, StepKind kind, PlannedGroup group, PlannedSilo silo, string reason)
    {
        PlannedSilo[] others = [.. group.Staying.Except([silo])];
        var choice = ReplicaTargetChoice.For(draft, kind, group, others);
        var isSpare =
            group.Replicas.Count(one => one.Works && !one.Placed.IsLeaving && one.Silo != silo)
            >= CountNeeded(draft, kind, group);

        // Replicas that an operator has added are not given up for a silo that may return. The control group gets its
        // spare replicas back by itself, unless it is pinned.
        var mayLapse = choice.IsExhausted && (kind is StepKind.Drain || (kind is StepKind.Repair && group.IsControl));
        if (isSpare && (mayLapse || draft.HasSurplus(group)))
        {
            draft.Move(kind, group, [], [silo], $"{reason}, and the group has replicas enough without it");
        }
        else if (choice.Silo is not { } target)
        {
            if (choice.Obstacle is { } obstacle)
            {
                draft.Hinder($"{reason}, but its replica can't move: {obstacle}", group.Id);
            }
        }
        else if (kind is StepKind.Relieve && target.CountInZone(others) > silo.CountInZone(others))
        {
            draft.Hinder($"{reason}, but no holder with room is in a zone that the group needs", group.Id);
        }
        else
        {
            draft.Move(kind, group, [target], [silo], reason);
        }
    }

    // The replicas that must remain if one leaves without a successor. A higher factor that is configured counts before
    // the catalog has it. Only a drain takes the control group below three, so that a cluster can shrink to one silo.
    private static int CountNeeded(PlanDraft draft, StepKind kind, PlannedGroup group)
    {
        var configured = draft
            .Silos.Where(static silo => silo.IsHolder)
            .SelectMany(static silo => silo.Facts?.Factors.AsEnumerable() ?? []);
        var needed = draft
            .Targets.Select(static target => KeyValuePair.Create(target.Family, target.Factor))
            .Concat(configured)
            .Where(family => group.IsControl || family.Key == group.Family)
            .Select(static family => family.Value)
            .DefaultIfEmpty(draft.FactorOf(group))
            .Max();
        return kind is StepKind.Drain ? needed : Math.Max(needed, draft.FactorOf(group));
    }
}
