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

    [Scenario(Seeds = 2)]
    public static Task Stopping_silos_whose_machine_stands_still_do_not_take_each_other_for_gone(World world) =>
        StopWithSlowGrainsAsync(world, [0, 1, 2], silos => StandStillTwiceAsync(world, silos));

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

    [Scenario]
    public static async Task A_leader_that_stops_just_after_its_channels_broke_still_hands_over(World world)
    {
        using var silos = new Scene(world, 3, static orleans => orleans.AddPairs(1));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await silos.UntilDoneAsync(() => silos.Group(0).TransferLeadershipAsync("s1", default));
        await world.WaitAsync(Seconds(2));
        var (leader, raft) = (silos[0], silos[0].Local.Opened);
        var replica = raft.Groups.ReplicaOf(new RaftGroupId(Pairs.Family, 0))!;

        silos.Cluster.Network.Cuts.Add((_, to) => to == leader.Machine);
        while (raft.Successors.CanLead("s2") || raft.Successors.CanLead("s3"))
        {
            await world.WaitAsync(Millis(1));
        }

        silos.Cluster.Network.Cuts.Clear();
        Assert.True(replica.IsLeader);
        await leader.Process.CallAsync(() => raft.Exit.HandOverAsync(default));
        Assert.False(replica.IsLeader);
    }

    // All silos stop. Their grains end at the same moment, except that the last silo's grains write a second later.
    private static async Task StopWithSlowGrainsAsync(World world, int[] all, Func<Scene, Task>? duringWrite = null)
    {
        using var silos = new Scene(world, all.Length, static orleans => orleans.AddPairs(1));
        await silos.StartAsync(all);
        var group = silos.Group(all[^1]);
        await silos.UntilDoneAsync(() => Pairs.SetAsync(group, "first", "word"));
        await world.WaitAsync(Seconds(2));

        var end = world.Now + Seconds(3);
        Task? lastWrite = null;
        var processes = Array.ConvertAll(all, silo => silos[silo].Process);
        foreach (var silo in all)
        {
            var stage = ServiceLifecycleStage.BecomeActive - 1;
            silos[silo].Subscribe("grains", stage, static _ => Task.CompletedTask, _ => DeactivateAsync(silo));
        }

        var stops = silos.StopAsync(all);
        await world.WaitAsync(end + Seconds(1) + Millis(5) - world.Now);
        await Task.WhenAll(stops, duringWrite?.Invoke(silos) ?? Task.CompletedTask);
        Assert.Null(lastWrite!.Exception?.Message);

        async Task DeactivateAsync(int silo)
        {
            await world.WaitAsync(end - world.Now);
            if (silo == all[^1])
            {
                await world.WaitAsync(Seconds(1));
                await Outcomes.OfAsync(lastWrite = WriteAsync());
            }
        }

        async Task WriteAsync()
        {
            for (var word = 0; word < 200; word++)
            {
                await Pairs.SetAsync(group, "last", $"word {word}");
            }

            Assert.True(processes.All(static process => process.IsAlive), "a silo has left before the last write");
        }
    }

    // The first pause lets receipts become overdue, which breaks a channel. The second begins before it reconnects.
    private static async Task StandStillTwiceAsync(World world, Scene silos)
    {
        var all = silos.Cluster.Machines.Select(static machine => machine.Silo!).ToList();
        var channels = all.SelectMany(static silo => silo.Local.Opened.Channels.Senders).ToList();
        for (var (isBroken, tries) = (false, 0); !isBroken; tries++)
        {
            Assert.True(tries < 5, "no channel has broken");
            await StandStillAsync(Millis(700));
            for (var step = 0; step < 200 && !isBroken; step++)
            {
                await world.WaitAsync(Millis(0.02));
                isBroken = channels.Any(static channel => channel.Value.SilentSince is not null);
            }
        }

        await StandStillAsync(Millis(1200));

        async Task StandStillAsync(TimeSpan length)
        {
            all.ForEach(static silo => silo.Process.Pause());
            await world.WaitAsync(length);
            all.ForEach(static silo => silo.Process.Resume());
        }
    }
}
