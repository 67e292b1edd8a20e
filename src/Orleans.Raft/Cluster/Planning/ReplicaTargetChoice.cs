using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>The silo that gets a group's next replica, or why there is none.</summary>
/// <param name="Silo">The silo; null if there is none now.</param>
/// <param name="Obstacle">Why there is none; null if the candidates are only busy with other moves.</param>
internal readonly record struct ReplicaTargetChoice(PlannedSilo? Silo, string? Obstacle)
{
    private const string NoHolder = "every other holder is lost or has a replica of the group. Start another holder";

    /// <summary>There is no candidate, and there will be none until a holder joins or returns.</summary>
    public bool IsExhausted { get; private init; }

    /// <summary>
    /// Chooses among the settled holders with room: in the zone that has the fewest of the group's other replicas, the
    /// one with the fewest replicas of the family. Lost and missing copies are made wherever that is possible now. Other
    /// moves wait for a holder in the best zone.
    /// </summary>
    /// <param name="draft">The plan.</param>
    /// <param name="kind">What the replica is for.</param>
    /// <param name="group">The group.</param>
    /// <param name="others">The silos on which the group's other replicas will be.</param>
    public static ReplicaTargetChoice For(PlanDraft draft, StepKind kind, PlannedGroup group, PlannedSilo[] others)
    {
        var isUrgent = kind is StepKind.Redirect or StepKind.Repair or StepKind.Grow;
        var limit = isUrgent || kind is StepKind.Drain ? PlannedSilo.Full : PlannedSilo.Comfortable;
        var free = FreeHolders(draft, group).Except(others).ToArray();
        var able = free.Where(silo => !silo.IsRunning || (silo.CanRun(group) && silo.HasRoom(group, limit))).ToArray();
        if (able.Length == 0)
        {
            return free.Length == 0
                ? new(null, NoHolder) { IsExhausted = true }
                : new(null, DescribeUnable(free, group));
        }

        var ranked =
            isUrgent && able.Any(static silo => silo.IsSettled) ? [.. able.Where(static silo => silo.IsSettled)] : able;
        var fewest = ranked.Min(silo => silo.CountInZone(others));
        var best = ranked.Where(silo => silo.CountInZone(others) == fewest).ToArray();
        return best.Any(static silo => silo.IsSettled)
            ? new(
                best.Where(silo => silo.IsSettled && draft.HasSlot(silo, kind))
                    .MinBy(silo => (silo.LoadOf(group.Family), silo.Total)),
                null
            )
            : new(null, $"{best[0].Name} can take it after it has run for RaftOptions.SettleTime");
    }

    /// <summary>The holders that are not lost, and have no replica of a group.</summary>
    public static IEnumerable<PlannedSilo> FreeHolders(PlanDraft draft, PlannedGroup group) =>
        draft.Silos.Where(silo => silo is { IsHolder: true, IsDead: false } && !group.IsOn(silo));

    private static string DescribeUnable(PlannedSilo[] free, PlannedGroup group) =>
        free.FirstOrDefault(silo => !silo.CanRun(group)) is { } unaware
            ? $"{unaware.Name} could take it, but is not configured with {group.Family}"
            : "the disks of the holders that could take it are too full. Add disk space or another holder";
}
