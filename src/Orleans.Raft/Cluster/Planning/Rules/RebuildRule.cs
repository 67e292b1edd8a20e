using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Replaces damaged replicas (docs/safety/damage.md#rebuilding). The new replica is made on another silo if one can
/// take it now. Otherwise it is made in place, in two steps, because a store has one replica of a group at most: the
/// damaged replica leaves, and the group gets a new one once it has.
/// </summary>
internal static class RebuildRule
{
    /// <summary>Adds the rule's steps.</summary>
    public static void Apply(PlanDraft draft)
    {
        foreach (var (group, left) in FindVacated(draft))
        {
            Refill(draft, group, left);
        }

        foreach (var group in draft.Groups)
        {
            if (group.IsDisputed)
            {
                draft.Hinder(
                    "replicas differ and no majority agrees, so none is rebuilt or moved for balance",
                    group.Id
                );
            }
            else if (group.IsOpen && FindDamaged(draft, group) is var (replica, damage))
            {
                Rebuild(draft, group, replica, damage);
            }
        }
    }

    // The first step's event is the record that a replica is owed. That also holds for a group that is pinned, or has
    // more replicas than its factor, which no other rule would give one.
    private static IEnumerable<(PlannedGroup Group, string Left)> FindVacated(PlanDraft draft) =>
        draft
            .Catalog.Events.Where(static step => step.Change is not null)
            .Reverse()
            .DistinctBy(static step => step.Change!.Group)
            .Where(static step => step is { Kind: StepKind.Rebuild, Change.Add.IsEmpty: true })
            .Join(
                draft.Groups,
                static step => step.Change!.Group,
                static group => group.Id,
                (step, group) => (step, group)
            )
            .Where(static one => one.group.Placement.NextReplica == one.step.FirstReplica)
            .Select(static one => (one.group, one.step.Change!.Leave[0]));

    private static void Refill(PlanDraft draft, PlannedGroup group, string left)
    {
        if (group is { IsOpen: true, IsMoving: false })
        {
            var choice = ReplicaTargetChoice.For(draft, StepKind.Repair, group, group.Staying);
            if (choice.Silo is { } target)
            {
                draft.Move(StepKind.Rebuild, group, [target], [], "a damaged replica has left it");
            }
            else if (choice.Obstacle is { } obstacle)
            {
                draft.Hinder($"a damaged replica has left, but no new one can be made: {obstacle}", group.Id);
            }
        }
        else if (group.CanDecide && Array.Find(draft.Silos, silo => silo.Name == left) is { } silo)
        {
            // Keeps a slot for the copy, so that few groups are short of a voting replica at a time.
            silo.Moves++;
        }
    }

    // While a replica is being copied, it is the only one of its group that is judged.
    private static (PlannedReplica Replica, string Damage)? FindDamaged(PlanDraft draft, PlannedGroup group)
    {
        var isCopying = group.Replicas.Any(static one => one.IsComing);
        foreach (var replica in group.Replicas.Where(one => !one.Placed.IsLeaving && one.IsComing == isCopying))
        {
            if (DescribeDamage(draft, group, replica) is { } damage)
            {
                var evidence = replica.Report!.Evidence is { Length: > 0 } file ? $". Evidence: {file}" : "";
                return (replica, $"the replica on {replica.Silo.Name} {damage}{evidence}");
            }

            // The silo of the damaged replica can take the copy once that replica has left.
            if (replica is { IsComing: true, Silo.IsDead: true } && group.Replicas.Any(IsDamagedAndLeaving))
            {
                return (replica, $"{replica.Silo.Name} was to replace a damaged replica, and is lost");
            }
        }

        return null;
    }

    private static bool IsDamagedAndLeaving(PlannedReplica replica) =>
        replica is { Placed.IsLeaving: true, Report: { Damage.Length: > 0 } or { StoppedEntry: > 0 } };

    // A state machine that throws on a command that a majority has applied has met a damaged state.
    private static string? DescribeDamage(PlanDraft draft, PlannedGroup group, PlannedReplica replica)
    {
        if (replica.Report is { Damage.Length: > 0 } damaged)
        {
            return damaged.Damage;
        }

        if (
            replica is { IsVoter: true, Report: { StoppedEntry: > 0 and var entry, Evidence.Length: > 0 } }
            && group.Replicas.Count(one => one.Works && one.Report!.Applied >= entry) > group.Voters / 2
            && !draft.Catalog.SkippedBy(group.Id).Any(skipped => skipped.Index == entry)
        )
        {
            return $"has failed on entry {entry}, which a majority has applied";
        }

        return null;
    }

    // A silo with a damaged directory keeps it until the group can do without it, which is only after this rebuild. But
    // its store may stop at any time, so it counts only against a replica that has faulted, whose vote is lost anyway.
    private static bool Counts(PlannedSilo silo, PlannedReplica damaged) =>
        silo.IsRunning
        || (damaged.Report is { Fault.Length: > 0 } && silo.Facts is { IsInService: true, Damage.Length: > 0 });

    private static void Rebuild(PlanDraft draft, PlannedGroup group, PlannedReplica replica, string reason)
    {
        var silo = replica.Silo;
        if (!group.IsSafeWithout(silo.Name, other => Counts(other, replica)))
        {
            draft.Hinder($"the damaged replica on {silo.Name} stays until a majority works without it", group.Id);
            return;
        }

        var choice = ReplicaTargetChoice.For(draft, StepKind.Repair, group, [.. group.Staying.Except([silo])]);
        if (choice.Silo is { } target)
        {
            draft.Move(StepKind.Rebuild, group, [target], [silo], reason);
        }
        else if (choice.Obstacle is null)
        {
            group.HasStep = true;
        }
        else if (!silo.IsDead && !(silo is { IsHolder: true, IsSettled: true, IsFull: false } && silo.CanRun(group)))
        {
            draft.Hinder(
                $"the damaged replica on {silo.Name} can be rebuilt in place once that silo is a holder with room that has "
                    + $"run for RaftOptions.SettleTime. It can't move: {choice.Obstacle}",
                group.Id
            );
        }
        else if (draft.HasSlot(silo, StepKind.Rebuild))
        {
            draft.Move(StepKind.Rebuild, group, [], [silo], reason);
            silo.Moves++;
        }
    }
}
