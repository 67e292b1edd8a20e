using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Storage;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Faults in which the catalog and the replicas look well, or worse than they are.</summary>
internal static class ClusterHealthScenarios
{
    private const int Groups = 6;

    [Scenario(Seeds = 1)]
    public static async Task A_silo_that_gets_no_catalog_names_the_remedy_until_it_has_one(World world)
    {
        using var silos = new Scene(world, 4, static orleans => orleans.AddNotes(groups: 1));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        silos.Cluster.Network.Lagging.Add((silos.Cluster.Machines[3], CatalogGroups.MetaId));

        // The check of the state classes would otherwise read the catalog over a channel.
        silos.Cluster.Network.WithoutBatches.Add(silos.Cluster.Machines[3]);
        await silos.StartAsync(3);
        await silos.UntilAsync(NamesRemedy);
        silos.Cluster.Network.WithoutBatches.Clear();
        silos.Cluster.Network.Lagging.Clear();
        await silos.UntilAsync(() => !NamesRemedy());

        bool NamesRemedy() =>
            silos[3].Local.Opened.Progress.WaitsFor.Contains(Remedies.LastResort().Clause, StringComparison.Ordinal);
    }

    [Scenario(Seeds = 2)]
    public static async Task All_silos_name_a_cut_link_and_storage_heals_while_it_lasts(World world)
    {
        using var silos = await StartAsync(world, 3, static orleans =>
            orleans.AddRaft(raft => raft.LeaderBalancing = true)
        );
        var (first, third) = (silos[0].Machine, silos[2].Machine);
        silos.Cluster.Network.Cuts.Add((from, to) => from == first && to == third);
        var cutAt = world.Now;
        await silos.UntilDoneAsync(() => WriteEverywhereAsync(silos));
        Assert.InRange(world.Now - cutAt, TimeSpan.Zero, Seconds(15));

        foreach (var silo in silos.Running)
        {
            var health = await silos.UntilAsync(() => silos.HealthAsync(silo), static now => now.Findings.Count == 1);
            Assert.StartsWith("s1 and s3 can't reach each other", health.Findings[0].Message, StringComparison.Ordinal);
            Assert.Equal(Remedies.LinkCut("s3").Text, health.Findings[0].Remedy);
            Assert.True((await silos.Management(silo).CheckCanStopAsync("s3")).IsSafe);
            Assert.False((await silos.Management(silo).CheckCanStopAsync("s2")).IsSafe);
            Assert.Equal([1], await silos.ObserveAsync(silo, "orleans-raft-problems"));
            await silos.UntilCheckAsync(silo, "raft-traffic", HealthStatus.Healthy);
        }

        // Leader balancing must not bring the failures back.
        for (var end = world.Now + Seconds(90); world.Now < end; await world.WaitAsync(Seconds(1)))
        {
            Assert.All(silos[1].Replicas, static replica => Assert.True(replica.IsLeader));
            await WriteEverywhereAsync(silos);
        }

        silos.Cluster.Network.Cuts.Clear();
        await AssertClearsAsync(silos, world, Seconds(2));
        await silos.UntilAsync(() => silos[0].Local.Leaders.Length > 0 && silos[2].Local.Leaders.Length > 0);
    }

    [Scenario(Seeds = 2)]
    public static async Task A_silo_that_loses_packets_is_named_and_leads_nothing_until_that_ends(World world)
    {
        using var silos = await StartAsync(world, 3, static orleans =>
            orleans.AddRaft(raft => raft.LeaderBalancing = true)
        );
        var sick = silos[world.Random.Next(3)];
        var well = silos.Running.First(silo => silos[silo] != sick);
        await silos.UntilAsync(() => sick.Local.Leaders.Length > 0);
        silos.Cluster.Network.LosesPackets = (from, to) => from == sick.Machine || to == sick.Machine;
        await WriteForAsync(silos, world, well, Seconds(30));
        Assert.InRange(await WriteForAsync(silos, world, well, Seconds(60)), TimeSpan.Zero, Millis(150));
        Assert.Empty(sick.Local.Leaders);
        foreach (var silo in silos.Running)
        {
            await silos.UntilCheckAsync(silo, "raft", HealthStatus.Degraded, Remedies.SiloSick(sick.Name).Text);
        }

        Assert.False((await silos.Management(well).CheckCanStopAsync(silos[well].Name)).IsSafe);
        Assert.True((await silos.Management(well).CheckCanStopAsync(sick.Name)).IsSafe);
        silos.Cluster.Network.LosesPackets = null;
        await AssertClearsAsync(silos, world, Seconds(20));
        await world.WaitAsync(Seconds(60));
        await silos.UntilAsync(() => sick.Local.Leaders.Length > 0);
    }

