using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Provider;
using Xunit;
using static Orleans.Raft.ClusterSimulation.StateMoveScenarios;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Moves with a storage or a listing that can't be trusted. A command that succeeds must have lost nothing that the product
/// could have known of (docs/safety/moves.md#move-checks).
/// </summary>
internal static class MoveMistakeScenarios
{
    private const string Name = MovingWorkload.Name;

    /// <summary>The seed chooses the direction, the release that began the move, the damage, and whether grains go on writing.</summary>
    [Scenario(Seeds = 6)]
    public static async Task MovesEndWithoutLoss(World world)
    {
        var random = world.Random;
        var isWatched = !random.Percent(25);
        using var moving = new MovingCluster(world, new Mix(), random.Percent(50))
        {
            IsOutward = random.Percent(30),
            Unlisted = random.OneOf<string?>("", "g1", null, null, null),
        };
        var (move, grains) = await StartAsync(moving, isWatched);
        var damage = random.OneOf(moving.Other.TakeSnapshot(), moving.Other.BeginExpiry(), () =>
            moving.Other.Overwrite(grains[0].Id, "foreign")
        );
        await Task.WhenAll(grains[..6].Select(static grain => grain.WriteAsync()).Append(grains[6].ClearAsync()));
        await moving.CatchUpAsync();

        // The loss of a state that Raft has never seen is beyond the rule.
        if (moving.Unlisted is null || moving.IsOutward is true)
        {
            damage();
        }

        await Task.WhenAll(grains[..random.Next(4)].Select(static grain => grain.CallAsync()));

        var ending = new RaftMoveEnd { GoesBack = moving.IsOutward is false && random.Percent(60) };
        if (await Outcomes.OfAsync(move.EndAsync(ending, null)) is not Outcome.Done)
        {
            world.Count("state move: the end is refused");
            moving.Unlisted = null;
            await move.StartAsync();
            await world.WaitAsync(Seconds(3));
            await move.RepairAsync(null);
            await moving.CatchUpAsync();

            // The corrected listing can't have the states whose rows were deleted meanwhile.
            await move.EndAsync(new() { GoesBack = ending.GoesBack, AllowUnlisted = true }, null);
        }

        await ReadAsync(grains);
        await Health.AwaitAsync(moving.Cluster);
    }

    [Scenario(Seeds = 1)]
    public static async Task MovesNoticeLostWrites(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        var (move, grains) = await StartAsync(moving);
        var goBack = moving.Other.TakeSnapshot();
        await Task.WhenAll(grains[0].WriteAsync(), grains[1].ClearAsync());
        await world.WaitAsync(Seconds(5));
        goBack();
        await moving.AwaitFindingAsync("may have lost writes");
        await RefusedAsync("--accept-loss 2", move.EndAsync(new() { GoesBack = true, AcceptedLosses = 1 }, null));
        Assert.Equal(2, (await move.RepairAsync(null)).States);
        await world.WaitAsync(Seconds(5));
        await Health.AwaitAsync(moving.Cluster);

        // This time the writes are lost between the comparison and the switch.
        var back = move.BackAsync();
        await world.WaitAsync(Millis(800));
        goBack();
        await RefusedAsync("lacks some changes", back);
        await move.RepairAsync(null);
        await world.WaitAsync(Seconds(5));
        await Health.AwaitAsync(moving.Cluster);

        moving.Other.Delete(
            NonRaftStorage.MarkerName,
            GrainId.Create(NonRaftStorage.MarkerName, $"of-{SiloServices.Storage}")
        );
        await moving.AwaitFindingAsync("may have lost writes");
        await ReadAsync(grains);
    }

