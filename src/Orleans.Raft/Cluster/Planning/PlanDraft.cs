using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// A plan while the rules write it. Each step is counted into the silos' load at once, so later steps take account of
/// earlier ones.
/// </summary>
/// <param name="picture">The cluster.</param>
internal sealed class PlanDraft(ObservedCluster picture)
{
    /// <summary>Most steps in one plan.</summary>
    public const int MaxSteps = 16;

    private readonly List<PlannedStep> _steps = [];
    private readonly HashSet<RaftGroupId> _hindered = [];
    private readonly OrderedDictionary<string, List<RaftGroupId>> _obstacles = new(StringComparer.Ordinal);
    private readonly Dictionary<string, FamilyTarget> _targets = picture.Catalog.Families.ToDictionary(
        static family => family.Name,
        family =>
            picture.Catalog.TargetOf(family.Name)
            ?? new(family.Name, family.ReplicationFactor, family.ReplicationFactor),
        StringComparer.Ordinal
    );

    /// <inheritdoc cref="ObservedCluster.Catalog"/>
    public Catalog Catalog => picture.Catalog;

    /// <inheritdoc cref="ObservedCluster.Settings"/>
    public PlacementSettings Settings => picture.Settings;

    /// <inheritdoc cref="ObservedCluster.Silos"/>
    public PlannedSilo[] Silos => picture.Silos;

    /// <inheritdoc cref="ObservedCluster.Groups"/>
    public PlannedGroup[] Groups => picture.Groups;

    /// <summary>The families' replication factors.</summary>
    public IReadOnlyCollection<FamilyTarget> Targets => _targets.Values;

    /// <summary>The plan takes no more steps.</summary>
    public bool IsFull => _steps.Count >= MaxSteps;

    /// <summary>
    /// A silo with replicas that is away or has only just started; null if there is none. A rolling restart looks like
    /// this from its first stop until after its last start, and must cause no move.
    /// </summary>
    public PlannedSilo? Unsteady =>
        Silos.FirstOrDefault(static silo => silo is { IsOccupied: true, IsDead: false, IsSettled: false });

    /// <summary>The replicas that a group needs. The control group is as fault-tolerant as any family.</summary>
    public int FactorOf(PlannedGroup group) =>
        group.IsControl
            ? Targets.Select(static target => target.Factor).Append(CatalogGroups.DefaultReplicationFactor).Max()
            : _targets[group.Family].Factor;

    /// <summary>The replicas that a group gets if there are holders enough.</summary>
    public int WantedBy(PlannedGroup group) =>
        Math.Max(FactorOf(group), group.IsControl ? ClusterPlanner.CountKeptReplicas(Catalog) : 0);

    /// <summary>Whether a group has too many replicas because its factor was lowered, not because some were added.</summary>
    public bool HasSurplus(PlannedGroup group) =>
        !group.Placement.IsPinned
        && group.Staying.Length > WantedBy(group)
        && Targets.Any(target =>
            (group.IsControl || target.Family == group.Family) && group.Staying.Length <= target.Highest
        );

    /// <summary>Whether a silo can take part in a further move. Moves that can wait leave half of the slots to others.</summary>
    public bool HasSlot(PlannedSilo silo, StepKind kind) =>
        silo.IsDead || silo.Moves < (CanWait(kind) ? Math.Max(1, Settings.MovesPerSilo / 2) : Settings.MovesPerSilo);

    /// <summary>Adds a step. False if it has to wait; that is then an obstacle, unless the plan is only full.</summary>
    public bool Add(PlanEvent described, params ImmutableArray<CatalogStep> steps)
    {
        if (CanWait(described.Kind) && Unsteady is { } silo)
        {
            var state = silo.IsRunning ? "has run for" : "is lost, or has returned and run for";
            Hinder(
                $"steps that are not urgent wait until {silo.Name} {state} RaftOptions.SettleTime",
                described.Change?.Group
            );
            return false;
        }

        if (IsFull)
        {
            return false;
        }

        _steps.Add(new(described, steps));
        return true;
    }

    /// <summary>Adds a step that moves replicas of a group.</summary>
    /// <param name="kind">What it is for.</param>
    /// <param name="group">The group.</param>
    /// <param name="add">Silos that get a replica.</param>
    /// <param name="leave">Silos whose replica goes.</param>
    /// <param name="reason">Why.</param>
    public void Move(StepKind kind, PlannedGroup group, PlannedSilo[] add, PlannedSilo[] leave, string reason)
    {
        var change = new PlacementChange(
            group.Id,
            [.. add.Select(static silo => silo.Name)],
            [.. leave.Select(static silo => silo.Name)]
        );
        Add(
            new(kind, reason) { Change = change, FirstReplica = group.Placement.NextReplica },
            new CatalogStep.Move(change)
        );
        group.HasStep = true;
        foreach (
            var (silo, sign) in add.Select(static silo => (silo, 1)).Concat(leave.Select(static silo => (silo, -1)))
        )
        {
            silo.Count(group.Family, sign);
            silo.PendingBytes += sign * group.Bytes;
            silo.Moves += add.Length > 0 ? 1 : 0;
        }
    }

    /// <summary>Adds a step that gives a family another replication factor, by which the later rules go.</summary>
    public void SetFactor(FamilyTarget former, int factor, string reason)
    {
        var target = former with { Factor = factor, Highest = Math.Max(former.Highest, factor) };
        if (Add(new(StepKind.Factor, reason), new CatalogStep.SetTarget(target)))
        {
            _targets[target.Family] = target;
        }
    }

    /// <summary>Records an obstacle. Groups with the same reason share one.</summary>
    public void Hinder(string reason, RaftGroupId? group = null)
    {
        _obstacles.TryAdd(reason, []);
        var groups = _obstacles[reason];
        if (group is { } id && (groups.Count == 0 || groups[^1] != id))
        {
            groups.Add(id);
            _hindered.Add(id);
        }
    }

    /// <summary>Whether an obstacle names a group.</summary>
    public bool IsHindered(RaftGroupId group) => _hindered.Contains(group);

    /// <summary>The finished plan.</summary>
    public ClusterPlan Finish(ImmutableArray<PlanEvent> underWay) =>
        new(
            Settings.Mode!.Value,
            Catalog.Version,
            [.. _steps],
            underWay,
            [
                .. _obstacles.Select(static one => new PlanObstacle(
                    one.Key,
                    [.. one.Value.Distinct().Order(RaftGroupId.Order)]
                )),
            ]
        );

    private static bool CanWait(StepKind kind) =>
        kind is StepKind.Factor or StepKind.Spread or StepKind.Shrink or StepKind.Balance or StepKind.Split;
}
