using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides which groups are split (docs/autopilot.md#splitting-groups). A split halves a group's slots.
/// The new group's replicas are on the same silos at first, so that both groups have a majority together;
/// <see cref="BalanceRule"/> spreads them later.
/// </summary>
internal static class SplitRule
{
    /// <summary>A group of this size is split while its family has fewer groups than there are holders.</summary>
    public const long SpreadBytes = 64 << 20;

    // The splits of one family at once. A group above LoneBytes waits until no other is under way.
    private const int MaxAtOnce = 4;
    private const long LoneBytes = 256 << 20;

    // A follower's loop has less work than its leader's, and the last round of splits may double the groups once more.
    private const int ReplicasPerProcessor = 4;

    /// <summary>The size of its rows above which a group is split.</summary>
    public static long LimitOf(long maxGroupBytes, int groups, int holders) =>
        groups < holders ? Math.Min(maxGroupBytes, SpreadBytes) : maxGroupBytes;

    /// <summary>
    /// The groups that a family needs for its holders, whatever its size and load. Writes cost least in one group,
    /// where they all share entries and syncs. But one group can't use more holders than it has replicas, and grains
    /// that are placed with its leader would all run on one silo.
    /// </summary>
    public static int CountNeeded(int holders, int factor, bool placesGrains) =>
        holders > factor || placesGrains ? Math.Clamp(holders, 1, SlotMap.Count) : 1;

    /// <summary>The slots that a split gives away.</summary>
    public static SlotRange UpperHalfOf(SlotRange slots) => SlotRange.Of(slots.First + (slots.Count / 2), slots.Last);

    /// <summary>Splits groups that are too large or too busy, and groups of families that are to have more.</summary>
    public static void Apply(PlanDraft draft)
    {
        foreach (var family in draft.Catalog.Families)
        {
            if (draft.Silos.Any(silo => FactsOf(silo, family) is not null))
            {
                Apply(draft, family);
            }
        }
    }

    /// <summary>Plans an operator's request. Returns the step, or the obstacle and whether waiting is of no use.</summary>
    public static (PlannedStep? Step, string? Obstacle, bool IsLasting) Request(ObservedCluster picture, RaftGroupId id)
    {
        if (Array.Find(picture.Groups, one => one.Id == id) is not { } group)
        {
            return (null, "there is no such group", true);
        }

        if (
            picture.Catalog.FamilyOf(id.Name) is not { } family
            || (
                group.Staying.Any(static silo => silo.Facts is not null)
                && picture.Silos.All(silo => FactsOf(silo, family) is null)
            )
        )
        {
            return (null, "only groups of grain states, reminders and journals split", true);
        }

        var slots = family.Slots()[id.Index];
        var refusal = family.IsSplitting(id.Index)
            ? "it is part of a split that is under way. Wait until that is complete"
            : WhyNever(picture.Silos, family, slots);
        return (refusal ?? WhyNotNow(group, family)) is { } obstacle
            ? (null, obstacle, refusal is not null)
            : (StepOf(group, slots, family.Count, "an operator has asked for it", configured: 0), null, false);
    }

    /// <summary>Reserves room for what the splits that are under way have yet to copy.</summary>
    public static void CountCopies(Catalog catalog, PlannedGroup[] groups)
    {
        foreach (var family in catalog.Families)
        {
            foreach (var (source, target) in PairsOf(family, groups))
            {
                Reserve(target, (source.Bytes / 2) - target.Bytes);
            }
        }
    }

    /// <summary>The splits that are under way, as the plan shows them.</summary>
    public static IEnumerable<PlanEvent> Describe(Catalog catalog) =>
        from family in catalog.Families
        from one in family.Unfinished
        select new PlanEvent(
            StepKind.Split,
            $"{family.Name}/{one.Split.Source} is being split: its slots {one.Split.Slots} move to "
                + $"{family.Name}/{one.Target}"
        );

    private static void Apply(PlanDraft draft, CatalogFamily family)
    {
        var configured = FindConfigured(draft, family);
        var (wanted, whyMore) =
            configured == FamilySettings.AutomaticGroups
                ? (CountFollowed(draft, family), $"{family.Name} has fewer groups than there are holders")
                : (configured, $"{family.Name} is configured with {configured} groups");
        var slots = family.Slots();
        var count = family.Count;
        var running = family.Unfinished.Count();
        var widest = slots.Max(static one => one.Count);
        var groups = draft.Groups.Where(group => group.Family == family.Name).ToArray();
        RecordWaiting(draft, family, groups);
        foreach (var group in groups.OrderByDescending(one => slots[one.Id.Index].Count).ThenBy(one => one.Id.Index))
        {
            // Only the widest groups are split for their number, so that all end up with about as many slots.
            var own = slots[group.Id.Index];
            var isWanted = count < wanted && own.Count > widest / 2;
            var reason = isWanted ? whyMore : WhyLarge(draft, group, own, count) ?? WhyBusy(draft, group, own, count);
            if (
                reason is null
                || group.HasStep
                || running >= (group.Bytes > LoneBytes ? 1 : MaxAtOnce)
                || family.IsSplitting(group.Id.Index)
            )
            {
                continue;
            }

            if ((WhyNever(draft.Silos, family, own) ?? WhyNotNow(group, family)) is { } obstacle)
            {
                draft.Hinder($"a split is due, because {reason}, but {obstacle}", group.Id);
                continue;
            }

            var step = StepOf(group, own, count, reason, isWanted ? Math.Max(configured, 0) : 0);
            if (draft.Add(step.Event, step.Steps))
            {
                group.HasStep = true;
                count = count + 1;
                running = running + 1;
                Reserve(group, group.Bytes / 2);
            }
        }
    }

    // A family follows its holders if it has begun with a number that the cluster may have chosen.
    private static int CountFollowed(PlanDraft draft, CatalogFamily family)
    {
        var holders = Array.FindAll(draft.Silos, silo =>
            silo is { IsHolder: true, IsSettled: true } && FactsOf(silo, family) is not null
        );
        var isAutomatic =
            family.Groups == family.Silos.Length
            || family.Groups == CountNeeded(family.Silos.Length, family.ReplicationFactor, placesGrains: false);
        if (holders.Length == 0 || !isAutomatic || WhyNever(draft.Silos, family, SlotMap.All) is not null)
        {
            return 0;
        }

        // The catalog's factor is lower than the configured one until the groups have grown to all holders.
        var factor = holders.Max(silo => silo.Facts!.Factors.GetValueOrDefault(family.Name));
        return CountNeeded(holders.Length, factor, holders.Any(silo => FactsOf(silo, family)!.PlacesGrains));
    }

    // The number of groups on which all holders agree; 0 if they don't.
    private static int FindConfigured(PlanDraft draft, CatalogFamily family)
    {
        var configured = draft
            .Silos.Where(silo => silo is { IsHolder: true, IsDead: false } && FactsOf(silo, family) is not null)
            .GroupBy(silo => FactsOf(silo, family)!.Groups, static silo => silo.Name)
            .ToArray();
        if (configured.FirstOrDefault(static same => same.Key == 0) is { } invalid)
        {
            draft.Hinder(
                $"the options of {family.Name} on {string.Join(", ", invalid)} are invalid since they were reloaded. "
                    + $"Groups must be 1 to {SlotMap.Count}"
            );
        }
        else if (configured.Length > 1 && configured.Any(same => same.Key > family.Count))
        {
            var values = configured.Select(static same => $"{same.Key} on {string.Join(", ", same)}");
            draft.Hinder(
                $"{family.Name} keeps {family.Count} groups until all holders have the same Groups: it is "
                    + string.Join("; ", values)
            );
        }
        else if (configured is [{ Key: > 0 and var lower }] && lower < family.Configured)
        {
            draft.Hinder(
                $"{family.Name} has {family.Count} groups, and groups never merge, so Groups = {lower} is ignored. Set it "
                    + $"to {family.Configured} again"
            );
        }

        return configured is [{ Key: var groups }] ? groups : 0;
    }

    // A measurement from before the group's last split is of more slots than it has now.
    private static string? WhyLarge(PlanDraft draft, PlannedGroup group, SlotRange slots, int groups)
    {
        var report = group.Replicas.FirstOrDefault(one => one.Silo == group.Leader)?.Report;
        var bytes = report?.RowSlots == slots.Count ? report.RowBytes : 0;
        var holders = draft.Silos.Count(static silo => silo is { IsHolder: true, IsDead: false });
        if (bytes > draft.Settings.MaxGroupBytes)
        {
            return "it is larger than RaftOptions.MaxGroupBytes";
        }

        if (bytes > LimitOf(draft.Settings.MaxGroupBytes, groups, holders))
        {
            return $"it has {SpreadBytes >> 20} MiB, and its family has fewer groups than there are holders";
        }

        return null;
    }

    private static string? WhyBusy(PlanDraft draft, PlannedGroup group, SlotRange slots, int groups)
    {
        if (
            group.Leader is not { Facts: { } facts } leader
            || group.Replicas.FirstOrDefault(one => one.Silo == leader)?.Report?.Busy is not { } busy
            || busy.Slots != slots.Count
            || group.Staying.Any(static silo => silo.Facts is { IsWarmingUp: true })
        )
        {
            return null;
        }

        // Loops that wait for one disk or one lock stay busy after any split, so the number of cores is a limit too.
        var holders = Array.FindAll(draft.Silos, static silo => silo is { IsHolder: true, IsSettled: true });
        string? taker = null;
        if (!busy.IsStarved && leader.LoadOf(group.Family) < ReplicasPerProcessor * facts.Processors)
        {
            taker = $"{leader.Name} has a core to spare";
        }
        else if (groups < holders.Length && Array.Find(holders, CouldTakeHalf) is { } other)
        {
            taker = $"{other.Name} could take a half";
        }

        return taker is null
            ? null
            : $"its leader has been busy for {busy.Percent} % of the last {busy.Seconds} s, and {taker}";

        // A follower takes a half by leading it.
        bool CouldTakeHalf(PlannedSilo silo) =>
            silo != leader && silo.CanRun(group) && silo.Facts is { HasSpareProcessor: true };
    }

    private static string? WhyNever(PlannedSilo[] silos, CatalogFamily family, SlotRange slots)
    {
        if (family is { Name: FamilySettings.Reminders, SlotRule: SlotRule.State })
        {
            return "the reminders' groups were created by a release that did not place them by slots. To get more groups, "
                + "back them up and restore them into a new cluster";
        }

        if (Array.Find(silos, silo => FactsOf(silo, family) is { Refusal.Length: > 0 }) is { } refusing)
        {
            return $"on {refusing.Name}, {FactsOf(refusing, family)!.Refusal}";
        }

        return slots.Count == 1 ? "it has only one slot left" : null;
    }

    private static string? WhyNotNow(PlannedGroup group, CatalogFamily family)
    {
        if (!group.CanDecide || group.IsMoving || group.Working < group.Replicas.Length)
        {
            return "not all of its replicas work, or one is moving";
        }

        if (group.Placement.IsEmptied)
        {
            return "it has lost its data, and waits for a restore";
        }

        if (group.IsDisputed || group.Replicas.Any(group.IsMarked))
        {
            return "an audit has found that its replicas differ";
        }

        if (Array.Find(group.Staying, silo => FactsOf(silo, family) is null) is { } unaware)
        {
            return $"{unaware.Name} does not report that it can split the family";
        }

        if (Array.Find(group.Staying, silo => !silo.HasRoom(group.Bytes / 2, PlannedSilo.Full)) is { } full)
        {
            return $"the disk of {full.Name} has no room for a copy of half of it";
        }

        return null;
    }

    private static void RecordWaiting(PlanDraft draft, CatalogFamily family, PlannedGroup[] groups)
    {
        foreach (var (source, target) in PairsOf(family, groups))
        {
            var silos = target.Staying.Concat(source.Staying);
            if (silos.FirstOrDefault(static silo => silo is { IsDead: false, Seen.IsDown: true }) is { } away)
            {
                draft.Hinder($"the split can't be completed until {away.Name} has returned, or is lost", target.Id);
            }
        }
    }

    private static IEnumerable<(PlannedGroup Source, PlannedGroup Target)> PairsOf(
        CatalogFamily family,
        PlannedGroup[] groups
    )
    {
        return family.Unfinished.Select(one => (Find(one.Split.Source), Find(one.Target)));

        PlannedGroup Find(int index) => groups.First(one => one.Id == new RaftGroupId(family.Name, index));
    }

    private static void Reserve(PlannedGroup group, long bytes) =>
        Array.ForEach(group.Staying, silo => silo.PendingBytes += Math.Max(0, bytes));

    private static PlannedStep StepOf(PlannedGroup group, SlotRange slots, int target, string reason, int configured)
    {
        // The first replica of a new group campaigns first. It should not be where the source's leader is.
        var silos = group.Staying.OrderBy(silo => silo == group.Leader).Select(static silo => silo.Name);
        var split = new GroupSplit(group.Id.Index, UpperHalfOf(slots), [.. silos]) { Configured = configured };
        return new(
            new(
                StepKind.Split,
                $"{group.Id} gives half of its slots to the new group {group.Family}/{target}: {reason}"
            ),
            [new CatalogStep.Split(group.Family, split)]
        );
    }

    private static SplitFacts? FactsOf(PlannedSilo silo, CatalogFamily family) =>
        silo.Facts?.Splitting.GetValueOrDefault(family.Name);
}