    [Scenario(Seeds = 1)]
    public static async Task MovesKeepRowsOfOtherWriters(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        var (move, grains) = await StartAsync(moving);
        await grains[1].WriteAsync();
        await moving.CatchUpAsync();
        Array.ForEach(grains[..3], grain => moving.Other.Overwrite(grain.Id, "foreign"));
        await Task.WhenAll(grains[..3].Select(static grain => grain.WriteAsync()));
        await moving.DeployAsync(isOutward: false, staysHealthy: false);
        await moving.AwaitFindingAsync("writing its changes to 'other' keeps failing");

        move = await moving.AnyAsync();
        await RefusedAsync("--accept-loss 3", move.FinishAsync());
        await move.FetchAsync(new(grains[0].Id, Name), null);
        var report = await move.EndAsync(new() { GoesBack = true, AcceptedLosses = 2 }, null);
        Assert.Equal(2, report.Problems.Count);
        await ReadAsync([grains[0].Expecting("foreign"), .. grains[1..]]);
        await RefusedAsync("Raft keeps copies", move.StartAsync());
        await move.DiscardAsync();
        await RefusedAsync("keeps no copies", move.ResumeAsync());
        await move.StartAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task MovesOutRefuseSharedRows(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false) { IsOutward = true };
        moving.Other.Fold = AsNumber;
        await Health.AwaitAsync(moving.Cluster);
        OnlyWriter[] twins = [new(moving.Cluster, "7"), new(moving.Cluster, "007")];
        await Task.WhenAll(twins.Select(static grain => grain.WriteAsync()));
        await RehearseAsync(moving, "the largest of its kind", () => moving.Other.MaxText = 3);
        await RehearseAsync(moving, "which a move needs", () => moving.Other.FailurePercent = 100);
        var (move, _) = await StartAsync(moving);
        await RefusedAsync("--accept-loss 1", move.FinishAsync());
        Assert.True(await move.RepairAsync(null, force: true) is { States: 0, Failed: 1 }, "a shared row is written");
        await RefusedAsync("--accept-loss 1", move.FinishAsync());
        await move.BackAsync();
        await ReadAsync(twins);
    }

    /// <summary>A move of release 0.4.0 has copied states under guessed keys.</summary>
    [Scenario(Seeds = 1)]
    public static async Task MovesReplaceGuessedKeys(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        moving.Other.Fold = AsNumber;
        await Health.AwaitAsync(moving.Cluster);
        OnlyWriter[] padded = [new(moving.Cluster, "007"), new(moving.Cluster, "008"), new(moving.Cluster, "009")];
        await Task.WhenAll(padded.Select(static grain => grain.WriteAsync()));
        var (move, _) = await StartAsync(moving, isWatched: false);
        await moving.Cluster.CallAsync(async silo =>
        {
            var own = MoveHost.Find(silo.Services, SiloServices.Storage)!.Move;
            foreach (var guess in (string[])["7", "8", "9"])
            {
                await own.Transfer.CopyListedAsync(
                    new(GrainId.Create(Name, guess), Name),
                    StateClass.Of<Note>(),
                    default
                );
            }

            return await own.UpdateAsync(static now => now with { Skipped = 0 }, default);
        });
        await RefusedAsync("Give a rule", move.FinishAsync(allowUnlisted: true));

        // The grain 9 exists too, so its record is no phantom.
        var real = new OnlyWriter(moving.Cluster, "9").Expecting(padded[2].Text);
        await real.ReadAsync();
        await Task.WhenAll(padded[0].WriteAsync(), real.WriteAsync());
        moving.KeyRule = static key => key.Length == 1 ? $"00{key}" : key;
        await moving.DeployAsync(isOutward: false, staysHealthy: false);
        await moving.CatchUpAsync();
        await (await moving.AnyAsync()).FinishAsync();
        await ReadAsync([.. padded[..2], real, new OnlyWriter(moving.Cluster, "8").Expecting(padded[1].Text)]);
    }

    [Scenario(Seeds = 1)]
    public static async Task MovesCopyAcceptedGuesses(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        moving.Other.Fold = AsNumber;
        await Health.AwaitAsync(moving.Cluster);
        OnlyWriter[] exact = [new(moving.Cluster, "7"), new(moving.Cluster, "8")];
        await Task.WhenAll(exact.Select(static grain => grain.WriteAsync()));
        var (move, _) = await StartAsync(moving);
        Assert.Equal(2, (await move.GetStatusAsync()).Skipped);
        Assert.True(await move.FetchAsync(null) is { States: 0, Failed: 2 }, "a guess is fetched");
        await exact[0].WriteAsync();
        await RefusedAsync("--accept-loss 2", move.FinishAsync(allowUnlisted: true));
        Assert.Equal(2, (await move.EndAsync(new() { AcceptedLosses = 2 })).Problems.Count);
        await ReadAsync(exact);
    }

    /// <summary>The other storage loses writes just after it has taken over, in either direction.</summary>
    [Scenario(Seeds = 3)]
    public static async Task MovesResumeFromKeptCopies(World world)
    {
        var isOutward = world.Random.Percent(50);
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false) { IsOutward = isOutward };
        var (move, grains) = await StartAsync(moving);
        var goBack = moving.Other.TakeSnapshot();
        await Task.WhenAll(grains[0].WriteAsync(), grains[1].ClearAsync());
        await move.EndAsync(new() { GoesBack = !isOutward }, null);
        goBack();
        await moving.AwaitFindingAsync("has lost the marker");
        await RefusedAsync(isOutward ? "already" : "Raft keeps copies", move.StartAsync());

