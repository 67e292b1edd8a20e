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
        var count = crowded.CountInZone(others);
        var zone = crowded.Binding.Zone;
        var choice = ReplicaTargetChoice.For(draft, StepKind.Spread, group, others);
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
            OnMajorityInZone(draft, group, crowded);
        }
    }

    // The control group begins on all founders, whatever their zones. Of four in three zones, it is safer on three.
    private static void OnMajorityInZone(PlanDraft draft, PlannedGroup group, PlannedSilo crowded)
    {
        var risk = $"a failure of zone {crowded.Binding.Zone} would take the majority of the replicas";
        var zones = group.Staying.DistinctBy(static silo => silo.Binding.Zone).Count();
        if (group is { IsControl: true, IsAtEase: true } && group.Staying.Length > draft.WantedBy(group) && zones > 2)
        {
            draft.Move(StepKind.Spread, group, [], [crowded], risk);
        }
        else if (group.Placement.IsPinned)
        {
            draft.Hinder($"{risk}: they were placed by hand. {Remedies.Pinned().Clause}", group.Id);
        }
        else
        {
            draft.Hinder($"{risk}: no other zone has a settled holder with room for one", group.Id);
        }
    }
}