    [Scenario(Seeds = 1)]
    public static async Task Leaders_leave_a_link_that_loses_packets_and_no_silo_is_blamed_if_all_links_do(World world)
    {
        using var silos = await StartAsync(world, 3);
        silos.Cluster.Network.LosesPackets = static (_, _) => true;
        await WriteForAsync(silos, world, 0, Seconds(30));
        Assert.DoesNotContain(silos.Running, silo => silos[silo].Local.Opened.Links.IsAvoided);

        silos.Cluster.Network.LosesPackets = (from, to) => from != silos[1].Machine && to != silos[1].Machine;
        await WriteForAsync(silos, world, 0, Seconds(30));
        await silos.UntilCheckAsync(1, "raft", HealthStatus.Degraded, "The link between s1 and s3 is slow");
        await silos.UntilAsync(() => silos[1].Replicas.All(static replica => replica.IsLeader));
    }

    [Scenario(Seeds = 2)]
    public static async Task No_silo_is_healthy_between_the_end_of_an_isolation_and_the_cut_that_remains(World world)
    {
        using var silos = await StartAsync(world, 4);
        var (worker, reached) = (silos[3].Machine, silos[1].Machine);
        var isIsolated = true;
        silos.Cluster.Network.Cuts.Add(
            (from, to) => (from == worker || to == worker) && (isIsolated || (from != reached && to != reached))
        );
        await world.WaitAsync(Seconds(10));

        isIsolated = false;
        var kinds = new HashSet<string?>();
        for (var end = world.Now + Seconds(15); world.Now < end; await world.WaitAsync(Millis(200)))
        {
            foreach (var silo in silos.Running)
            {
                var findings = (await silos.HealthAsync(silo)).Findings;
                Assert.NotEmpty(findings);
                kinds.Add(findings[0].Kind);
            }
        }

        Assert.Superset(new HashSet<string?> { Remedies.LinkSilent().Kind, Remedies.LinkCut("").Kind }, kinds);
        silos.Cluster.Network.Cuts.Clear();
        await AssertClearsAsync(silos, world, Seconds(2));
    }

    [Scenario(Seeds = 2)]
    public static async Task A_silo_that_starts_while_another_hangs_is_not_healthy_before_its_first_survey(World world)
    {
        using var silos = new Scene(world, 4, static orleans => orleans.AddPairs(1));
        silos.Cluster.Machines[3].HoldsReplicas = false;
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await silos.StartAsync(3);
        await silos.UntilAsync(() => silos[3].Local.GetHealth().Waits is null);
        silos[2].Process.Pause();

        Assert.Empty(await silos.ObserveAsync(3, "orleans-raft-problems"));
        var hasty = await silos[3].Process.CallAsync(() => silos[3].Local.GetHealthWithClusterAsync(new(true)));
        Assert.Contains("has not asked the other silos", hasty.Waits, StringComparison.Ordinal);

        var check = await silos.CheckAsync(3, "raft");
        Assert.Equal(HealthStatus.Degraded, check.Status);
        Assert.Contains("The silo s3 does not answer", check.Description, StringComparison.Ordinal);
    }

