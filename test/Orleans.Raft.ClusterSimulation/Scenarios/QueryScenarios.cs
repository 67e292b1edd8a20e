using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>What queries cost, and what they see on replicas that lag and during a deployment.</summary>
internal static class QueryScenarios
{
    private static readonly RaftIndex<Item> Old = ItemIndex.All[0].Declaration;
    private static readonly RaftIndex<Item> New = ItemIndex.All[1].Declaration;

    private static RaftGroupId OnlyGroup => new(SiloServices.Storage, 0);

    [Scenario(Seeds = 1)]
    public static async Task A_page_of_16_groups_takes_one_round_one_view_and_only_its_own_states(World world)
    {
        var cluster = await StartAsync(world, silos: 3, groups: 16);
        await WriteAsync(cluster["s1"], "item", 200);
        var silo = cluster["s2"];

        var first = await MeasureAsync(silo, "the first", static query => query.FirstOrDefaultAsync());
        var page = await MeasureAsync(silo, "a page of 50", static query => query.Reverse().ToPageAsync(50));
        var ids = await MeasureAsync(silo, "50 ids", static query => query.In("", "other").ToIdPageAsync(50));
        var count = await MeasureAsync(silo, "a count", static query => query.CountAsync());
        var many = await MeasureAsync(silo, "20 at once", static query =>
            Task.WhenAll(Enumerable.Range(0, 20).Select(_ => query.FirstOrDefaultAsync()))
        );

        // A probe for each group, and no further read.
        Assert.Equal(new Cost(Reads: 16, Requests: 0, Views: 1, States: 1), first with { Batches = 0 });
        Assert.Equal(new Cost(Reads: 16, Requests: 0, Views: 1, States: 50), page with { Batches = 0 });
        Assert.Equal(new Cost(Reads: 16, Requests: 0, Views: 1, States: 0), ids with { Batches = 0 });
        Assert.Equal(new Cost(Reads: 16, Requests: 0, Views: 1, States: 0), count with { Batches = 0 });
        Assert.InRange(many.Reads, 16, 2 * 16);

        // Alone, each group would take four or six messages. Together they take a few for each other silo.
        Assert.InRange(first.Batches, 1, 12);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_page_of_64_groups_on_nine_silos_asks_few_of_them_once_and_needs_none_in_particular(
        World world
    )
    {
        var cluster = await StartAsync(world, silos: 9, groups: 64);
        await WriteAsync(cluster["s1"], "item", 200);
        var silo = cluster["s9"];

        var first = await MeasureAsync(silo, "the first", static query => query.FirstOrDefaultAsync());
        var page = await MeasureAsync(silo, "a page of 50", static query => query.ToPageAsync(50));

        Assert.InRange(first.Requests, 2, 6);
        Assert.InRange(first.Views, 3, 9);
        Assert.InRange(first.States, 1, first.Requests + 1);
        Assert.InRange(page.States, 45, 100);

        cluster["s4"].Kill();
        var found = await QueryAsync(silo, static query => query.ToIdAsyncEnumerable().ToListAsync().AsTask());
        Assert.Equal(Enumerable.Range(0, 200).Select(static key => IdOf("item", key)), found);
    }

    /// <summary>The second query arrives while the round of the first one waits for a group.</summary>
    [Scenario(Seeds = 2)]
    public static async Task A_query_sees_the_writes_that_its_own_replicas_lack_also_beside_an_earlier_query(
        World world
    )
    {
        var cluster = await StartAsync(world, silos: 3, groups: 2);
        var (writer, reader) = (cluster["s1"], cluster["s2"]);
        RaftGroupId[] groups = [new(SiloServices.Storage, 0), new(SiloServices.Storage, 1)];
        foreach (var group in groups)
        {
            await writer.Silo!.Process.CallAsync(() =>
                writer.Silo.Local.Groups.Get(group).TransferLeadershipAsync("s1", default)
            );
        }

        await WriteAsync(writer, "seen", 16);
        Assert.Equal(16, await QueryAsync(reader, static query => query.CountAsync()));
        cluster.Network.Lagging.Add((reader, groups[0]));
        await WriteAsync(writer, "early", 16);
        var earlier = QueryAsync(reader, static query => query.CountAsync());
        await world.WaitAsync(Millis(10));
        cluster.Network.Lagging.Add((reader, groups[1]));
        await WriteAsync(writer, "late", 16);

        Assert.Equal(48, await QueryAsync(reader, static query => query.CountAsync()));
        Assert.InRange(await earlier, 32, 48);
    }

    /// <summary>Some reads have their proof before the replica leaves, and get to the disk afterwards.</summary>
    [Scenario(Seeds = 1)]
    public static async Task A_joint_read_does_not_answer_from_a_replica_that_has_left(World world)
    {
        var cluster = await StartAsync(world, silos: 4, groups: 1);
        var (reader, spare) = FindFollowerAndSpare(cluster);
        var (reads, replica) = (
            new Hosting.MultiGroupReads(reader.Services.GetRequiredService<IFeatureHost>()),
            reader.Local.Opened.Groups.ReplicaOf(OnlyGroup)!
        );
        var (seen, answers) = (new HashSet<string>(), new List<Task<string?[]>>());
        reader.Machine.Disk.States!.AsideTime = Seconds(1);
        var move = spare.Process.CallAsync(() =>
            spare.Local.Groups.Get(OnlyGroup).ReplaceReplicaAsync(reader.Name, spare.Name, null, default)
        );
        for (; !move.IsCompleted; await world.WaitAsync(Millis(50)))
        {
            answers.Add(reader.Process.CallAsync(() => reads.ReadAsync([OnlyGroup], Read, isShort: false, default)));
        }

        await move;
        Assert.DoesNotContain("former", (await Task.WhenAll(answers)).Select(static one => one[0]));
        Assert.Contains("former", seen);

        string?[] Read(Replication.GenerationRows[] rows)
        {
            var answer = replica.WholeRows is null ? "former" : "current";
            seen.Add(answer);
            return [answer];
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task Background_work_yields_to_the_reads_of_a_silo_without_replicas(World world)
    {
        var cluster = await StartAsync(world, silos: 4, groups: 1);
        var (leader, spare) = (cluster.LeaderOf(OnlyGroup)!, FindFollowerAndSpare(cluster).Spare);
        var meter = new Cluster.CallMeter(
            leader.Local.Opened.Groups,
            new Replication.SystemClock(leader.Process.Clock)
        );
        await world.WaitAsync(Seconds(1));
        Assert.False(meter.WasBusy());

        var storage = spare.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);
        await spare.Process.CallAsync(() =>
            Task.WhenAll(
                Enumerable
                    .Range(0, 300)
                    .Select(key =>
                        storage.ReadStateAsync(ItemIndex.State, IdOf("item", key), new GrainState<Item>(Item.None))
                    )
            )
        );
        Assert.True(meter.WasBusy());
    }

    /// <summary>
    /// The last silo with the old version leads no group, so its builder would wait for the leaders' silos.
    /// </summary>
    [Scenario(Seeds = 1)]
    public static async Task Queries_of_an_old_version_work_beside_a_burst_of_writes_that_lack_it(World world)
    {
        const int Burst = 1500;
        var cluster = await StartAsync(world, silos: 3, groups: 1, static silo => silo == "s2" ? [Old, New] : [New]);
        var (writer, reader) = (cluster["s1"], cluster["s2"]);
        await writer.Silo!.Process.CallAsync(() =>
            writer.Silo.Local.Groups.Get(new(SiloServices.Storage, 0)).TransferLeadershipAsync("s1", default)
        );
        await world.WaitAsync(Seconds(5));
        await WriteAsync(writer, "item", Burst);

        var began = world.Now;
        Assert.Equal(Burst, await QueryAsync(reader, static query => query.CountAsync()));
        Assert.InRange(world.Now - began, TimeSpan.Zero, Millis(100));
        await world.UntilAsync("the states stay pending", Millis(900), async () =>
            (await reader.Silo!.Process.CallAsync(() => ManagementOf(reader).ListAsync()))[0].PendingStates
                is > 0
                    and var left
                ? $"{left} are left"
                : null
        );
    }

    /// <summary>
    /// Each write moves all entries of a state, and keeps their number and their value. A group needs several pages.
    /// </summary>
    [Scenario(Seeds = 1)]
    public static async Task Aggregates_count_each_state_once_under_writes_a_kill_and_a_split(World world)
    {
        const int States = 32;
        const int Tags = 40;
        world.LimitDivisor = 256;
        var index = RaftIndex
            .For<Item>(GrainType.Create(ItemIndex.State), ItemIndex.State)
            .OnEach("ranks", static item => item.Tags)
            .Include("rank", static item => item.Rank);
        var cluster = await StartAsync(world, silos: 4, groups: 2, _ => [index]);
        var writer = cluster["s1"].Silo!;
        var items = new Item[States];
        await Task.WhenAll(Enumerable.Range(0, States).Select(MoveAsync));

        (Func<RaftQuery<Item>, Task<double>> Ask, Func<int[], double> Expected)[] others =
        [
            (static query => query.SumAsync<double>("rank"), static ranks => Tags * ranks.Sum()),
            (static async query => (await query.AverageAsync<double>("rank"))!.Value, static ranks => ranks.Average()),
            (static async query => (await query.MinAsync<int>("rank"))!.Value, static ranks => ranks.Min()),
            (static async query => (await query.MaxAsync<int>("rank"))!.Value, static ranks => ranks.Max()),
            (
                static async query =>
                    (await query.GroupByNext<string>().SumAsync<int>("rank")).Sum(static one => one.Value),
                static ranks => Tags * ranks.Sum()
            ),
        ];
        var judged = 0;
        for (var faults = HarmAsync(); !faults.IsCompletedSuccessfully; await world.WaitAsync(Millis(150)))
        {
            var moves = Task.WhenAll(Enumerable.Range(world.Random.Next(States - 4), 4).Select(MoveAsync));
            var ranks = Array.ConvertAll(items, static item => item.Rank);
            var (ask, expected) = others[judged % others.Length];
            var count = AskAsync(static query => query.CountAsync());
            var other = AskAsync(ask);
            var outcomes = await Task.WhenAll(Outcomes.OfAsync(count), Outcomes.OfAsync(other));
            if (outcomes is [Outcome.Done, Outcome.Done])
            {
                Assert.Equal((States * Tags, expected(ranks)), (await count, await other));
                judged++;
            }

            await moves;
            await (faults.IsFaulted ? faults : Task.CompletedTask);
        }

        Assert.InRange(judged, 5, int.MaxValue);
        await CompareAsync(static each => each.CountAsync(), static ranks => ranks.LongCount());
        await CompareAsync(static each => each.SumAsync<int>("rank"), static ranks => ranks.Sum());
        await CompareAsync(static each => each.AverageAsync<double>("rank"), static ranks => ranks.Average());
        await CompareAsync(static each => each.MinAsync<int>("rank"), static ranks => ranks.Min());
        await CompareAsync(static each => each.MaxAsync<int>("rank"), static ranks => ranks.Max());

        async Task HarmAsync()
        {
            var management = new Hosting.RaftManagementGrain(writer.Local, guard: null!, ports: null!);
            await writer.Process.CallAsync(() => management.SplitGroupAsync(SiloServices.Storage, 0));
            cluster["s3"].Kill();
            await world.WaitAsync(Seconds(3));
            cluster["s3"].Start();
            await world.UntilAsync("the split does not end", Seconds(120), () =>
                Task.FromResult(cluster.Catalog!.FamilyOf(SiloServices.Storage)!.Unfinished.Any() ? "it runs" : null)
            );
        }

        async Task MoveAsync(int key)
        {
            var tags = Enumerable.Range(world.Random.Next(200), Tags).Select(static tag => $"{tag:d3}");
            items[key] = Item.None with { Rank = key * key, Tags = [.. tags] };
            var storage = writer.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);
            while (await Outcomes.OfAsync(writer.Process.CallAsync(StoreAsync)) is not Outcome.Done)
            {
                await world.WaitAsync(Millis(100));
            }

            async Task StoreAsync()
            {
                var state = new GrainState<Item>(Item.None);
                await storage.ReadStateAsync(ItemIndex.State, IdOf("item", key), state);
                state.State = items[key];
                await storage.WriteStateAsync(ItemIndex.State, IdOf("item", key), state);
            }
        }

        Task<T> AskAsync<T>(Func<RaftQuery<Item>, Task<T>> ask) => QueryAsync(cluster["s2"], ask, index);

        async Task CompareAsync<T>(
            Func<RaftGroupedQuery<string>, Task<IReadOnlyList<KeyValuePair<string, T>>>> ask,
            Func<IEnumerable<int>, T> expected
        )
        {
            var entries = items.SelectMany(static item => item.Tags.Select(tag => (Tag: tag, item.Rank)));
            var byTag = entries.GroupBy(static one => one.Tag, static one => one.Rank);
            Assert.Equal(
                byTag
                    .Select(tag => KeyValuePair.Create(tag.Key, expected(tag)))
                    .OrderBy(static one => one.Key, StringComparer.Ordinal),
                await AskAsync(query => ask(query.GroupByNext<string>()))
            );
        }
    }

    private static async Task<SimCluster> StartAsync(
        World world,
        int silos,
        int groups,
        Func<string, RaftIndex[]>? declared = null
    )
    {
        var mix = new Mix
        {
            Silos = silos,
            Founders = silos,
            Groups = groups,
            ConfigureMore = silo =>
                silo.Services.AddOptions<Configuration.RaftGrainStorageOptions>(SiloServices.Storage)
                    .Configure<SimSilo>(
                        (storage, own) => Array.ForEach(declared?.Invoke(own.Name) ?? [Old], storage.Indexes.Add)
                    ),
        };
        var cluster = new SimCluster(world, mix, new SimSink(world));
        await Health.AwaitAsync(cluster);
        await cluster["s2"].Silo!.Process.CallAsync(() => ManagementOf(cluster["s2"]).WaitUntilReadyAsync());
        return cluster;
    }

    private static (SimSilo Follower, SimSilo Spare) FindFollowerAndSpare(SimCluster cluster)
    {
        var (placement, leader) = (cluster.Catalog!.PlacementOf(OnlyGroup)!, cluster.LeaderOf(OnlyGroup));
        return (
            cluster.Active.First(one => one != leader && placement.IsOn(one.Name)),
            cluster.Active.First(one => !placement.IsOn(one.Name))
        );
    }

    private static GrainId IdOf(string name, int key) => GrainId.Create(ItemIndex.State, $"{name}{key:d4}");

    private static IRaftIndexManagement ManagementOf(SimMachine machine) =>
        machine.Silo!.Services.GetRequiredKeyedService<IRaftIndexManagement>(SiloServices.Storage);

    private static Task WriteAsync(SimMachine machine, string name, int count)
    {
        var storage = machine.Silo!.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);
        return machine.Silo.Process.CallAsync(() =>
            Task.WhenAll(
                Enumerable
                    .Range(0, count)
                    .Select(key =>
                        storage.WriteStateAsync(ItemIndex.State, IdOf(name, key), new GrainState<Item>(Item.None))
                    )
            )
        );
    }

