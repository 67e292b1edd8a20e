using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A silo is shut down at an awkward time.</summary>
internal static class ShutdownScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task Of_silos_that_are_stopped_one_after_the_other_the_one_that_takes_the_majority_away_warns(
        World world
    )
    {
        using var silos = new Scene(world, 3, static orleans => orleans.AddPairs(4));
        await silos.StartAsync(0, 1, 2);
        await Health.AwaitAsync(silos.Cluster);

        // Silos that stop together do not warn.
        await silos.StopAsync(0, 1, 2);
        await silos.StartAsync(0, 1, 2);
        await Health.AwaitAsync(silos.Cluster);
        foreach (var silo in (int[])[2, 1, 0])
        {
            await silos.StopAsync(silo);
        }

        var warning = Assert.Single(silos.Warnings, static line =>
            line.Contains("stop all silos at the same time", StringComparison.Ordinal)
        );
        Assert.StartsWith(
            "Raft on s2: this silo is stopping, and without it 5 groups",
            warning,
            StringComparison.Ordinal
        );
        Assert.Contains("keep running (s1)", warning, StringComparison.Ordinal);
    }

    [Scenario(Seeds = 2)]
    public static Task Two_silos_whose_grains_end_at_the_same_moment_keep_serving_the_grains_of_the_third(
        World world
    ) => StopWithSlowGrainsAsync(world, [0, 1, 2]);

    [Scenario(Seeds = 2)]
    public static Task Stopping_silos_keep_serving_the_grains_of_one_that_has_no_replica_of_their_group(World world) =>
        StopWithSlowGrainsAsync(world, [0, 1, 2, 3]);

    /// <summary>A silo is killed while a call waits for a periodic timer, and the garbage is collected.</summary>
    [Scenario(Seeds = 1)]
    public static async Task KilledDuringPeriodicWait(World world)
    {
        var (process, continued) = (new SimProcess(world, "s1"), new TaskCompletionSource());
        _ = process.CallAsync(async () =>
        {
            using var timer = new PeriodicTimer(Seconds(1), process.Clock);
            await timer.WaitForNextTickAsync();
            continued.SetResult();
        });
        await world.WaitAsync(Millis(10));
        process.Kill();
        await world.WaitAsync(Seconds(2));

        GC.Collect();
        GC.WaitForPendingFinalizers();
        if (continued.Task.IsCompleted)
        {
            throw new ViolationException("the code of a killed process has run");
        }
    }

    [Scenario]
    public static async Task A_stop_while_a_new_replica_waits_for_a_hanging_disk_logs_no_failure(World world)
    {
        var cluster = new SimCluster(world, new Mix { Groups = 1, Factor = 1 }, new SimSink(world));
        await Health.AwaitAsync(cluster);
        var placement = cluster.Catalog!.PlacementOf(new RaftGroupId(SiloServices.Storage, 0))!;
        var (holder, newcomer) = (cluster[placement.Replicas[0].Silo].Silo!, cluster.AddMachine());
        newcomer.Start();
        await Health.AwaitAsync(cluster);

        newcomer.Disk.HangsUntil = world.Now + Seconds(20);
        await holder.Process.CallAsync(() =>
            holder.Local.Opened.Requests.PlaceAsync(new PlacementChange(placement.Group, [newcomer.Name], []), default)
        );
        await world.WaitAsync(Seconds(2));
        await newcomer.StopAsync();
        world.RequireReached(nameof(RaftEvent.DiskHangs));

        newcomer.Start();
        await Health.AwaitAsync(cluster);
        cluster.Destroy();
    }

    // All silos stop. Their grains end at the same moment, except that the last silo's grains write a second later.
    private static async Task StopWithSlowGrainsAsync(World world, int[] all)
    {
        using var silos = new Scene(world, all.Length, static orleans => orleans.AddPairs(1));
        await silos.StartAsync(all);
        var group = silos.Group(all[^1]);
        await silos.UntilDoneAsync(() => Pairs.SetAsync(group, "first", "word"));
        await world.WaitAsync(Seconds(2));

        var end = world.Now + Seconds(3);
        Task? lastWrite = null;
        foreach (var silo in all)
        {
            var stage = ServiceLifecycleStage.BecomeActive - 1;
            silos[silo].Subscribe("grains", stage, static _ => Task.CompletedTask, _ => DeactivateAsync(silo));
        }

        await silos.StopAsync(all);
        Assert.Null(lastWrite!.Exception?.Message);

        async Task DeactivateAsync(int silo)
        {
            await world.WaitAsync(end - world.Now);
            if (silo == all[^1])
            {
                await world.WaitAsync(Seconds(1));
                await Outcomes.OfAsync(lastWrite = Pairs.SetAsync(group, "last", "word"));
            }
        }
    }
}
