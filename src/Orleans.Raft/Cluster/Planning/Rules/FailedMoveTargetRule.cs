using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Ends moves whose target has died or run out of disk space. The copy goes to another silo. If there is none, the
/// replica that was to leave stays.
/// </summary>
internal static class FailedMoveTargetRule
{
    /// <summary>Adds the rule's steps.</summary>
    public static void Apply(PlanDraft draft)
    {
        foreach (var group in draft.Groups.Where(static group => group is { IsOpen: true, IsMoving: true }))
        {
            var lost = group.Replicas.FirstOrDefault(static one =>
                one.IsComing && (one.Silo.IsDead || one.Silo.Facts is { IsShort: true })
            );
            if (lost is not null)
            {
                Redirect(draft, group, lost.Silo);
            }
        }
    }

    private static void Redirect(PlanDraft draft, PlannedGroup group, PlannedSilo lost)
    {
        var reason = $"{lost.Name} was to get a replica, and {(lost.IsDead ? "is lost" : "its disk is full")}";
        var choice = ReplicaTargetChoice.For(draft, StepKind.Redirect, group, [.. group.Staying.Except([lost])]);
        var leaving = group.Replicas.Where(static one => one.Placed.IsLeaving).ToArray();
        if (choice.Silo is { } target)
        {
            draft.Move(StepKind.Redirect, group, [target], [lost], reason);
        }
        else if (choice.Obstacle is null)
        {
            group.HasStep = true;
        }
        else if (leaving.FirstOrDefault(static one => one.Works) is { } kept)
        {
            var change = new PlacementChange(group.Id, [], [lost.Name]);
            group.HasStep = true;
            kept.Silo.Count(group.Family, 1);
            draft.Add(
                new(StepKind.Redirect, $"{reason}, so the replica on {kept.Silo.Name} stays") { Change = change },
                new CatalogStep.Keep(group.Id, kept.Placed.Replica),
                new CatalogStep.Move(change)
            );
        }
        else if (leaving.Length == 0)
        {
            draft.Move(StepKind.Redirect, group, [], [lost], reason);
        }
        else
        {
            draft.Hinder($"{reason}, but {choice.Obstacle}", group.Id);
        }
    }
}
