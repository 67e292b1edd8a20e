using Orleans.Configuration;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>States that move from or to another grain storage (docs/safety/moves.md#move-authority).</summary>
internal static class StateMoveScenarios
{
    private const string Name = MovingWorkload.Name;

    /// <summary>
    /// The operator starts and undoes a move again and again, while silos crash, stall and are cut off, groups split, and
    /// the other storage fails. Each state's history must be linearizable.
    /// </summary>
    [Scenario(Seeds = 2)]
    public static async Task BusyStateMoves(World world)
    {
        var (random, isOutward) = (world.Random, world.Random.Percent(25));
        world.LimitDivisor = random.OneOf(1, 64, 256);
        var mix = new Mix
        {
            Silos = random.OneOf(3, 3, 4),
            Faults =
                Fault.Split
                | random.OneOf(Fault.Crash, Fault.Restart, Fault.Transfer, Fault.PowerCut)
                | random.OneOf(Fault.Partition, Fault.Pause, Fault.LateMessages, Fault.CancelledCalls),
            Duration = Seconds(40),
            CallPause = Seconds(0.4),
            FaultPause = Seconds(16),
            DeletesOnClear = !isOutward && random.Percent(50),
            CutsMembership = true,
            SplitPageBytes = random.OneOf(512, 4 << 20),
            RequestTimeout = Seconds(3),
            FirstLevel = random.OneOf(FeatureLevels.Floor, FeatureLevels.Known, FeatureLevels.Known),
        };
        using var moving = new MovingCluster(world, mix, otherDeletesOnClear: random.Percent(50))
        {
            IsOutward = isOutward,
        };
        var (cluster, load) = (moving.Cluster, new Load(moving.Cluster));
        await Health.AwaitAsync(cluster);
        var workload = new MovingWorkload(cluster, load, Keys.OfStates(cluster, Name, "", count: 24));
        await workload.FillAsync();
        workload.Start();
        await (isOutward ? Task.CompletedTask : StartBesideZombieAsync(moving, workload));

        var (faults, commands) = (new FaultSchedule(cluster, load).RunAsync(), new List<Task>());
        for (var turn = 0; !faults.IsCompleted; turn++)
        {
            (moving.Other.FailurePercent, moving.Other.LatePercent) = (random.OneOf(0, 0, 10), random.OneOf(0, 0, 10));
            await world.WaitAsync(random.Between(Millis(100), Seconds(4)));
            commands.Add(await SwitchAsync(moving, load, isStart: turn % 2 == 1));
        }

        await faults;
        (moving.Other.FailurePercent, moving.Other.LatePercent) = (0, 0);
        await Task.WhenAll(commands);
        await InsistAsync(moving, StartAnewAsync);
        await world.WaitAsync(Seconds(8));
        await InsistAsync(moving, move => RepairStraysAsync(moving, move));
        await Health.AwaitAsync(cluster);
        var finishes = isOutward || random.Percent(50);
        await InsistAsync(moving, move => finishes ? move.FinishAsync(allowUnlisted: true) : move.BackAsync());
        await world.WaitAsync(Seconds(3));
        await load.StopAsync();
        await workload.CheckAsync();
        await Health.CompareReplicasAsync(cluster);
    }

    /// <summary>
    /// Without faults no call fails, whichever switches a grain has been idle through. The states move in, back, in for
    /// good, and out again.
    /// </summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesFailNoCall(World world)
    {
        var mix = new Mix { DeletesOnClear = world.Random.Percent(50) };
        using var moving = new MovingCluster(world, mix, otherDeletesOnClear: world.Random.Percent(50));
        moving.Other.ListsCleared = world.Random.Percent(30);
        await Health.AwaitAsync(moving.Cluster);
        var grains = Enumerable.Range(0, 40).Select(number => new OnlyWriter(moving.Cluster, $"g{number}")).ToArray();
        foreach (var step in "write start back start finish out start back start finish".Split(' '))
        {
            if (step is "out")
            {
                await moving.DeployAsync(isOutward: true);
                grains = [.. grains.Select(static grain => grain.Reactivated())];
                await Task.WhenAll(grains.Select(static grain => grain.ReadAsync()));
                continue;
            }

            var move = await moving.AnyAsync();
            if (step is "start" && moving.IsOutward is true)
            {
                moving.Other.DeleteAll();
            }

            var command = step switch
            {
                "start" => StartAnewAsync(move),
                "back" => move.BackAsync(),
                "finish" => move.FinishAsync(),
                _ => Task.CompletedTask,
            };
            await Task.WhenAll(grains[..4].Select(grain => grain.CallUntilAsync(command)));
            await command;
            await Task.WhenAll(
                grains.Where(_ => world.Random.Percent(35)).Select(static grain => grain.CallAsync()).ToList()
            );
            if (step is "start")
            {
                await moving.CatchUpAsync();
                Assert.True(await move.CompareAsync() is { Failed: 0, Pending: 0, States: > 0 }, "the storages differ");
            }
        }

        await Task.WhenAll(grains.Select(static grain => grain.ReadAsync()));
    }

    /// <summary>What a move cannot do is refused, and an outage of the old storage fails only states without a copy.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesRefuse(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false) { Unlisted = "unlisted" };
        var cluster = moving.Cluster;
        await Health.AwaitAsync(cluster);
        var (listed, unlisted) = (new OnlyWriter(cluster, "listed"), new OnlyWriter(cluster, "unlisted"));
        await Task.WhenAll(listed.WriteAsync(), unlisted.WriteAsync());
        var move = await moving.AnyAsync();
        Assert.True(await move.RehearseAsync() is { States: 1, Failed: 0, Bytes: > 0 }, "the rehearsal is wrong");
        await RefusedAsync("No move", move.FinishAsync());
        await move.StartAsync();
        await moving.CatchUpAsync();
        await RefusedAsync(
            "cannot list",
            cluster.CallAsync(static silo =>
                CatalogOf(silo).ReadAllAsync(RaftReadOptions.Linearizable, default).CountAsync().AsTask()
            )
        );

        moving.Other.FailurePercent = 100;
        await world.WaitAsync(Seconds(3));
        await listed.WriteAsync();
        await RefusedAsync("'other' has failed", unlisted.ReadAsync());
        await RefusedAsync("'other' has failed", move.BackAsync());
        await world.WaitAsync(Seconds(1));
        Assert.True(await move.GetStatusAsync() is { Pending: 1, Problems: [_, ..] }, "the status hides the lag");

        moving.Other.FailurePercent = 0;
        await unlisted.ReadAsync();
        await moving.CatchUpAsync();
        var stray = new GrainState<Note>();
        await moving.Other.ReadStateAsync(Name, listed.Id, stray);
        stray.State!.Text = "written by another program";
        await moving.Other.WriteStateAsync(Name, listed.Id, stray);
        Assert.Contains(
            "note/listed",
            Assert.Single((await move.CompareAsync()).Problems).State,
            StringComparison.Ordinal
        );

        await RefusedAsync("1 states that the listing lacks", move.FinishAsync());
        await RefusedAsync("--accept-loss 1", move.FinishAsync(allowUnlisted: true));
        await move.EndAsync(new() { AllowUnlisted = true, AcceptedLosses = 1 }, null);
        await RefusedAsync("is finished", move.BackAsync());
        await moving.DeployAsync(isOutward: null);
        await Task.WhenAll(listed.Reactivated().ReadAsync(), unlisted.Reactivated().ReadAsync());
    }

    /// <summary>Every silo's verdict names a copy or a mirror that keeps failing, until the cause is gone.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesThatAreStuckAreReported(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        var (cluster, stray) = (moving.Cluster, new GrainState<Note>(new()));
        await Health.AwaitAsync(cluster);
        await moving.Other.WriteStateAsync("unknown", GrainId.Create("stray", "secret"), stray);
        await (await moving.AnyAsync()).StartAsync();
        await moving.AwaitFindingAsync("the pass through the states of 'other' keeps failing");
        moving.Other.Delete("unknown", GrainId.Create("stray", "secret"));
        await Health.AwaitAsync(cluster);

        var grain = new OnlyWriter(cluster, "secret");
        await grain.WriteAsync();
        await moving.CatchUpAsync();
        moving.Other.FailurePercent = 100;
        await grain.WriteAsync();
        await moving.AwaitFindingAsync("writing its changes to 'other' keeps failing");
        moving.Other.FailurePercent = 0;
        await Health.AwaitAsync(cluster);
        await moving.CatchUpAsync();

        // A new state waits for a minute after each failure, and only the second one counts.
        moving.Other.FailingWrites = 2;
        await new OnlyWriter(cluster, "new secret").WriteAsync();
        while (moving.Other.FailingWrites > 0)
        {
            var health = await cluster.CallAsync(static silo => silo.Local.GetHealthWithClusterAsync(default));
            Assert.DoesNotContain("stuck", health.Advise(), StringComparison.Ordinal);
            await world.WaitAsync(Seconds(5));
        }

        await moving.AwaitFindingAsync("writing its changes to 'other' keeps failing");
        await moving.CatchUpAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task StateMovesReportTheOtherStorageThatServesAndFails(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        var (cluster, grain) = (moving.Cluster, new OnlyWriter(moving.Cluster, "secret"));
        await Health.AwaitAsync(cluster);
        await grain.WriteAsync();
        moving.Other.FailurePercent = 100;
        for (var end = world.Now + Seconds(6); world.Now < end; await world.WaitAsync(Millis(100)))
        {
            await Assert.ThrowsAnyAsync<Exception>(grain.ReadAsync);
        }

        var advice = (await cluster.CallAsync(static silo => silo.Local.GetHealthWithClusterAsync(default))).Advise();
        Assert.Contains("its states are in 'other', and a call there has thrown", advice, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", advice, StringComparison.Ordinal);
        moving.Other.FailurePercent = 0;
        await Health.AwaitAsync(cluster);
    }

    /// <summary>A state counts against the listing only if the old storage has had it until the copy ended.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesJudgeListingsOfClearedStates(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: true)
        {
            Unlisted = "unlisted",
            HoldsListing = true,
        };
        await Health.AwaitAsync(moving.Cluster);
        var (listed, unlisted) = (new OnlyWriter(moving.Cluster, "listed"), new OnlyWriter(moving.Cluster, "unlisted"));
        await Task.WhenAll(listed.WriteAsync(), unlisted.WriteAsync());
        var move = await moving.AnyAsync();
        await move.StartAsync();
        await listed.ClearAsync();
        await world.UntilAsync("the clear is not mirrored", Seconds(10), async () =>
            (await move.GetStatusAsync()).Pending == 0 ? null : "it is pending"
        );
        moving.HoldsListing = false;
        await moving.CatchUpAsync();
        Assert.Equal(0, (await move.GetStatusAsync()).Unlisted);

        await unlisted.ClearAsync();
        await moving.CatchUpAsync();
        await RefusedAsync("1 states that the listing lacks", move.FinishAsync());
    }

    /// <summary>A write meets a closed gate, and its state is copied before the next attempt reaches the group.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesOpenWithoutConflict(World world)
    {
        var attempts = new Attempts();
        var mix = new Mix { ConfigureMore = silo => silo.Services.AddSingleton<IWriteInterceptor>(attempts) };
        using var moving = new MovingCluster(world, mix, otherDeletesOnClear: false) { Unlisted = "active" };
        await Health.AwaitAsync(moving.Cluster);
        var grain = new OnlyWriter(moving.Cluster, "active");
        await grain.WriteAsync();
        await (await moving.AnyAsync()).StartAsync();
        await moving.CatchUpAsync();

        await SetGatesAsync(MoveStage.Closed);
        var twin = grain.Reactivated();
        attempts.Before.Enqueue(static () => Task.CompletedTask);
        attempts.Before.Enqueue(async () =>
        {
            await SetGatesAsync(MoveStage.Copying);
            await twin.ReadAsync();
        });
        await grain.WriteAsync();
        Assert.Empty(attempts.Before);
        await grain.ReadAsync();

        Task SetGatesAsync(MoveStage stage) =>
            moving.Cluster.CallAsync(async silo =>
            {
                var move = MoveHost.Find(silo.Services, SiloServices.Storage)!.Move;
                var note = await move.ReadMoveStateAsync(default);
                await move.Groups.SetAsync(MoveGroups.GateOf(note, stage), default);
            });
    }

    /// <summary>A pass that copies takes longer than one that finds the copies, but a trickle of calls slows neither.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesDoNotRestForATrickle(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        await Health.AwaitAsync(moving.Cluster);
        await Task.WhenAll(Enumerable.Range(0, 640).Select(number => WriteAsync(Name, $"idle{number}")));

        // The passes are timed by their listings, which must not be read far ahead.
        world.LimitDivisor = 128;

        // Each pass fails for this state, and is repeated.
        await WriteAsync("unknown", "stray");
        var move = await moving.AnyAsync();
        var expected = (await move.RehearseAsync()).ExpectedTime;
        await Task.WhenAll(move.StartAsync(), new OnlyWriter(moving.Cluster, "busy").CallUntilAsync(PassesAsync(3)));
        await PassesAsync(4);
        var (first, busy, idle) = (moving.Passes[1], moving.Passes[2], moving.Passes[3]);
        Assert.InRange(first, idle, expected / 4);
        Assert.InRange(busy, TimeSpan.Zero, 2 * idle);

        Task WriteAsync(string name, string key) =>
            moving.Other.WriteStateAsync(name, GrainId.Create(name, key), new GrainState<Note>(new()));

        Task PassesAsync(int count) =>
            world.UntilAsync("the copy is not repeated", Seconds(60), () => moving.Passes.Count < count ? "" : null);
    }

    /// <summary>During the copy, a slow mirror rests long. It catches up before the way back pauses calls.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesHurryForTheWayBack(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false) { HoldsListing = true };
        await Health.AwaitAsync(moving.Cluster);
        var grains = Enumerable.Range(0, 44).Select(number => new OnlyWriter(moving.Cluster, $"g{number}")).ToArray();
        var (move, end) = (await moving.AnyAsync(), new TaskCompletionSource());
        await WriteAsync();
        await move.StartAsync();
        var callers = Task.WhenAll(grains[..4].Select(grain => grain.CallUntilAsync(end.Task)));
        await WriteAsync();
        moving.Other.WriteDelay = Seconds(3);
        await WriteAsync();
        await world.WaitAsync(Seconds(2));
        moving.Other.WriteDelay = null;
        await world.WaitAsync(Seconds(5));
        await WriteAsync();
        await world.WaitAsync(Seconds(4));
        Assert.InRange((await move.GetStatusAsync()).Pending, 10, grains.Length);

        var back = move.BackAsync();
        await world.UntilAsync("the mirror does not catch up before calls wait", Seconds(3), async () =>
            await move.GetStatusAsync() is { Phase: RaftMovePhase.Moving, Pending: < 10 } ? null : "it rests"
        );
        await back;
        moving.HoldsListing = false;
        end.SetResult();
        await callers;
        await Task.WhenAll(grains.Select(static grain => grain.ReadAsync()));

        Task WriteAsync() => Task.WhenAll(grains[4..].Select(static grain => grain.WriteAsync()));
    }

    /// <summary>Writes reach the old storage long after they were sent: one of a grain, and one of the mirror.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesOutlastLateWrites(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        await Health.AwaitAsync(moving.Cluster);
        var (early, brief) = (new OnlyWriter(moving.Cluster, "early"), new OnlyWriter(moving.Cluster, "brief"));
        await early.WriteAsync();
        var (twin, move) = (early.Reactivated(), await moving.AnyAsync());
        moving.Other.NextDelay = Seconds(15);
        var late = early.WriteAsync();
        await world.WaitAsync(Seconds(1));
        await move.StartAsync();
        await twin.ReadAsync();
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => late);

        // The mirror has given this write up by then.
        moving.Other.NextDelay = Seconds(100);
        await brief.WriteAsync();
        await world.WaitAsync(Seconds(2));
        await brief.ClearAsync();
        Assert.Equal(1, (await move.RepairAsync(null)).States);
        await moving.CatchUpAsync();
        await move.BackAsync();
        await world.WaitAsync(Seconds(100));
        await brief.ReadAsync();
    }

    /// <summary>
    /// The old storage deletes cleared states. The mirror's write of a new state is late, its silo may die, and the state
    /// is cleared meanwhile.
    /// </summary>
    [Scenario(Seeds = 4)]
    public static async Task StateMovesKeepClearsOfNewStates(World world)
    {
        using var moving = new MovingCluster(world, new Mix { Groups = 1 }, otherDeletesOnClear: true);
        var (cluster, delay) = (moving.Cluster, world.Random.Between(Seconds(20), Seconds(55)));
        await Health.AwaitAsync(cluster);
        await (await moving.AnyAsync()).StartAsync();
        await moving.CatchUpAsync();
        var brief = new OnlyWriter(cluster, "brief");
        moving.Other.NextDelay = delay;
        await brief.WriteAsync();
        await world.UntilAsync("the mirror does not write", Seconds(10), () => moving.Other.NextDelay?.ToString());
        await brief.ClearAsync();
        if (world.Random.Percent(50))
        {
            var leader = cluster.LeaderOf(new(SiloServices.Storage, 0))!;
            leader.Machine.Restart(leader, "it dies with a write under way");
            await Health.AwaitAsync(cluster);
        }

        await InsistAsync(moving, static move => move.BackAsync());
        await world.WaitAsync(delay);
        await brief.ReadAsync();
        await brief.WriteAsync();
    }

    /// <summary>The way back has every write, although the old storage was restored and one silo lacks the move.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesGoBackWhole(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        var machines = moving.Cluster.Machines;
        await Health.AwaitAsync(moving.Cluster);
        await (await moving.AnyAsync()).StartAsync();
        var grain = new OnlyWriter(moving.Cluster, "kept");
        await grain.WriteAsync();
        await moving.CatchUpAsync();

        var silo = machines[1].Silo!;
        await WriteAsync(new Note());
        await RefusedAsync("Credit. Give each member", WriteAsync(new Wallet { Credit = 1 }));
        Assert.Contains("ProviderMove.LogRefused", world.Reached.Keys);
        await moving.CatchUpAsync();

        moving.Other.DeleteAll();
        await MovingCluster.ManagementOf(silo).StartAsync();
        await RestartFirstAsync(isOutward: null);
        await RefusedAsync("does not declare the move", MovingCluster.ManagementOf(silo).BackAsync());
        await RestartFirstAsync(isOutward: false);
        await MovingCluster.ManagementOf(silo).BackAsync();
        await grain.Reactivated().ReadAsync();

        Task WriteAsync<T>(T value) =>
            silo.Process.CallAsync(() =>
                MovingWorkload
                    .StorageOf(silo)
                    .WriteStateAsync(Name, GrainId.Create(Name, typeof(T).Name), new GrainState<T>(value))
            );

        async Task RestartFirstAsync(bool? isOutward)
        {
            moving.IsOutward = isOutward;
            await machines[0].StopAsync();
            machines[0].Start();
            await world.WaitAsync(Seconds(10));
        }
    }

    /// <summary>With a serializer for all storages, a silo learns only at its first write which one the provider uses.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesCheckFirstWrites(World world)
    {
        var mix = new Mix
        {
            ConfigureMore = static silo => silo.Services.AddSingleton<IGrainStorageSerializer, SiloSerializer>(),
        };
        using var moving = new MovingCluster(world, mix, otherDeletesOnClear: false);
        await Health.AwaitAsync(moving.Cluster);
        await (await moving.AnyAsync()).StartAsync();
        await moving.CatchUpAsync();
        foreach (var silo in moving.Cluster.Active.ToList())
        {
            var (storage, id) = (Remote.To(silo, MovingWorkload.StorageOf), GrainId.Create(Name, silo.Name));
            await RefusedAsync(
                "Credit. Give each member",
                storage.WriteStateAsync(Name, id, new GrainState<Wallet>(new() { Credit = 1 }))
            );
            await storage.WriteStateAsync(Name, id, new GrainState<Note>(new()));
        }
    }

    /// <summary>A cluster that replaces one which has finished its move out does not serve its own states.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesOutAreNotForgotten(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false) { IsOutward = true };
        var marker = GrainId.Create(NonRaftStorage.MarkerName, $"of-{SiloServices.Storage}");
        await moving.Other.WriteStateAsync(
            NonRaftStorage.MarkerName,
            marker,
            new GrainState<MoveMarker>(new() { Turn = 3 })
        );
        await Health.AwaitAsync(moving.Cluster);
        await RefusedAsync("are outdated", new OnlyWriter(moving.Cluster, "old").ReadAsync());
        await RefusedAsync("are outdated", (await moving.AnyAsync()).StartAsync());
    }

    /// <summary>A backup says that it lacks the states while the other storage has them, and no restore hides that.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesMarkBackups(World world)
    {
        var (other, declares) = (new SimOtherStorage(world, deletesOnClear: false), true);
        using var place = new BackupPlace(world) { ConfigureSilo = Declare };
        var silos = await place.StartAsync("p");
        var (move, backups) = (MovingCluster.ManagementOf(silos[0]), silos.Service<IRaftBackups>(0));
        var before = await BackupPlace.RestorePointAsync(silos, "old");
        await move.StartAsync();
        await silos.ReadAsync(0, 0);
        Assert.True((await backups.CreateAsync()).Parts is [{ IsElsewhere: true, Records: 0 }]);
        var during = await BackupPlace.RestorePointAsync(silos, "old");
        var locked = await place.RestoreAsync("m", during.Name);
        await locked.UntilAsync(
            () => locked[0].Process.CallAsync(() => locked[0].Local.GetHealthWithClusterAsync(default)),
            static health => health.Advise().Contains("another Raft cluster has taken over", StringComparison.Ordinal)
        );
        place.Lose(locked);
        await move.BackAsync();
        var undone = await backups.CreateAsync();
        Assert.True(Assert.Single(undone.Parts).IsElsewhere);

        // The states come from the other storage, which the new cluster uses too.
        var copy = await place.RestoreAsync("c", before.Name);
        Assert.Equal("old", (await copy.ReadAsync(0, 0)).State!.Text);
        place.Lose(copy);

        await StartAnewAsync(move);
        await silos.UntilDoneAsync(() => move.FinishAsync(allowUnlisted: true));
        await backups.CreateAsync();
        var after = await BackupPlace.RestorePointAsync(silos, "new");
        Assert.NotEqual(before.Base, after.Base);
        place.Lose(silos);
        await RefusedAsync("without MoveFrom", place.RestoreAsync("d", after.Name));

        declares = false;
        var fresh = await place.StartAsync("r", waitsForRestore: true);
        await RefusedAsync("another storage had them", fresh.Service<IRaftBackups>(0).RestoreAsync(before.Name));
        await RefusedAsync("another storage had them", fresh.Service<IRaftBackups>(0).RestoreAsync(undone.Name));
        await RefusedAsync("another storage had them", fresh.Service<IRaftBackups>(0).RestoreAsync(during.Name));
        await fresh.Service<IRaftBackups>(0).RestoreAsync(after.Name);
        await fresh.AssertHasAsync(0, 1, "new");

        void Declare(ISiloBuilder silo)
        {
            if (declares)
            {
                silo.Services.AddKeyedSingleton<IGrainStorage>("other", other);
                silo.AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions options) =>
                    options.MoveFrom("other", other.List).WithState<Note>(Name, Name)
                );
            }
        }
    }

    /// <summary>A provider that has states does not hide them behind another storage.</summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMoveNeedsEmptyProvider(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false) { IsOutward = null };
        await Health.AwaitAsync(moving.Cluster);
        var grain = new OnlyWriter(moving.Cluster, "own");
        await grain.WriteAsync();
        await moving.DeployAsync(isOutward: false);
        await RefusedAsync("has states of its own", grain.ReadAsync());
        await RefusedAsync("has states of its own", (await moving.AnyAsync()).StartAsync());
        var backup = await moving.Cluster.CallAsync(static silo =>
            silo.Services.GetRequiredService<IRaftBackups>().CreateAsync()
        );
        Assert.False(backup.Parts.Single(static part => part.Name == SiloServices.Storage).IsElsewhere);
    }

    /// <summary>
    /// The old storage serves at once on each silo of a rolling deployment, whether or not the cluster has Raft by
    /// then. A move that is abandoned by a drop is forgotten, except by the old storage.
    /// </summary>
    [Scenario(Seeds = 1)]
    public static async Task StateMovesRollOutAndAreDropped(World world)
    {
        var (other, users) = (new SimOtherStorage(world, deletesOnClear: false), new HashSet<string> { "s1" });
        using var silos = new Scene(world, 3, silo =>
        {
            silo.Services.AddKeyedSingleton<IGrainStorage>("other", other);
            silo.AddRaftGrainStorage("kept", static (RaftGrainStorageOptions options) => options.Groups = 1);
            if (users.Contains(world.Running.Name))
            {
                silo.AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions options) =>
                {
                    options.Groups = 2;
                    options.MoveFrom("other", other.List).WithState<Note>(Name, Name);
                });
            }
        });
        var state = new GrainState<Note>(new Note());
        await silos.StartAsync(0);
        await WriteAsync(0);
        await silos.StartAsync(1, 2);
        await world.WaitAsync(Seconds(10));
        await RefusedAsync("does not declare the move", MovingCluster.ManagementOf(silos[0]).StartAsync());
        await DeployAsync(hasProvider: true, WriteAsync);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        await MovingCluster.ManagementOf(silos[0]).StartAsync();

        await DeployAsync(hasProvider: false, static _ => Task.CompletedTask);
        var (process, drops) = (silos[0].Process, silos[0].Local.Opened.Drops);
        var plan = await silos.UntilAsync(
            () => process.CallAsync(() => drops.PlanAsync(SiloServices.Storage, default)),
            static _ => true
        );
        await process.CallAsync(() => drops.DropAsync(SiloServices.Storage, plan.Confirmation, default));
        await silos.UntilDoneAsync(() =>
            process.CallAsync(() => silos[0].Services.GetRequiredService<IRaftBackups>().CreateAsync())
        );
        await DeployAsync(hasProvider: true, static _ => Task.CompletedTask);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        await RefusedAsync("has taken over the states", WriteAsync(0));
        await MovingCluster.ManagementOf(silos[0]).BackAsync();
        await WriteAsync(0);

        Task WriteAsync(int silo) =>
            silos[silo]
                .Process.CallAsync(() =>
                    MovingWorkload.StorageOf(silos[silo]).WriteStateAsync(Name, GrainId.Create(Name, "a"), state)
                );

        async Task DeployAsync(bool hasProvider, Func<int, Task> use)
        {
            for (var silo = 0; silo < 3; silo++)
            {
                _ = hasProvider ? users.Add($"s{silo + 1}") : users.Remove($"s{silo + 1}");
                await silos.StopAsync(silo);
                await silos.StartAsync(silo);
                await use(silo);
                await world.WaitAsync(Seconds(3));
                await use(silo);
            }
        }
    }

    private static IRaftStorageCatalog CatalogOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);

    internal static async Task RefusedAsync(string text, Task call) =>
        Assert.Contains(
            text,
            (await Assert.ThrowsAnyAsync<RaftException>(() => call)).Message,
            StringComparison.Ordinal
        );

    private static async Task StartAnewAsync(IRaftMoveManagement move)
    {
        await ((await move.GetStatusAsync()).HasCopies ? move.DiscardAsync() : Task.CompletedTask);
        await move.StartAsync();
    }

    private static Task InsistAsync(MovingCluster moving, Func<IRaftMoveManagement, Task> command) =>
        moving.Cluster.World.UntilAsync("a command of the move keeps failing", Seconds(180), async () =>
        {
            var call = command(await moving.AnyAsync());
            return await Outcomes.OfAsync(call) is Outcome.Done ? null : call.Exception?.InnerException?.Message;
        });

    // Only a grain's late write may cause a difference. A repair of any other would hide a lost write or a false alarm.
    private static async Task RepairStraysAsync(MovingCluster moving, IRaftMoveManagement move)
    {
        var problems = (await move.CompareAsync()).Problems;
        Assert.DoesNotContain(problems, one =>
            one.Reason.Contains("disagree", StringComparison.Ordinal) && !moving.Other.Strays.Contains(one.State!)
        );
        await (problems.Count > 0 ? move.RepairAsync(null) : Task.CompletedTask);
    }

    // A silo that was wrongly declared dead still reaches the old storage, and hears nothing of the switch.
    private static async Task StartBesideZombieAsync(MovingCluster moving, MovingWorkload workload)
    {
        var (cluster, zombie) = (moving.Cluster, await moving.Cluster.AnyAsync());
        Func<SimMachine, SimMachine, bool> cut = (from, to) => (from == zombie.Machine) != (to == zombie.Machine);
        cluster.Network.Cuts.Add(cut);
        cluster.Membership.Set(zombie, SiloStatus.Dead);
        await cluster.World.WaitAsync(Seconds(5));
        var other = cluster.Active.First(silo => silo != zombie);
        var start = Outcomes.OfAsync(MovingCluster.ManagementOf(other).StartAsync());
        var end = Task.WhenAll(start, cluster.World.WaitAsync(Seconds(6)));
        var callers = Task.WhenAll(workload.HammerAsync(zombie, end), workload.HammerAsync(other, end));
        moving.Other.LatePercent = cluster.World.Random.OneOf(0, 10);
        await end;
        cluster.Network.Cuts.Remove(cut);
        await callers;
    }

    // A silo may stall or die in the middle of it. Returns the command, which may still be under way.
    private static async Task<Task> SwitchAsync(MovingCluster moving, Load load, bool isStart)
    {
        var (world, move) = (moving.Cluster.World, await moving.AnyAsync());
        var call = Outcomes.OfAsync(isStart ? StartAnewAsync(move) : BackAsync());
        for (var end = world.Now + Seconds(15); !isStart && !call.IsCompleted && !IsReturning() && world.Now < end; )
        {
            await world.WaitAsync(Millis(5));
        }

        load.Rush();
        await world.WaitAsync(world.Random.Between(Millis(1), world.Random.OneOf(Millis(100), Seconds(1))));
        if (
            world.Random.Percent(40)
            && moving.Cluster.LeaderOf(CatalogGroups.MetaId) is { Process.IsPaused: false } silo
        )
        {
            moving.Cluster.Note(Fault.Pause, silo.Name);
            silo.Process.Pause();
            await world.WaitAsync(world.Random.Between(Seconds(2), Seconds(16)));
            silo.Process.Resume();
        }

        await Task.WhenAny(call, world.WaitAsync(Seconds(15)));
        world.Count($"state move: {(isStart ? "start" : "back")} {(call.IsCompleted ? await call : "is slow")}");
        return call;

        async Task BackAsync()
        {
            await (moving.Other.Strays.Count > 0 ? RepairStraysAsync(moving, move) : Task.CompletedTask);
            await move.BackAsync();
        }

        bool IsReturning() =>
            moving.Cluster.Active.Any(static silo =>
                MoveHost.Find(silo.Services, SiloServices.Storage)?.Move.State.Phase is RaftMovePhase.Returning
            );
    }

    private sealed class Attempts : IWriteInterceptor
    {
        /// <summary>What the next writes wait for on their way to a group, one step each.</summary>
        public Queue<Func<Task>> Before { get; } = [];

        public async ValueTask<ReadOnlyMemory<byte>> ProposeAsync(
            InterceptedWrite write,
            CancellationToken cancellationToken
        )
        {
            await (Before.TryDequeue(out var step) ? step() : Task.CompletedTask);
            return await write.Group.ProposeAsync(write.Command, cancellationToken);
        }
    }

    private sealed class SiloSerializer : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => new(SiloServices.Serializer.SerializeToArray(input));

        public T? Deserialize<T>(BinaryData input) => SiloServices.Serializer.Deserialize<T>(input.ToArray());
    }
}

/// <summary>A state with a member that Orleans' binary serializer drops.</summary>
[GenerateSerializer]
internal sealed class Wallet
{
    [field: NonSerialized]
    public int Credit { get; set; }
}
