namespace Orleans.Raft.ClusterSimulation;

/// <summary>Compares the indexes of a healthy cluster without callers with a listing of its states.</summary>
internal static class IndexAudit
{
    public static async Task RunAsync(SimCluster cluster)
    {
        foreach (var index in ItemIndex.All)
        {
            await cluster.World.UntilAsync($"the index {index} is not built", Seconds(60), async () =>
            {
                if (
                    cluster.World.Random.Pick(cluster.Active.Where(one => ItemIndex.Of(one).Contains(index)))
                    is not { } silo
                )
                {
                    return null;
                }

                var call = silo.Process.CallAsync(() => CompareAsync(silo, index));
                return await Outcomes.OfAsync(call) is Outcome.Done
                    ? call.Result
                    : $"{call.Exception?.InnerException?.Message}";
            });
        }
    }

    /// <summary>Requires that a verification finds only states on which the selector throws.</summary>
    public static async Task VerifyAsync(IRaftIndexManagement management, ItemIndex index)
    {
        var verification = await management.VerifyAsync(index.Name, index.Version);
        if (
            verification.Examples.FirstOrDefault(static one => !one.Reason.Contains(nameof(FormatException))) is
            { } wrong
        )
        {
            throw new ViolationException($"the verification of {index} finds {wrong}");
        }
    }

    // Returns what the builders have yet to do.
    private static async Task<string?> CompareAsync(SimSilo silo, ItemIndex index)
    {
        var catalog = silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);
        var management = silo.Services.GetRequiredKeyedService<IRaftIndexManagement>(SiloServices.Storage);
        var (items, query) = (await ListAsync(), catalog.Query(index.Declaration).SkipFailedStates());
        var found = await query.ToAsyncEnumerable().Select(static one => $"{one.GrainId.Key} {one.ETag}").ToListAsync();
        var count = await query.CountAsync();
        if (!(await ListAsync()).Select(static one => one.ETag).SequenceEqual(items.Select(static one => one.ETag)))
        {
            return "a late write has arrived";
        }

        var expected = items
            .SelectMany(one => index.EntriesOf(one.Key, one.Item).Select(entry => (entry, one.ETag)))
            .OrderBy(static one => one.entry)
            .Select(static one => $"{one.entry.Key} {one.ETag}")
            .ToList();
        if (!found.SequenceEqual(expected) || count != expected.Count)
        {
            throw new ViolationException(
                $"the index {index} counts {count} entries and has [{string.Join(", ", found)}] instead of "
                    + $"[{string.Join(", ", expected)}]"
            );
        }

        await VerifyAsync(management, index);
        var status = (await management.ListAsync()).Single(one =>
            one.Name == index.Name && one.Version == index.Version
        );
        var failing = items.Count(one => index.FailsOn(one.Item));
        return status.PendingStates == failing && status.IsReady == (failing == 0)
            ? null
            : $"{status.PendingStates} states are pending, and the selector throws on {failing}";

        async Task<List<(string Key, string? ETag, Item? Item)>> ListAsync() =>
            await catalog
                .ReadAllAsync(RaftReadOptions.Linearizable, default)
                .Where(static one => one.StateName == ItemIndex.State)
                .Select(static one => ($"{one.GrainId.Key}", (string?)one.ETag, one.GetState<Item>()))
                .ToListAsync();
    }
}
