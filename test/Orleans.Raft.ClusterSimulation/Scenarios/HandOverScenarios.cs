using Orleans.Configuration;
using Orleans.Raft.Storage.Indexes;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A split stalls in its last step: the source has given the slots up, and the target does not own them yet.</summary>
internal static class HandOverScenarios
{
    private static readonly RaftGroupId Source = new(SiloServices.UsualStorage, 0);
    private static readonly RaftGroupId Target = new(SiloServices.UsualStorage, 1);

    private static readonly Mix Steady = new() { Groups = 1, DeadAfter = Seconds(600) };

    // docs/safety/indexes.md#index-splits
    [Scenario(Seeds = 1)]
    public static async Task A_build_that_the_source_finishes_after_giving_slots_up_does_not_count_for_them(World world)
    {
        var (index, declares) = (ItemIndex.All[0], false);
        var stored = new LocalIndex(new DeclaredIndex(index.Declaration, GrainType.Create(ItemIndex.State))).Stored;
        var cluster = new SimCluster(world, Steady with { ConfigureMore = Declare }, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var silo = cluster.LeaderOf(Source)!;
        await Task.WhenAll(Enumerable.Range(0, 16).Select(key => WriteAsync(silo, $"{key}")));

        // A builder defines the index in the last round, so the last page is to have the definition.
        await new Operator(cluster).Begin(Fault.Split, Source);
        await PollAsync(cluster, static progress => progress.Round > 0);
        var define = new IndexCommand(IndexCommandKind.Define, stored.Id, stored.Encode());
        var defining = silo.Process.CallAsync(() =>
            IndexGroups.ProposeAsync(silo.Local.Groups.Get(Source), define, default)
        );
        await PollAsync(cluster, static progress => progress.Stage is SplitStage.Sealed);
        cluster.Machines.ForEach(static machine => machine.Kill());
        await Outcomes.OfAsync(defining);

        declares = true;
        cluster.Network.Lagging.UnionWith(cluster.Machines.Select(static one => (one, Target)));
        cluster.Machines.ForEach(static machine => machine.Start());
        await world.UntilAsync("the source does not build the index", Health.Limit, async () =>
        {
            var read = new IndexRead(IndexReadKind.Definition, stored.Id);
            var reading = cluster.CallAsync(one => IndexGroups.ReadAsync(one.Local.Groups.Get(Source), read, default));
            return
                await Outcomes.OfAsync(reading) is Outcome.Done && reading.Result.Index is { Stage: IndexStage.Ready }
                ? null
                : "it is not ready";
        });
        cluster.Network.Lagging.Clear();
        await Health.AwaitAsync(cluster);
        await IndexAudit.RunAsync(cluster);
        cluster.Destroy();

        void Declare(ISiloBuilder orleans) =>
            orleans.Services.Configure<RaftGrainStorageOptions>(SiloServices.Storage, storage =>
            {
                if (declares)
                {
                    storage.Indexes.Add(index.Declaration);
                }
            });
    }

    // Looks at the source more often than a message can travel.
    private static async Task PollAsync(SimCluster cluster, Func<SplitProgress, bool> isSo)
    {
        var world = cluster.World;
        for (var end = world.Now + Health.Limit; !isSo(ReadProgress()); await world.WaitAsync(Millis(0.1)))
        {
            Assert.True(world.Now < end, $"the split stays at {ReadProgress()}");
        }

        SplitProgress ReadProgress() =>
            SplitProgress.Parser.ParseFrom(
                cluster.LeaderOf(Source)?.Local.Opened.Groups.ReplicaOf(Source)?.Rows?.Get([0, 1]) ?? []
            );
    }

    private static Task WriteAsync(SimSilo silo, string key) =>
        silo.Process.CallAsync(() =>
            silo
                .Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
                .WriteStateAsync(ItemIndex.State, GrainId.Create(ItemIndex.State, key), new GrainState<Item>(Item.None))
        );
}