    [Scenario(Seeds = 2)]
    public static async Task A_silo_that_gets_replicas_before_it_was_surveyed_is_not_called_silent(World world)
    {
        using var silos = new Scene(world, 4, static orleans => orleans.AddPairs(1));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await silos.StopAsync(2);
        await silos.UntilCheckAsync(1, "raft", HealthStatus.Degraded, "The silo s3 is down");
        await silos.StartAsync(3);
        await world.WaitAsync(Seconds(1));
        await silos.Management(0).RemoveSiloAsync("s3");

        // Reads as the gauge does, which begins no round.
        foreach (var local in silos.Running.Select(silo => silos[silo].Local))
        {
            await silos.UntilAsync(() => local.Opened.Catalog.Current!.PlacementOf(CatalogGroups.MetaId)!.IsOn("s4"));
            var advice = local.Judge(local.Opened.Survey.Judge()).Advise();
            Assert.DoesNotContain("s4 does not answer", advice, StringComparison.Ordinal);
        }
    }

    [Scenario(Seeds = 2)]
    public static async Task A_silent_silo_is_still_reported_when_a_replica_begins_to_move_to_it(World world)
    {
        using var silos = new Scene(world, 4, static orleans => orleans.AddPairs(1));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await silos.StartAsync(3);
        var (raft, group) = (silos[0].Local.Opened, CatalogGroups.MetaId);
        await silos.UntilAsync(() => Holders.Of(raft.Catalog.Current!).Contains("s4"));
        silos[3].Process.Pause();
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, "The silo s4 does not answer");

        await silos[0].Process.CallAsync(() => raft.Requests.PlaceAsync(new(group, ["s4"], ["s3"]), default));
        await silos.UntilAsync(() => raft.Catalog.Current!.PlacementOf(group)!.IsOn("s4"));

        var health = await silos.HealthAsync(0);
        Assert.Empty(health.Cluster.UnderReplicated);
        Assert.Equal("The silo s4 does not answer.", Assert.Single(health.Findings).Message);

