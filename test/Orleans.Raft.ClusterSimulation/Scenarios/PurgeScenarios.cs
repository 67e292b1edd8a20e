using Orleans.Configuration;
using Orleans.Raft.Storage.States;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>The purge of the records that cleared states leave (docs/safety/states.md#purges).</summary>
internal static class PurgeScenarios
{
    private static readonly TimeSpan Retention = Seconds(1);

    /// <summary>Callers and faults of any kind, while tombstones last only a second.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyPurges(World world) =>
        new Story(
            world,
            Mix.Choose(world.Random) with
            {
                Silos = 3,
                Founders = 3,
                Duration = Seconds(20),
                DeletesOnClear = false,
                ClearedRetention = Retention,
            }
        ).RunAsync();

    [Scenario(Seeds = 1)]
    public static async Task PurgesKeepETags(World world)
    {
        world.LimitDivisor = 128;
        using var silos = new Scene(world, 3, Configure);
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        var written = await silos.WriteAllAsync(0, 30, "old");
        var clearer = await silos.ReadAsync(0, 10);
        await silos.ClearAsync(0, 10, clearer);
        await Task.WhenAll(Enumerable.Range(11, 19).Select(key => silos.ClearAsync(0, key)));
        var reader = await silos.ReadAsync(1, 11);
        await SplitAsync(silos);
        await silos.StopAsync(2);
        await silos.StartAsync(2);
        await PurgeAsync(silos.Cluster);
        await silos.AssertHasAsync(0, 10, "old");

        await silos.WriteAsync(1, 10, new GrainState<Note>(new()) { ETag = clearer.ETag });
        await silos.WriteAsync(2, 11, reader);
        await Assert.ThrowsAsync<InconsistentStateException>(() => silos.WriteAsync(0, 10, clearer));
        await Assert.ThrowsAsync<InconsistentStateException>(() =>
            silos.WriteAsync(0, 12, new GrainState<Note>(new()) { ETag = written[12] })
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task PurgesKeepLateWritesOut(World world)
    {
        var lost = new LostCommands();
        using var silos = new Scene(world, 3, orleans =>
            Configure(orleans.ConfigureServices(services => services.AddSingleton<IWriteInterceptor>(lost)))
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(SiloServices.Storage);

        // The second round's commands know the fence of the first one.
        for (var key = 0; key < 16; key++)
        {
            await silos.WriteAsync(0, 100 + key, "");
            await lost.LoseAsync(() => silos.WriteAsync(0, key, "late"));
            await silos.WriteAsync(1, key, "new");
            await silos.ClearAsync(1, key);
            await (key % 8 == 7 ? PurgeAsync(silos.Cluster) : Task.CompletedTask);
        }

        await SplitAsync(silos);
        for (var key = 0; key < 16; key++)
        {
            await DeliverAsync(lost.All[key]);
            Assert.False((await silos.ReadAsync(0, key)).RecordExists);
        }

        // A grain that does not know that its clear was applied.
        var state = await silos.ReadAsync(0, 100);
        await lost.LoseAsync(() => silos.ClearAsync(0, 100, state));
        await DeliverAsync(lost.All[^1]);
        await PurgeAsync(silos.Cluster);
        await silos.WriteAsync(0, 100, state);

        async Task DeliverAsync(byte[] command)
        {
            await silos.Group(2, 0, SiloServices.Storage).ProposeAsync(command, default);
            await silos.Group(2, 1, SiloServices.Storage).ProposeAsync(command, default);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task PurgedStatesAreNotCopiedAgain(World world)
    {
        using var moving = new MovingCluster(world, new Mix { ClearedRetention = Retention }, false);
        var cluster = moving.Cluster;
        await Health.AwaitAsync(cluster);
        var (grain, early) = (new OnlyWriter(cluster, "late"), new OnlyWriter(cluster, "early"));
        await Task.WhenAll(grain.WriteAsync(), early.WriteAsync());
        await early.ClearAsync();
        await (await moving.AnyAsync()).StartAsync();
        await moving.CatchUpAsync();
        await early.ReadAsync();

        // Only the gates tell these silos of the move.
        await moving.DeployAsync(isOutward: null, staysHealthy: false);
        Assert.Equal(3, CountTombstones(cluster));
        await moving.DeployAsync(isOutward: false, staysHealthy: false);
        await (await moving.AnyAsync()).FinishAsync();
        var saved = await cluster.CallAsync(silo => CatalogOf(silo).ExportAsync(null, default).ToListAsync().AsTask());
        await grain.ClearAsync();
        await moving.DeployAsync(isOutward: null);
        await PurgeAsync(cluster);

        Assert.Equal(1, (await ImportAsync(RaftImportMode.KeepCleared)).Untraced);
        await moving.DeployAsync(isOutward: false);
        var move = await moving.AnyAsync();
        Assert.Equal(1, (await move.FetchAsync(null, null, force: true)).Failed);
        await grain.ReadAsync();

        Assert.Equal(1, (await move.FetchAsync(new(grain.Id, MovingWorkload.Name), null)).States);
        Assert.Equal(1, (await ImportAsync(RaftImportMode.RestoreCleared)).Kept);

        Task<RaftImportProgress> ImportAsync(RaftImportMode mode) =>
            cluster.CallAsync(silo =>
                CatalogOf(silo).ImportAsync(saved.ToAsyncEnumerable(), new RaftImportOptions { Mode = mode })
            );
    }

    [Scenario(Seeds = 1)]
    public static async Task AnImportHoldsBackThePurgeOfItsKindUntilItCompletes(World world)
    {
        using var silos = new Scene(world, 3, Configure);
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        var source = new SimOtherStorage(world, deletesOnClear: false);
        await silos[0]
            .Process.CallAsync(() =>
                Task.WhenAll(
                    Enumerable
                        .Range(0, 6)
                        .Select(key =>
                            source.WriteStateAsync("note", IdOf(key), new GrainState<Note>(new() { Text = "old" }))
                        )
                )
            );

        // The first pass meets a tombstone that is held, and one of another kind.
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => ImportAsync(InterruptedAsync()));
        var idle = await silos.ReadAsync(0, 0);
        await silos.ClearAsync(0, 0, idle);
        await silos.ClearAsync(0, 1);
        var storage = Remote.To(silos[0], static own =>
            own.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
        );
        var other = new GrainState<Note>(new());
        await storage.WriteStateAsync("other", IdOf(0), other);
        await storage.ClearStateAsync("other", IdOf(0), other);

        // Another import of that kind ends no hold but its own.
        await ImportAsync(IdsOf(3));
        await world.WaitAsync(10 * Retention);
        Assert.Equal(3 * 2 * 2, CountTombstones(silos.Cluster));
        await silos.WriteAsync(0, 0, idle);
        Assert.Equal(new RaftImportProgress(3, 1, 0, 1) { Cleared = 1 }, await ImportAsync(IdsOf(2, 1, 0)));

        await PurgeAsync(silos.Cluster);
        Assert.Equal(new RaftImportProgress(3, 2, 0, 1) { WrittenUntraced = 2 }, await ImportAsync(IdsOf(3, 4, 5)));
        Assert.True((await silos.ReadAsync(1, 5)).RecordExists);

        static GrainId IdOf(int key) => GrainId.Create("note", $"{key}");

        static IAsyncEnumerable<GrainId> IdsOf(params int[] keys) => keys.Select(IdOf).ToAsyncEnumerable();

        async IAsyncEnumerable<GrainId> InterruptedAsync()
        {
            yield return IdOf(0);
            yield return IdOf(1);
            await world.WaitAsync(Seconds(1));
            throw new OperationCanceledException();
        }

        Task<RaftImportProgress> ImportAsync(IAsyncEnumerable<GrainId> grains) =>
            silos[0]
                .Process.CallAsync(() => CatalogOf(silos[0]).ImportAsync<Note>(source, "note", grains, null, default));
    }

    private static IRaftStorageCatalog CatalogOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);

    private static void Configure(ISiloBuilder orleans) =>
        orleans.AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions options) =>
            (options.Groups, options.ClearedStateRetention) = (1, Retention)
        );

    private static async Task SplitAsync(Scene silos)
    {
        await silos.Management(0).SplitGroupAsync(SiloServices.Storage, 0);
        await silos.UntilAsync(() =>
            silos.Cluster.Catalog!.FamilyOf(SiloServices.Storage) is { Count: 2 } family && !family.Unfinished.Any()
        );
    }

    public static async Task PurgeAsync(SimCluster cluster)
    {
        await cluster.World.WaitAsync(Retention);
        await cluster.World.UntilAsync("tombstones stay", Seconds(60), () =>
            Task.FromResult(CountTombstones(cluster) is > 0 and var left ? $"{left} rows" : null)
        );
    }

    // With their notes, on all replicas.
    private static int CountTombstones(SimCluster cluster) =>
        cluster
            .Active.SelectMany(static silo => silo.Replicas)
            .Where(static replica => replica.Group.Name == SiloServices.Storage)
            .SelectMany(static replica => replica.Rows?.Scan(default, default) ?? [])
            .Count(static row =>
                row.Key[0] == StoredTags.StateRows.PurgeState
                || (RecordRow.IsRecord(row.Key) && !RecordRow.Decode(row.Value).Exists)
            );

    private sealed class LostCommands : IWriteInterceptor
    {
        private bool _isLosing;

        public List<byte[]> All { get; } = [];

        public async Task LoseAsync(Func<Task> call)
        {
            _isLosing = true;
            await Assert.ThrowsAsync<OutcomeUnknownException>(call);
            _isLosing = false;
        }

        public ValueTask<ReadOnlyMemory<byte>> ProposeAsync(InterceptedWrite write, CancellationToken cancellationToken)
        {
            if (!_isLosing)
            {
                return write.Group.ProposeAsync(write.Command, cancellationToken);
            }

            All.Add(write.Command);
            throw new OutcomeUnknownException("The command is held up.");
        }
    }
}
