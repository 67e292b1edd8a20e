using Orleans.Raft.Storage.States;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Lets the seed choose the keys of a workload. A few dozen random keys would hardly ever meet the first or last slot of
/// a range, where a wrong comparison shows. So half of them are sought in the edges of the first groups, and of the halves
/// and quarters that splits make of those.
/// </summary>
internal static class Keys
{
    /// <summary>Keys for the states of a grain type whose state has the same name.</summary>
    public static string[] OfStates(SimCluster cluster, string name, string round, int count)
    {
        var family = cluster.Catalog!.FamilyOf(SiloServices.Storage)!;
        return Choose(cluster, round, count, family.Groups, key =>
            GrainSlot.Of(family.SlotRule, cluster.Mix.ServiceId, family.Name, GrainId.Create(name, key), name)
        );
    }

    /// <summary>Different keys that begin with the round's name. Some begin with another key.</summary>
    public static string[] Choose(SimCluster cluster, string round, int count, int groups, Func<string, int> slotOf)
    {
        var (random, keys) = (cluster.World.Random, new List<string>());
        var edges = Enumerable
            .Range(0, groups)
            .Select(group => SlotMap.SlotsOf(group, groups))
            .SelectMany(HalvesOf)
            .SelectMany(HalvesOf)
            .SelectMany(static range => new int[] { range.First, range.Last })
            .ToHashSet();
        while (keys.Count < count)
        {
            var stem =
                keys.Count > 0 && random.Percent(15)
                    ? random.Pick(keys)
                    : round + random.OneOf("k", "K", "ä", "a/", "~");
            var (isOnEdge, first) = (random.Percent(50), random.Next(100_000));
            var key = Enumerable
                .InfiniteSequence(first, 1)
                .Select(number => $"{stem}{number}")
                .First(key => (!isOnEdge || edges.Contains(slotOf(key))) && !keys.Contains(key));
            keys.Add(key);
        }

        return [.. keys];
    }

    private static SlotRange[] HalvesOf(SlotRange slots) =>
        [
            SlotRange.Of(slots.First, slots.First + (slots.Count / 2) - 1),
            SlotRange.Of(slots.First + (slots.Count / 2), slots.Last),
        ];
}