        silos[3].Machine.Kill();
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, "The silo s4 is down");

        await silos.StartAsync(3);
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Healthy);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_link_to_a_worker_of_an_earlier_release_is_seen_to_fail_and_to_work_again(World world)
    {
        using var silos = await StartAsync(world, 5);
        var (one, earlier) = (silos[3].Machine, silos[4].Machine);
        silos.Cluster.Network.WithoutClock.Add(earlier);
        silos.Cluster.Network.Cuts.Add((from, to) => from == one && to == earlier);
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, "s4 has no working link to s5");

        silos.Cluster.Network.Cuts.Clear();
        await AssertClearsAsync(silos, world, Seconds(5));
    }

    [Scenario(Seeds = 1)]
    public static async Task The_silo_between_the_ends_of_a_cut_link_keeps_its_leaders_while_it_is_in_debt(World world)
    {
        using var silos = await StartAsync(world, 3);
        var (first, third) = (silos[0].Machine, silos[2].Machine);
        silos.Cluster.Network.Cuts.Add((from, to) => from == first && to == third);
        await silos.UntilAsync(() => silos[1].Replicas.All(static replica => replica.IsLeader));

        silos[1].Machine.Disk.Debt = 1;
        await silos.UntilAsync(() => silos[1].Local.Opened.Load.Own.Debt == SiloLoad.MostDebt);
        for (var end = world.Now + Seconds(20); world.Now < end; await world.WaitAsync(Millis(100)))
        {
            Assert.All(silos[1].Replicas, static replica => Assert.True(replica.IsLeader));
        }

        await WriteEverywhereAsync(silos);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_worker_that_reaches_only_one_holder_gets_its_storage_back(World world)
    {
        using var silos = await StartAsync(world, 4);
        var (worker, reached) = (silos[3].Machine, silos[1].Machine);
        silos.Cluster.Network.Cuts.Add(
            (from, to) => (from == worker && to != reached) || (to == worker && from != reached)
        );
        var cutAt = world.Now;
        await silos.UntilDoneAsync(() => WriteEverywhereAsync(silos));
        Assert.InRange(world.Now - cutAt, TimeSpan.Zero, Seconds(30));
        foreach (var silo in silos.Running)
        {
            await silos.UntilCheckAsync(silo, "raft", HealthStatus.Degraded, "s1, s3 and s4 can't reach each other");
        }

        silos.Cluster.Network.Cuts.Add((from, to) => from == worker || to == worker);
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, "The silo s4 does not answer");
    }

    [Scenario(Seeds = 1)]
    public static async Task No_silo_is_healthy_while_the_writes_of_a_worker_fail_for_an_unknown_reason(World world)
    {
        using var silos = await StartAsync(world, 4);

        silos.Cluster.Network.WithoutBatches.Add(silos[3].Machine);
        for (var round = 0; round < 3; round++)
        {
            Assert.NotEqual(Outcome.Done, await Outcomes.OfAsync(SetAsync(silos.Group(3), "k", "v")));

            // Checks within a tenth of a second share their answers.
            await world.WaitAsync(Millis(200));
            foreach (var silo in silos.Running)
            {
                var finding = Assert.Single((await silos.HealthAsync(silo)).Findings);
                Assert.Equal(HealthLevel.Unavailable, finding.Severity);
                Assert.StartsWith("Writes to pairs/0 keep failing on s4.", finding.Message, StringComparison.Ordinal);
                Assert.Equal(HealthStatus.Degraded, (await silos.CheckAsync(silo, "raft")).Status);
            }
        }

        silos.Cluster.Network.WithoutBatches.Clear();
        await SetAsync(silos.Group(3), "k", "v");
        await AssertClearsAsync(silos, world, Seconds(3));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_silo_that_can_serve_nothing_leaves_the_load_balancer_only_while_others_serve(World world)
    {
        using var silos = await StartAsync(world, 3);
        await AllTakeTrafficAsync();
        silos.Cluster.Network.WithoutBatches.Add(silos[2].Machine);
        var writing = WriteForAsync(silos, world, 2, Seconds(60));
        await silos.UntilCheckAsync(2, "raft-traffic", HealthStatus.Unhealthy, "serves callers");
        Assert.Equal(HealthStatus.Healthy, (await silos.CheckAsync(0, "raft-traffic")).Status);

        silos.Cluster.Network.WithoutBatches.UnionWith(silos.Cluster.Machines);
        await Task.WhenAll(writing, WriteForAsync(silos, world, 0, Seconds(30)));
        await Outcomes.OfAsync(WriteEverywhereAsync(silos));
        await AllTakeTrafficAsync();

        async Task AllTakeTrafficAsync()
        {
            foreach (var silo in silos.Running)
            {
                Assert.Equal(HealthStatus.Healthy, (await silos.CheckAsync(silo, "raft-traffic")).Status);
            }
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task Replicas_on_full_or_hanging_disks_do_not_count_as_working(World world)
    {
        using var silos = await StartAsync(world, 3);
        silos[1].Machine.Disk.IsFull = true;
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, "s2 can't write, because its disk is full");
        Assert.False((await silos.Management(0).CheckCanStopAsync("s1")).IsSafe);
        Assert.True((await silos.Management(0).CheckCanStopAsync("s2")).IsSafe);

        silos[2].Machine.Disk.IsFull = true;
        await AssertUnwritableAsync("the disk of s2 is full, the disk of s3 is full");
        (silos[2].Machine.Disk.IsFull, silos[2].Machine.Disk.HangsUntil) = (false, world.Now + Seconds(20));
        var writing = Outcomes.OfAsync(WriteEverywhereAsync(silos));
        await AssertUnwritableAsync("the disk of s2 is full, the disk of s3 hangs");

        silos[1].Machine.Disk.IsFull = false;
        await writing;
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Healthy);

        async Task AssertUnwritableAsync(string cause)
        {
            var health = await silos.UntilAsync(
                () => silos.HealthAsync(0),
                now =>
                    now.Findings is [{ Severity: HealthLevel.Unavailable } worst, ..] && worst.Message.Contains(cause)
            );
            Assert.StartsWith("Writes fail in", health.Findings[0].Message, StringComparison.Ordinal);
            Assert.DoesNotContain("recover", health.Advise(), StringComparison.Ordinal);
            Assert.False((await silos.Management(0).CheckCanStopAsync("s1")).IsSafe);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task The_groups_of_a_release_that_is_rolled_back_block_nothing_and_keep_their_data(World world)
    {
        var isNew = true;
        using var silos = new Scene(world, 6, orleans =>
            _ = isNew ? orleans.AddPairs(1).AddPairs(2, family: "audit") : orleans.AddPairs(1)
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync("audit");
        await SetAsync(silos.Group(0, 1, "audit"), "k", "v");
        isNew = false;
        await RestartAsync(0);
        await SetAsync(silos.Group(1, 1, "audit"), "later", "v");
        await RestartAsync(2, 1);
        var health = await silos.UntilAsync(() => silos.HealthAsync(0), static now => now.Findings.Count == 1);
        Assert.Contains("audit is not registered on s1, s2, s3", health.Findings[0].Message, StringComparison.Ordinal);
        Assert.Equal([0], await silos.ObserveAsync(0, "orleans-raft-without-majority"));
        Assert.Empty(await silos.Management(0).GetRecoveryPlansAsync());

        // Each founder gets a replacement. The first one has missed a write, so its copy does not free the second.
        foreach (var silo in (int[])[2, 1, 0])
        {
            await silos.StartAsync(silo + 3);
            await silos.UntilAsync(silos.Management(5).GetSilosAsync, all =>
                all.Any(one => one is { IsHolder: true } && one.Silo == $"s{silo + 4}")
            );
            await silos.Management(5).RemoveSiloAsync($"s{silo + 1}");
            await silos.UntilAsync(
                () => silos.Management(5).CheckRemovableAsync($"s{silo + 1}"),
                check =>
                    silo > 1
                        ? check.IsSafe
                        : check.Description.Contains("permanently: no silo that stays is known to have all data of")
                            && check.Description.Contains("audit/1")
            );
        }

        isNew = true;
        await RestartAsync(0, 1, 2, 3, 4, 5);
        await silos.UntilAsync(() => GetAsync(silos.Group(5, 1, "audit"), "k"), static value => value == "v");
        await silos.UntilAsync(() => GetAsync(silos.Group(5, 1, "audit"), "later"), static value => value == "v");
        await silos.UntilAsync(() => silos.Management(5).CheckRemovableAsync("s1"), static check => check.IsSafe);

        async Task RestartAsync(params int[] order)
        {
            foreach (var silo in order)
            {
                await silos.UntilAsync(
                    () => silos.Management(silo).CheckCanStopAsync($"s{silo + 1}"),
                    static check => check.IsSafe
                );
                await silos.StopAsync(silo);
                await silos.StartAsync(silo);
                Assert.DoesNotContain("recover", (await silos.HealthAsync(silo)).Advise(), StringComparison.Ordinal);
            }
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_process_that_keeps_stalling_is_named_and_its_disk_is_not_blamed(World world)
    {
        using var silos = await StartAsync(world, 3);
        silos[1].Machine.Disk.Slowness = 20;
        for (var round = 0; round < 3; round++, await world.WaitAsync(Seconds(2)))
        {
            var writing = WriteEverywhereAsync(silos);
            while (silos[1].Local.Opened.Shared.Store.GetStatus().OldestPendingAge == TimeSpan.Zero)
            {
                await world.WaitAsync(Millis(1));
            }

            silos[1].Process.Pause();
            await world.WaitAsync(Seconds(3));
            silos[1].Process.Resume();
            Assert.False(await silos[1].Process.CallAsync(() => Task.FromResult(silos[1].Local.GetHealth().IsStalled)));
            await writing;
        }

        var finding = Assert.Single((await silos.HealthAsync(0)).Findings);
        Assert.Equal(Remedies.ProcessStalls("s2").Text, finding.Remedy);
        Assert.DoesNotContain(silos.Warnings, static line => line.Contains("disk", StringComparison.Ordinal));
        await AssertClearsAsync(silos, world, Seconds(10));
    }

    // Work is held back as if no thread were free, while the process counts as running.
    [Scenario(Seeds = 1)]
    public static async Task A_starved_thread_pool_is_told_from_a_stalled_process(World world)
    {
        using var silos = await StartAsync(world, 3);
        for (var round = 0; round < 3; round++, await world.WaitAsync(Seconds(2)))
        {
            silos[1].Process.Pause();
            await world.WaitAsync(Seconds(3));
            silos[1].Process.Resume(wasOnlyStarved: true);
        }

        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, Remedies.PoolStarved("s2").Text);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_lack_of_processor_time_is_an_overload_and_not_the_fault_of_the_disk(World world)
    {
        using var silos = await StartAsync(world, 3);
        silos[1].Process.HasBusyProcessors = true;
        for (var round = 0; round < 3; round++)
        {
            await StallAndWriteAsync(Seconds(1.5));
        }

        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, "its processors are overloaded");
        Assert.DoesNotContain(silos.Warnings, static line => line.Contains("disk", StringComparison.Ordinal));

        // A disk that really hangs is still found.
        await StallAndWriteAsync(Seconds(7));
        world.RequireReached(nameof(RaftEvent.DiskHangs));

        async Task StallAndWriteAsync(TimeSpan delay)
        {
            silos[1].Process.Pause();
            await world.WaitAsync(Seconds(3));
            silos[1].Machine.Disk.HangsUntil = world.Now + delay;
            silos[1].Process.Resume(wasOnlyStarved: true);
            await Task.WhenAll(WriteEverywhereAsync(silos), world.WaitAsync(delay + Seconds(0.5)));
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task The_status_names_an_overload_and_counts_its_rejections(World world)
    {
        world.LimitDivisor = 256;
        using var silos = await StartAsync(world, 3, static orleans =>
            orleans.Configure<RaftOptions>(static raft => raft.MaxWaitingRequests = 100)
        );
        var group = silos.Group(1);
        var burst = Enumerable.Range(0, 100).Select(i => SetAsync(group, $"{i}", "v")).ToArray();
        await Task.WhenAny(burst);
        var beyond = await Task.WhenAll(
            Enumerable.Range(0, 100).Select(_ => Outcomes.OfAsync(SetAsync(group, "k", "v")))
        );
        await Task.WhenAll(burst);

        var rejected = beyond.Count(static outcome => outcome is not Outcome.Done);
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, $"0 reads and {rejected} writes");
        Assert.Equal(Remedies.Overloaded().Kind, Assert.Single((await silos.HealthAsync(0)).Findings).Kind);
        await AssertClearsAsync(silos, world, Seconds(10));
    }

    [Scenario(Seeds = 1)]
    public static async Task No_silo_is_healthy_while_states_keep_failing_to_deserialize(World world)
    {
        using var silos = await StartAsync(world, 3, static orleans => orleans.AddNotes(Groups));
        var storage = Remote.To(silos[1], static own =>
            own.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
        );
        world.ExpectsSlips = true;
        await storage.WriteStateAsync("note", GrainId.Create("note", "4711"), new GrainState<long>(-1));
        for (var round = 0; round < 5; round++, await world.WaitAsync(Seconds(1)))
        {
            await Assert.ThrowsAnyAsync<Exception>(() => silos.ReadAsync(1, 4711));
        }

        Assert.Equal(
            "Reads of a state 'note' of the grain type note in 'states' keep failing on s2, because it can't be deserialized. The last one had the key 4711.",
            Assert.Single((await silos.HealthAsync(0)).Findings).Message
        );
        await AssertClearsAsync(silos, world, Seconds(6));
    }

    [Scenario(Seeds = 1)]
    public static async Task Only_the_silos_on_the_larger_side_of_a_partition_show_the_catalogs_majority(World world)
    {
        using var silos = await StartAsync(world, 3);
        var apart = silos[2].Machine;
        silos.Cluster.Network.Cuts.Add((from, to) => (from == apart) != (to == apart));
        await silos.UntilAsync(() => silos[2].Local.Opened.Survey.Judge().IsCatalogStopped);
        Assert.Equal(
            [true, true, false],
            silos.Running.Select(silo => Outages.ReachesCatalog(silos[silo].Local.Opened.Survey.Judge()))
        );
    }

    // Few faults of the mixes last long enough for the verdicts to be judged, so here all do.
    [Scenario(Seeds = 2)]
    public static Task LastingFaults(World world)
    {
        var story = new Story(world, new Mix { Silos = world.Random.OneOf(3, 5), Groups = 2 });
        var cluster = story.Cluster;
        return story.RunAsync(async _ =>
        {
            foreach (var (cuts, isFull) in ((int, bool)[])[(1, false), (2, false), (0, true), (1, true)])
            {
                var machines = cluster.Machines.OrderBy(_ => world.Random.Next()).ToArray();
                cluster.Note(isFull ? Fault.FullDisk : Fault.OneWayPartition, $"{machines[0].Name}, {cuts} links cut");
                cluster.Network.Cuts.Add((from, to) => from == machines[0] && machines[1..(1 + cuts)].Contains(to));
                (machines[^1].Disk.IsFull, machines[^1].Disk.LacksFiles) = (isFull, cuts > 0);
                (cluster.Network.LossPercent, cluster.Network.DelayPercent) = isFull && cuts > 0 ? (5, 5) : (0, 0);
                await world.WaitAsync(Seconds(22));
                (cluster.Network.LossPercent, cluster.Network.DelayPercent) = (0, 0);
                cluster.Network.Cuts.Clear();
                machines[^1].Disk.IsFull = false;
                await Health.AwaitAsync(cluster);
            }
        });
    }

    // No survey shows this fault, so only the callers' results can tell the verdict.
    [Scenario(Seeds = 1)]
    public static Task UnservedWorker(World world)
    {
        var story = new Story(
            world,
            new Mix
            {
                Silos = 4,
                CallPause = Seconds(0.5),
                RequestTimeout = Seconds(3),
            }
        );
        var worker = story.Cluster.Machines[^1];
        worker.HoldsReplicas = false;
        return story.RunAsync(async _ =>
        {
            // A worker that has not joined yet says only that it waits.
            await world.UntilAsync("the worker does not join", Seconds(30), () =>
                story.Cluster.Catalog!.BindingOf(worker.Name) is null ? "it has no binding" : null
            );
            await world.WaitAsync(Seconds(3));
            story.Cluster.Network.WithoutBatches.Add(worker);
            await world.WaitAsync(Seconds(50));
            story.Cluster.Network.WithoutBatches.Clear();
        });
    }

    // The fourth silo is a worker.
    private static async Task<Scene> StartAsync(World world, int count, Action<ISiloBuilder>? more = null)
    {
        var silos = new Scene(world, count, orleans => (more ?? (static _ => { }))(orleans.AddPairs(Groups)));
        silos.Cluster.Machines.Skip(3).ToList().ForEach(static machine => machine.HoldsReplicas = false);
        await silos.StartAsync([.. Enumerable.Range(0, count)]);
        await silos.BecomeWholeAsync();
        await WriteEverywhereAsync(silos);
        await AssertClearsAsync(silos, world, Seconds(10));
        return silos;
    }

    // Returns the time of the slowest write.
    private static async Task<TimeSpan> WriteForAsync(Scene silos, World world, int silo, TimeSpan span)
    {
        var times = new List<TimeSpan>();
        for (var end = world.Now + span; world.Now < end; await world.WaitAsync(Millis(100)))
        {
            var began = world.Now;
            await Outcomes.OfAsync(SetAsync(silos.Group(silo, times.Count % Groups), "k", "v"));
            times.Add(world.Now - began);
        }

        return times.Max();
    }

    private static Task WriteEverywhereAsync(Scene silos) =>
        Task.WhenAll(
            from silo in silos.Running
            from index in Enumerable.Range(0, Groups)
            select SetAsync(silos.Group(silo, index), "k", "v")
        );

    private static async Task AssertClearsAsync(Scene silos, World world, TimeSpan limit)
    {
        var began = world.Now;
        await Task.WhenAll(silos.Running.Select(silo => silos.UntilCheckAsync(silo, "raft", HealthStatus.Healthy)));
        Assert.InRange(world.Now - began, TimeSpan.Zero, limit);
    }
}
