using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Spreads each group over the zones. A replica moves only to a zone that has fewer of the group's other replicas than
/// its own. A silo without a zone counts as a zone of its own.
/// </summary>
internal static class ZoneRule
{
    /// <summary>Adds the rule's steps.</summary>
    public static void Apply(PlanDraft draft)
    {
        foreach (var group in draft.Groups.Where(static group => group is { IsOpen: true, IsMoving: false }))
        {
            var crowded = group.Staying.MaxBy(silo =>
                (silo.CountInZone(group.Staying), draft.HasSlot(silo, StepKind.Spread), silo.LoadOf(group.Family))
            )!;
            if (crowded.CountInZone(group.Staying) > 1)
            {
                Spread(draft, group, crowded);
            }
        }
    }

    private static void Spread(PlanDraft draft, PlannedGroup group, PlannedSilo crowded)
    {
        PlannedSilo[] others = [.. group.Staying.Except([crowded])];
        var (count, zone) = (crowded.CountInZone(others), crowded.Binding.Zone);
        var choice = TargetChoice.For(draft, StepKind.Spread, group, others);
        if (choice.Silo is { } target && target.CountInZone(others) < count && !group.Placement.IsPinned)
        {
            if (group.IsAtEase && draft.HasSlot(crowded, StepKind.Spread))
            {
                draft.Move(
                    StepKind.Spread,
                    group,
                    [target],
                    [crowded],
                    $"{count + 1} of its replicas are in zone {zone}"
                );
            }
        }
        else if (choice != default && others.Length - count <= group.Staying.Length / 2)
        {
            var why = group.Placement.IsPinned
                ? "they were placed by hand. Move one, or call UnpinGroupAsync"
                : "no other zone has a settled holder with room for one";
            draft.Hinder($"a failure of zone {zone} would take the majority of the replicas: {why}", group.Id);
        }
    }
}
