using Orleans.Raft.Wire;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>How release 0.2.0 chooses leaders. Its silos must agree with the current ones during an upgrade.</summary>
internal static class ReleasedLeaderPlan
{
    public static string?[] Assign(IReadOnlyList<IReadOnlyList<string>> holders)
    {
        var chosen = holders.Select(silos => silos.Count > 0 ? silos[0] : null).ToArray();
        var load = new SortedDictionary<string, int>(StringComparer.Ordinal);
        foreach (var silo in holders.SelectMany(silos => silos))
        {
            load.TryAdd(silo, 0);
        }

        foreach (var silo in chosen.OfType<string>())
        {
            load[silo]++;
        }

        // Direct transfers do most of the balancing. Chains do the rest: if s1 and s3 share no group, s1 gives a group
        // to s2, and s2 gives another group to s3.
        for (var i = 0; i < chosen.Length; i++)
        {
            if (chosen[i] is { } from && holders[i].MinBy(silo => load[silo]) is { } to && load[from] - load[to] >= 2)
            {
                Give(chosen, load, i, to);
            }
        }

        while (load.Keys.OrderByDescending(silo => load[silo]).Any(silo => TryRelieve(holders, chosen, load, silo))) { }

        return chosen;
    }

    private static void Give(string?[] chosen, SortedDictionary<string, int> load, int group, string to)
    {
        load[chosen[group]!]--;
        load[to]++;
        chosen[group] = to;
    }

    private static bool TryRelieve(
        IReadOnlyList<IReadOnlyList<string>> holders,
        string?[] chosen,
        SortedDictionary<string, int> load,
        string from
    )
    {
        var cameBy = new Dictionary<string, int>(StringComparer.Ordinal) { [from] = -1 };
        var reached = new Queue<string>([from]);
        while (reached.TryDequeue(out var silo))
        {
            if (load[silo] <= load[from] - 2)
            {
                // Walks the path backwards: each silo gives away the group through which the search reached the next
                // silo.
                for (var to = silo; cameBy[to] is var group and >= 0; )
                {
                    var giver = chosen[group]!;
                    Give(chosen, load, group, to);
                    to = giver;
                }

                return true;
            }

            for (var i = 0; i < chosen.Length; i++)
            {
                foreach (var next in chosen[i] == silo ? holders[i] : [])
                {
                    if (cameBy.TryAdd(next, i))
                    {
                        reached.Enqueue(next);
                    }
                }
            }
        }

        return false;
    }

    // Ordered like the group's first replicas, so that a silo keeps its share when its replica is replaced. Silos that
    // came later are at the end.
    public static string[] HoldersOf(Catalog catalog, GroupPlacement placement)
    {
        var first = catalog.Families.FirstOrDefault(family => family.Name == placement.Group.Name)?.Silos ?? [];
        var staying = placement.Staying().Select(replica => replica.Silo).Distinct(StringComparer.Ordinal);
        return [.. staying.OrderBy(Rank).ThenBy(silo => silo, StringComparer.Ordinal)];

        int Rank(string silo) =>
            first.IndexOf(silo) is var place and >= 0
                ? (place - (placement.Group.Index % first.Length) + first.Length) % first.Length
                : first.Length;
    }
}
