using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Indexes that only some silos declare.</summary>
internal static class IndexScenarios
{
    private const int Items = 12;

    private static readonly ItemIndex Index = ItemIndex.All[0];

    /// <summary>The silo without replicas is the only one with the selectors, and the others write.</summary>
    [Scenario(Seeds = 1)]
    public static async Task A_silo_without_replicas_builds_an_index_that_cannot_be_dropped_and_its_groups_sleep_again(
        World world
    )
    {
        var cluster = await StartAsync(world, declaring: "s4");
        await WriteAsync(cluster, "early");
        await RequireAllAsync(cluster["s4"].Silo!, Items);
        await WriteAsync(cluster, "late");
        await RequireAllAsync(cluster["s4"].Silo!, 2 * Items);

        var other = cluster["s1"].Silo!;
        var dropping = other.Process.CallAsync(() => ManagementOf(other).DropAsync(Index.Name, Index.Version));
        await dropping.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (
            dropping.Exception?.InnerException is not InvalidOperationException { Message: var message }
            || !message.Contains("s4")
        )
        {
            throw new ViolationException($"the drop of a declared index has ended with {dropping.Exception}");
        }

        await RequireSleepAsync(cluster);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_follower_builds_the_index_that_its_leader_lacks_and_lets_the_group_sleep(World world)
    {
        var cluster = await StartAsync(world, declaring: "s2");
        await WriteAsync(cluster, "item");
        await RequireSleepAsync(cluster);

        // No query has asked for the work.
        var silo = cluster["s1"].Silo!;
        var status = (await silo.Process.CallAsync(() => ManagementOf(silo).ListAsync())).Single();
        if (status is not { IsReady: true, PendingStates: 0 })
        {
            throw new ViolationException($"the groups sleep, and the index is not complete: {status}");
        }
    }

    private static IRaftIndexManagement ManagementOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<IRaftIndexManagement>(SiloServices.Storage);

    private static async Task<SimCluster> StartAsync(World world, string declaring)
    {
        var mix = new Mix
        {
            Silos = 4,
            Groups = 3,
            ConfigureMore = silo =>
                silo.Services.AddOptions<Configuration.RaftGrainStorageOptions>(SiloServices.Storage)
                    .Configure<SimSilo>(
                        (storage, own) =>
                        {
                            if (own.Name == declaring)
                            {
                                storage.Indexes.Add(Index.Declaration);
                            }
                        }
                    ),
        };
        var cluster = new SimCluster(world, mix, new SimSink(world));
        cluster["s4"].HoldsReplicas = false;
        await Health.AwaitAsync(cluster);
        return cluster;
    }

    private static async Task WriteAsync(SimCluster cluster, string name)
    {
        var silo = cluster["s1"].Silo!;
        for (var number = 0; number < Items; number++)
        {
            var id = GrainId.Create(ItemIndex.State, $"{name}{number}");
            await silo.Process.CallAsync(() =>
                silo
                    .Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
                    .WriteStateAsync(ItemIndex.State, id, new GrainState<Item>(Item.None))
            );
        }
    }

    private static Task RequireAllAsync(SimSilo silo, int items) =>
        silo.Machine.World.UntilAsync("the states get no entries", Seconds(30), () => silo.Process.CallAsync(async () =>
            {
                var catalog = silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);
                var count = await catalog.Query(Index.Declaration).CountAsync();
                var pending = (await ManagementOf(silo).ListAsync()).Single().PendingStates;
                return count != items ? throw new ViolationException($"a query counts {count} of {items} states")
                    : pending > 0 ? $"{pending} are pending"
                    : null;
            }));

    private static async Task RequireSleepAsync(SimCluster cluster)
    {
        await cluster.World.WaitAsync(Seconds(10));
        await cluster.World.UntilAsync("the groups do not sleep", Seconds(120), () => FindAwake()?.Group.ToString());
        for (var looks = 0; looks < 100; looks++)
        {
            await cluster.World.WaitAsync(Millis(200));
            if (FindAwake() is { } replica)
            {
                throw new ViolationException($"{replica.Group} is idle and has woken up");
            }
        }

        Replica? FindAwake() =>
            cluster
                .Active.SelectMany(static silo => silo.Replicas)
                .FirstOrDefault(static replica => replica.Group.Name == SiloServices.Storage && !replica.IsAsleep);
    }
}