    private static Task<T> QueryAsync<T>(
        SimMachine machine,
        Func<RaftQuery<Item>, Task<T>> ask,
        RaftIndex<Item>? index = null
    ) =>
        machine.Silo!.Process.CallAsync(() =>
            ask(
                machine
                    .Silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage)
                    .Query(index ?? Old)
            )
        );

    // Timers add work of their own now and then, so each number is the least of some runs.
    private static async Task<Cost> MeasureAsync<T>(
        SimMachine machine,
        string title,
        Func<RaftQuery<Item>, Task<T>> ask
    )
    {
        var (cluster, runs) = (machine.Cluster, new List<Cost>());
        for (var run = 0; run < 5; run++)
        {
            await cluster.World.WaitAsync(Millis(130));
            var (traffic, before) = (cluster.Network.Traffic = new Traffic(cluster.World), Totals());
            await QueryAsync(machine, ask);
            var after = Totals();
            runs.Add(
                new(
                    after.Reads - before.Reads,
                    traffic.Messages("IndexPages") / 2,
                    after.Views - before.Views,
                    after.States - before.States
                )
                {
                    Batches = traffic.Messages("Channels"),
                }
            );
        }

        var least = new Cost(
            runs.Min(static one => one.Reads),
            runs.Min(static one => one.Requests),
            runs.Min(static one => one.Views),
            runs.Min(static one => one.States)
        )
        {
            Batches = runs.Min(static one => one.Batches),
        };
        cluster.World.Tell($"{title}: {least}");
        return least;

        Cost Totals() =>
            new(
                cluster
                    .Active.SelectMany(static silo => silo.Local.Opened.Groups.All)
                    .Where(static group => group.Descriptor.Id.Name == SiloServices.Storage)
                    .Sum(static group => group.Client.Done.Reads),
                Requests: 0,
                cluster.Machines.Sum(static one => one.Disk.States!.Snapshots),
                cluster.Machines.Sum(static one => one.Disk.States!.JointRecords)
            );
    }

    /// <summary>The work of all silos.</summary>
    /// <param name="Reads">Reads of single groups, probes included.</param>
    /// <param name="Requests">Requests for the pages of another silo.</param>
    /// <param name="Views">Snapshots of stores.</param>
    /// <param name="States">States that were read from joint views.</param>
    /// <param name="Batches">Messages on the channels.</param>
    private sealed record Cost(long Reads, long Requests, long Views, long States, long Batches = 0);
}
