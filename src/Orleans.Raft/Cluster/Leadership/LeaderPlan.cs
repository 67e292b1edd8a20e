using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The preferred leader of each group. Depends only on the catalog, not on which silos run, so all silos with the same
/// catalog get the same plan. The silos' shares differ by at most one, as far as the placement of the replicas allows.
/// </summary>
internal static class LeaderPlan
{
    /// <summary>
    /// Each group's first choice. A disputed group has none: its operator chooses the leader, which new replicas copy.
    /// </summary>
    public static IReadOnlyDictionary<RaftGroupId, string> Of(Catalog catalog)
    {
        var placements = CatalogGroups.Placements(catalog).ToArray();
        var first = catalog.Families.ToDictionary(
            static family => family.Name,
            static family => (PlacesOf(family.Silos), family.Silos.Length)
        );
        return placements
            .Zip(Assign([.. placements.Select(one => HoldersOf(one, first.GetValueOrDefault(one.Group.Name)))]))
            .Where(pair => pair.Second is not null)
            .Where(pair =>
                catalog.Audits.GetValueOrDefault(pair.First.Group)
                    is not { Outcome: AuditOutcome.Disputed, MayBeHarmless: false }
            )
            .ToDictionary(pair => pair.First.Group, pair => pair.Second!);
    }

    /// <summary>
    /// Picks one holder for each group, so that no transfer of a group, and no chain of transfers, would improve the
    /// balance.
    /// </summary>
    /// <param name="holders">Silos that hold a group, the preferred one first.</param>
    public static string?[] Assign(IReadOnlyList<IReadOnlyList<string>> holders)
    {
        string[] names = [.. holders.SelectMany(static silos => silos).Distinct().Order(StringComparer.Ordinal)];
        var numbers = PlacesOf(names);
        var numberOf = (string silo) => numbers[silo];
        var chosen = LeaderDistribution.Balance(
            [.. holders.Select(silos => silos.Select(numberOf).ToArray())],
            names.Length
        );
        return Array.ConvertAll(chosen, silo => silo < 0 ? null : names[silo]);
    }

    private static Dictionary<string, int> PlacesOf(IEnumerable<string> silos) =>
        silos.Index().DistinctBy(static one => one.Item).ToDictionary(static one => one.Item, static one => one.Index);

    // Ordered like the group's first replicas, so that a silo keeps its share when its replica is replaced. Silos that
    // came later are at the end.
    private static List<string> HoldersOf(GroupPlacement placement, (Dictionary<string, int>? Places, int Length) first)
    {
        var staying = new List<string>(placement.Replicas.Length);
        foreach (var replica in placement.Replicas)
        {
            if (!replica.IsLeaving && !staying.Contains(replica.Silo))
            {
                staying.Add(replica.Silo);
            }
        }

        staying.Sort(
            (left, right) =>
            {
                var order = Rank(left) - Rank(right);
                return order != 0 ? order : string.CompareOrdinal(left, right);
            }
        );
        return staying;

        int Rank(string silo) =>
            first.Places is { } places && places.TryGetValue(silo, out var place)
                ? (place - (placement.Group.Index % first.Length) + first.Length) % first.Length
                : first.Length;
    }
}
