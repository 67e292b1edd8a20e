using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Writes splits into a catalog. Logs are replayed through these functions, so their results never change.</summary>
internal static class CatalogSplits
{
    /// <summary>Adds a split and returns null, or returns why it is impossible.</summary>
    public static string? TryBegin(ref Catalog catalog, string name, GroupSplit split)
    {
        var known = catalog;
        if (known.FamilyOf(name) is not { } family || split.Source >= family.Count)
        {
            return $"there is no group {name}/{split.Source}";
        }

        var owned = family.Slots()[split.Source];
        if (
            family.IsSplitting(split.Source)
            || split.Slots.Last != owned.Last
            || split.Slots.First <= owned.First
            || split.Slots.First > owned.Last
        )
        {
            return $"{name}/{split.Source} is being split already, or can't give the slots {split.Slots} away";
        }

        if (split.Silos.IsEmpty || split.Silos.Distinct().Count(silo => known.PlaceOf(silo) >= 0) < split.Silos.Length)
        {
            return "the new group needs different silos that have introduced themselves, and at least one";
        }

        catalog = With(known, family with { Splits = family.Splits.Add(split) });
        return null;
    }

    /// <summary>Records that the split that made a group is done, which may be repeated.</summary>
    public static string? TryEnd(ref Catalog catalog, RaftGroupId target)
    {
        if (
            catalog.FamilyOf(target.Name) is not { } family
            || target.Index >= family.Count
            || family.OriginOf(target.Index) is not { } split
        )
        {
            return $"no split has made a group {target}";
        }

        var splits = family.Splits.SetItem(target.Index - family.Groups, split with { IsDone = true });
        catalog = With(catalog, family with { Splits = splits });
        return null;
    }

    /// <summary>
    /// The command that a recovery appends to a group's log; null if the group has had no part in a split. The survivor
    /// may be from before the group gave slots away or took them over (docs/safety/splits.md#split-recovery).
    /// </summary>
    public static byte[]? AfterRecovery(CatalogFamily family, int index)
    {
        if (family.OriginOf(index) is null && !family.Splits.Any(split => split.Source == index))
        {
            return null;
        }

        var (open, target) = family.Unfinished.FirstOrDefault(one => one.Split.Source == index);
        var command = new SplitCommand
        {
            Kind = SplitCommand.Types.Kind.Recovered,
            KeptLast = family.Slots()[index].Last,
            Owns = family.OriginOf(index) is { IsDone: true },
            Target = target,
            First = open?.Slots.First ?? 0,
            Last = open?.Slots.Last ?? 0,
            History = (ulong)Platform.Current.Random.NextInt64(1, long.MaxValue),
        };
        return SplitCodec.Encode(command);
    }

    /// <summary>What the recovery of a group does to its split, as a further sentence; empty if none is under way.</summary>
    public static string DescribeRecovery(Catalog catalog, RaftGroupId group) =>
        catalog.FamilyOf(group.Name)?.Unfinished.FirstOrDefault(one => one.Split.Source == group.Index)
            is { Split: not null, Target: var target }
            ? $" It is being split. Unless {group.Name}/{target} has taken over, the rows that were copied to it are "
                + "deleted, and copied again from this replica."
            : "";

    /// <summary>Whether a split makes a group, and was not done as of a catalog. The catalog need not know it yet.</summary>
    public static bool IsUnfinished(this Catalog catalog, RaftGroupId group) =>
        catalog.FamilyOf(group.Name) is { } family
        && (group.Index >= family.Count || family.OriginOf(group.Index) is { IsDone: false });

    /// <summary>A family; null if the catalog does not have it.</summary>
    public static CatalogFamily? FamilyOf(this Catalog catalog, string name) =>
        catalog.Families.FirstOrDefault(family => family.Name == name);

    private static Catalog With(Catalog catalog, CatalogFamily changed) =>
        catalog with
        {
            Families = [.. catalog.Families.Select(family => family.Name == changed.Name ? changed : family)],
        };
}
