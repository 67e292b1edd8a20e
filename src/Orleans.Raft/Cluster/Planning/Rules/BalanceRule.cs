using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Evens out each family's replicas over the holders. A replica moves to a silo that has at least two fewer, and never
/// to a zone that has more of its group. Each such move lowers the sum of the squares of the silos' counts, so the moves
/// come to an end. The control group is not balanced.
/// </summary>
internal static class BalanceRule
{
    /// <summary>Adds the rule's steps.</summary>
    public static void Apply(PlanDraft draft)
    {
        PlannedSilo[] holders = [.. draft.Silos.Where(static silo => silo is { IsHolder: true, IsRunning: true })];
        foreach (
            var family in draft.Groups.Where(static group => !group.IsControl).GroupBy(static group => group.Family)
        )
        {
            var loads = holders.Select(silo => silo.LoadOf(family.Key)).DefaultIfEmpty().ToArray();
            if (loads.Max() - loads.Min() >= 2)
            {
                new Family(draft, family.Key, holders, [.. family]).Balance();
            }
        }
    }

    private sealed class Family(PlanDraft draft, string name, PlannedSilo[] holders, PlannedGroup[] groups)
    {
        // For each silo the groups that it could give away: first those that it does not lead, then the smallest.
        private readonly ILookup<PlannedSilo, PlannedGroup> _offered = groups
            .Where(group => group.IsAtEase && group.Staying.Length == draft.FactorOf(group))
            .SelectMany(static group => group.Staying.Select(silo => (Silo: silo, Group: group)))
            .OrderBy(static one => (one.Silo == one.Group.Leader, one.Group.Bytes))
            .ToLookup(static one => one.Silo, static one => one.Group);

        private IEnumerable<PlannedSilo> Targets =>
            holders.Where(silo => silo.IsSettled && silo.CanRun(groups[0])).OrderBy(silo => (Load(silo), silo.Total));

        public void Balance()
        {
            while (!draft.IsFull && FindMove() is var (group, source, target))
            {
                var reason =
                    $"{source.Name} has {Load(source)} replicas of {name}, and {target.Name} has {Load(target)}";
                draft.Move(StepKind.Balance, group, [target], [source], reason);
            }

            if (groups.All(static group => group is { IsOpen: true, IsMoving: false }) && !draft.IsFull && !TryDetour())
            {
                Explain();
            }
        }

        private int Load(PlannedSilo silo) => silo.LoadOf(name);

        private bool IsFree(PlannedSilo silo) => draft.HasSlot(silo, StepKind.Balance);

        // Waits for a busy silo instead of using a much worse one, whose replica would have to move again.
        private (PlannedGroup Group, PlannedSilo Source, PlannedSilo Target)? FindMove()
        {
            int? leastBusy = null;
            foreach (var target in Targets.TakeWhile(target => !(Load(target) > leastBusy + 1)))
            {
                int? mostBusy = null;
                var sources = holders
                    .Where(source => Load(source) >= Load(target) + 2)
                    .OrderByDescending(silo => (Load(silo), silo.Total));
                foreach (var source in sources.TakeWhile(source => !(Load(source) < mostBusy)))
                {
                    if (FindGroup(source, target) is not { } group)
                    {
                        continue;
                    }

                    if (IsFree(source) && IsFree(target))
                    {
                        return (group, source, target);
                    }

                    mostBusy ??= Load(source);
                    leastBusy ??= Load(target);
                }
            }

            return null;
        }

        private PlannedGroup? FindGroup(PlannedSilo source, PlannedSilo target, PlannedGroup? except = null) =>
            _offered[source]
                .FirstOrDefault(group =>
                    group != except
                    && !group.HasStep
                    && !group.IsOn(target)
                    && target.CountInZone(group.Staying, source) <= source.CountInZone(group.Staying, source)
                    && target.HasRoom(group, PlannedSilo.Comfortable)
                );

        // Zones may forbid every direct move from a full silo to an empty one, and allow it by way of a third. The
        // third silo gives a replica away now, and then has two fewer than the full one.
        private bool TryDetour()
        {
            var targets = Targets.ToArray();
            var detours =
                from target in targets
                from third in targets
                where Load(third) == Load(target) + 1
                let sources = holders.Where(source => Load(source) > Load(third)).ToArray()
                where sources.Length > 0
                let given = FindGroup(third, target)
                where given is not null && sources.Any(source => FindGroup(source, third, given) is not null)
                select (Group: given, Third: third, Target: target);
            if (holders.All(IsFree) && detours.FirstOrDefault() is { Group: not null } found)
            {
                var reason =
                    $"it makes way on {found.Third.Name} for a replica of {name} that zones keep off {found.Target.Name}";
                draft.Move(StepKind.Balance, found.Group, [found.Target], [found.Third], reason);
                return true;
            }

            return false;
        }

        // Unequal zones and groups that were placed by hand leave differences too, but those are as intended.
        private void Explain()
        {
            var most = holders.Max(Load);
            foreach (var silo in holders.Where(silo => Load(silo) <= most - 2))
            {
                string? obstacle = null;
                if (!silo.CanRun(groups[0]))
                {
                    obstacle = $"{silo.Name} gets no replicas of {name}, because it is not configured with it";
                }
                else if (!silo.IsSettled)
                {
                    obstacle = $"{silo.Name} gets its share of replicas after it has run for RaftOptions.SettleTime";
                }
                else if (!groups.Any(group => !group.IsOn(silo) && silo.HasRoom(group, PlannedSilo.Comfortable)))
                {
                    obstacle = $"{silo.Name} gets no further replicas, because its disk would be more than 80 % full";
                }

                if (obstacle is not null)
                {
                    draft.Hinder(obstacle);
                }
            }
        }
    }
}
