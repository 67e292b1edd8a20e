using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>The decisions of <see cref="FamilyDrops"/>, and what a drop does to the catalog.</summary>
internal static class CatalogDrops
{
    /// <summary>The record that a family leaves behind.</summary>
    public static DroppedFamily Of(Catalog catalog, CatalogFamily family) =>
        new(
            family.Name,
            family.Incarnation,
            (int)CatalogGroups.Samples(catalog, family).Max(static placement => placement.NextReplica) - 1
        );

    /// <summary>The catalog after a drop.</summary>
    public static Catalog With(Catalog catalog, DroppedFamily drop) =>
        Without(catalog, drop.Covers) with
        {
            Dropped = With(catalog.Dropped, drop),
        };

    /// <summary>The records with one more, unless they have it or a later one of its name.</summary>
    public static ImmutableArray<DroppedFamily> With(ImmutableArray<DroppedFamily> drops, DroppedFamily drop) =>
        Has(drops, drop) ? drops : drops.RemoveAll(earlier => earlier.Name == drop.Name).Add(drop);

    /// <summary>Whether the records have a drop, or a later one of its name.</summary>
    public static bool Has(ImmutableArray<DroppedFamily> drops, DroppedFamily drop) =>
        drops.Any(knownDrop => knownDrop.Name == drop.Name && knownDrop.Incarnation >= drop.Incarnation);

    /// <summary>The catalog without some families; the same object if it has none of them.</summary>
    public static Catalog Without(Catalog catalog, Func<CatalogFamily, bool> isLeftOut)
    {
        var names = catalog.Families.Where(isLeftOut).Select(static family => family.Name).ToArray();
        return names.Length == 0
            ? catalog
            : catalog with
            {
                Families = catalog.Families.RemoveAll(family => names.Contains(family.Name)),
                Placements = catalog.Placements.RemoveRange(catalog.Placements.Keys.Where(IsOfThem)),
                Audits = catalog.Audits.RemoveRange(catalog.Audits.Keys.Where(IsOfThem)),
                Skipped = catalog.Skipped.RemoveAll(skipped => IsOfThem(skipped.Group)),
                Targets = catalog.Targets.RemoveAll(target => names.Contains(target.Family)),
                Events = catalog.Events.RemoveAll(one => one.Change is { } change && IsOfThem(change.Group)),
            };

        bool IsOfThem(RaftGroupId group) => names.Contains(group.Name);
    }

    /// <summary>The silos that have a family's data, except those that the cluster has given up.</summary>
    public static string[] HoldersOf(Catalog catalog, CatalogFamily family) =>
        [
            .. CatalogGroups
                .Samples(catalog, family)
                .SelectMany(placement => catalog.MayRun(placement.Group))
                .Select(static replica => replica.Silo)
                .Distinct()
                .Where(silo => catalog.BindingOf(silo) is { IsRetired: false, IsDead: false })
                .Order(StringComparer.Ordinal),
        ];

    /// <summary>Why a family can't be dropped; null if it can.</summary>
    /// <param name="catalog">The catalog.</param>
    /// <param name="family">One of its families.</param>
    /// <param name="answers">An entry for each silo with Raft that may run, which is null if it has not answered.</param>
    public static string? WhyNot(
        Catalog catalog,
        CatalogFamily family,
        IReadOnlyDictionary<string, FamilyAnswer?> answers
    )
    {
        var users = answers.Where(static one => one.Value is { IsRegistered: true }).Select(static one => one.Key);
        var silent = HoldersOf(catalog, family)
            .Where(silo => answers.GetValueOrDefault(silo) is not { IsRecorded: true })
            .Union(answers.Where(static one => one.Value is null).Select(static one => one.Key));
        if (users.Order(StringComparer.Ordinal).ToArray() is [_, ..] registering)
        {
            return $"{family.Name} is still registered on {MessageText.List(registering)}. First deploy a release without it";
        }

        if (silent.Order(StringComparer.Ordinal).ToArray() is [_, ..] unknown)
        {
            return $"It is unknown whether {family.Name} is registered on {MessageText.List(unknown)}. Start the silos that "
                + "are down, or remove them";
        }

        return null;
    }
}