        await move.ResumeAsync();
        await ReadAsync(grains);
        await moving.AwaitFindingAsync("may have newer versions");
        moving.Other.Delete(Name, grains[2].Id);
        await RefusedAsync("no such state", move.FetchAsync(new(grains[2].Id, Name), null));
        Assert.Equal(1, (await move.FetchAsync(new(grains[2].Id, Name), null, force: true)).States);
        grains[2] = grains[2].Expecting(null);
        await moving.CatchUpAsync();
        Assert.True(await move.RepairAsync(null) is { States: 0, Failed: 2 }, "a repair overwrites unasked");
        Assert.Equal(2, (await move.RepairAsync(null, force: true)).States);
        await move.EndAsync(new() { GoesBack = !isOutward }, null);
        await move.DiscardAsync();
        await ReadAsync(grains);
        await Health.AwaitAsync(moving.Cluster);
    }

    [Scenario(Seeds = 1)]
    public static async Task MovesFetchWhatStayedBehind(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false) { Unlisted = "" };
        var (move, grains) = await StartAsync(moving);
        await RefusedAsync("no state that exists", move.FinishAsync());
        moving.Unlisted = "g1";
        await move.FinishAsync();
        await Task.WhenAll(grains[0].WriteAsync(), grains[2].ClearAsync(), grains[1].Expecting(null).ReadAsync());

        moving.Unlisted = null;
        Assert.Equal(3, (await move.CompareAsync()).Failed);
        await RefusedAsync("add --force", move.FetchAsync(null, null));
        Assert.Equal(3, (await move.FetchAsync(null, null, force: true)).States);
        await RefusedAsync("no such state", move.FetchAsync(new(GrainId.Create(Name, "typo"), Name), null));
        await ReadAsync(grains);
    }

    [Scenario(Seeds = 1)]
    public static async Task MovesFinishWithLimitedOrDeadStorage(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        moving.Other.Fold = static grain =>
            $"{grain.Key}".Contains('/', StringComparison.Ordinal) ? throw new SinkException() : grain;
        var (move, grains) = await StartAsync(moving);
        Assert.Equal(0, (await move.RehearseAsync()).Failed);

        moving.Other.FailurePercent = 100;
        await RefusedAsync("--accept-loss 12", move.FinishAsync());
        var report = await move.EndAsync(new() { AcceptedLosses = 12 }, null);
        Assert.All(report.Problems, static one =>
            Assert.Contains("does not answer", one.Reason, StringComparison.Ordinal)
        );
        await ReadAsync(grains);
    }

    [Scenario(Seeds = 1)]
    public static async Task MovesAreRecordedBeforeTheyStart(World world)
    {
        using var moving = new MovingCluster(world, new Mix { DeletesOnClear = true }, otherDeletesOnClear: false);
        await Health.AwaitAsync(moving.Cluster);
        var grain = new OnlyWriter(moving.Cluster, "secret");
        await grain.WriteAsync();
        await world.WaitAsync(Seconds(3));
        await RefusedAsync("may still use", AbandonAsync());
        await moving.DeployAsync(isOutward: null, staysHealthy: false);
        await RefusedAsync("all silos must declare it", grain.Reactivated().ReadAsync());
        await moving.AwaitFindingAsync("is not declared on");
        await AbandonAsync();
        await grain.Expecting(null).ReadAsync();

        await moving.DeployAsync(isOutward: false, staysHealthy: false);
        await ReadAsync([grain]);
        var (move, _) = await StartAsync(moving);
        await move.FinishAsync();
        await RefusedAsync("would come back", move.FetchAsync(null, null));
        await ReadAsync([grain]);

        Task AbandonAsync() =>
            moving.Cluster.CallAsync(static silo =>
                silo.Services.GetRequiredKeyedService<UndeclaredMove>(SiloServices.Storage).AbandonAsync(default)
            );
    }

    /// <summary>A move that release 0.4.0 has begun, in which a former leader's mirror needs no claim.</summary>
    [Scenario(Seeds = 1)]
    public static async Task MovesOutlastSlowMirrorsAndUpgrades(World world)
    {
        using var moving = new MovingCluster(world, new Mix(), otherDeletesOnClear: false);
        var (_, grains) = await StartAsync(moving, isWatched: false);
        await grains[0].WriteAsync();
        moving.Other.NextReadDelay = Seconds(10);
        var slow = moving.Cluster.CallAsync(silo =>
            MoveHost
                .Find(silo.Services, SiloServices.Storage)!
                .Move.Transfer.MirrorAsync(new(grains[0].Id, Name), StateClass.Of<Note>(), default)
        );
        await world.WaitAsync(Seconds(2));
        await Task.WhenAll(grains[0].WriteAsync(), slow);

        await moving.DeployAsync(isOutward: false, staysHealthy: false);
        await Health.AwaitAsync(moving.Cluster);
        await grains[1].WriteAsync();
        var move = await moving.AnyAsync();
        moving.Other.Overwrite(GrainId.Create(Name, "new"), "foreign");
        var remark = Assert.Single((await move.EndAsync(new() { GoesBack = true })).Problems);
        Assert.Contains("also has 1 listed state", remark.Reason, StringComparison.Ordinal);
        await RefusedAsync("Raft keeps copies", move.StartAsync());
        await ReadAsync(grains);
    }

    /// <summary>A running replica misses the end of a move, and gets the new gate with a snapshot.</summary>
    [Scenario(Seeds = 1)]
    public static async Task MovesChangeGatesBySnapshot(World world)
    {
        using var moving = new MovingCluster(
            world,
            new Mix
            {
                Groups = 1,
                HasTinyLogs = true,
                DeadAfter = Seconds(600),
            },
            otherDeletesOnClear: false
        );
        var (cluster, (_, grains)) = (moving.Cluster, await StartAsync(moving));
        var leader = cluster.LeaderOf(new(SiloServices.Storage, 0))!;
        var behind = cluster.Active.First(silo => silo != leader && silo != cluster.LeaderOf(CatalogGroups.MetaId));
        Func<SimMachine, SimMachine, bool> cut = (from, to) => (from == behind.Machine) != (to == behind.Machine);
        cluster.Network.Cuts.Add(cut);
        await MovingCluster.ManagementOf(leader).FinishAsync();
        var (storage, state) = (Remote.To(leader, MovingWorkload.StorageOf), new GrainState<Note>(new()));
        for (var write = 0; write < 300; write++)
        {
            await storage.WriteStateAsync(Name, GrainId.Create(Name, "busy"), state);
            await world.WaitAsync(Millis(100));
        }

        cluster.Network.Cuts.Remove(cut);
        await Health.AwaitAsync(cluster);
        await grains[0].WriteAsync();
        await Health.CompareReplicasAsync(cluster);
    }

    private static GrainId AsNumber(GrainId grain) =>
        GrainId.Create(grain.Type, $"{grain.Key}".TrimStart('0').Replace('A', 'a').Replace('B', 'b'));

    private static async Task<(IRaftMoveManagement Move, OnlyWriter[] Grains)> StartAsync(
        MovingCluster moving,
        bool isWatched = true
    )
    {
        await Health.AwaitAsync(moving.Cluster);
        var grains = Enumerable.Range(0, 12).Select(number => new OnlyWriter(moving.Cluster, $"g{number}")).ToArray();
        await Task.WhenAll(grains.Select(static grain => grain.WriteAsync()));
        var move = await moving.AnyAsync();
        await (isWatched ? move.StartAsync() : BeginUnwatchedAsync(moving));
        await moving.CatchUpAsync();
        return (move, grains);
    }

    // Stores the beginning of a move as release 0.4.0 did.
    private static Task BeginUnwatchedAsync(MovingCluster moving) =>
        moving.Cluster.CallAsync(async silo =>
        {
            var move = MoveHost.Find(silo.Services, SiloServices.Storage)!.Move;
            var phase = move.Declared.IsOutward ? RaftMovePhase.Moving : RaftMovePhase.Starting;
            var begun = move.MetadataStore.BeginMove(move.Provider, phase, epoch: 1, move.Declared.IsOutward);
            Assert.True(!begun.IsOutward || await move.Other.WriteMarkerAsync(begun.Epoch, isMoved: true, default));
            await move.UpdateAsync(now => now.Epoch == 0 ? begun : now, default);
            while (move.State.Phase is not RaftMovePhase.Moving)
            {
                await moving.Cluster.World.WaitAsync(Millis(100));
            }

            return begun;
        });

    private static async Task RehearseAsync(MovingCluster moving, string problem, Action cause)
    {
        cause();
        var report = await (await moving.AnyAsync()).RehearseAsync();
        Assert.Contains(report.Problems, one => one.Reason.Contains(problem, StringComparison.Ordinal));
        (moving.Other.MaxText, moving.Other.FailurePercent) = (int.MaxValue, 0);
    }

    private static Task ReadAsync(OnlyWriter[] grains) =>
        Task.WhenAll(grains.Select(static grain => grain.Reactivated().ReadAsync()));
}
