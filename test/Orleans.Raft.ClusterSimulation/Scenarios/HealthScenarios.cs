using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>What the health checks say while silos come and go.</summary>
internal static class HealthScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_silo_that_does_not_know_the_groups_yet_says_so_and_not_that_there_are_none(World world)
    {
        using var silos = new Scene(world, 3, static orleans => orleans.AddPairs(1));
        await silos.StartAsync(0);
        var refusal = await Assert.ThrowsAsync<RaftUnavailableException>(() => silos.Management(0).GetGroupsAsync());
        Assert.Contains("it waits", refusal.Message, StringComparison.Ordinal);
        Assert.Null((await silos.Management(0).GetSilosAsync()).Single().Replicas);

        // It has no findings, because it knows of nothing that it could survey.
        Assert.Equal(HealthStatus.Degraded, (await silos.CheckAsync(0, "raft")).Status);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_cluster_that_keeps_one_copy_though_it_has_three_silos_says_so_until_they_are_taken_in(
        World world
    )
    {
        using var silos = new Scene(world, 3, static orleans =>
            orleans.AddRaft(static raft => raft.InitialSilos = Scene.Names(1)).AddPairs(2)
        );
        silos.Cluster.Machines.ForEach(static machine => machine.HasClaim = false);
        await silos.StartAsync(0);
        await SetAsync(silos.Group(0), "k", "v");

        // Alone it has as many copies as it can have.
        await CheckAsync(HealthStatus.Healthy, "");
        await silos.StartAsync(1, 2);
        await CheckAsync(HealthStatus.Degraded, "not holders: s2, s3.");
        await silos.Management(0).AddSiloAsync("s2");
        await CheckAsync(HealthStatus.Degraded, "not holders: s3.");
        await silos.Management(0).AddSiloAsync("s3");
        await CheckAsync(HealthStatus.Healthy, "");

        async Task CheckAsync(HealthStatus status, string advice)
        {
            await silos.UntilCheckAsync(0, "raft", status, advice);
            await silos.UntilCheckAsync(0, "raft-ready", HealthStatus.Healthy);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_replacement_that_is_no_holder_takes_over_with_a_warning_and_is_named_until_it_is_added(
        World world
    )
    {
        using var silos = new Scene(world, 4, static orleans => orleans.AddPairs(4));
        silos.Cluster["s4"].HasClaim = false;
        await silos.StartAsync(0, 1, 2, 3);
        await silos.BecomeWholeAsync();
        await silos.UntilCheckAsync(3, "raft-ready", HealthStatus.Healthy);
        await SetAsync(silos.Group(0), "k", "v");

        Assert.Equal(5, await silos.Management(0).RemoveSiloAsync("s3"));
        Assert.Contains(silos.Warnings, static line =>
            line.StartsWith("s4 is given 5 replicas", StringComparison.Ordinal)
        );
        await silos.UntilAsync(silos.Management(0).GetSilosAsync, static found => found[2].Replicas == 0);
        await silos.StopAsync(2);
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Degraded, "s4 has replicas and is not a holder");

        await silos.Management(0).AddSiloAsync("s4");
        await silos.UntilCheckAsync(0, "raft", HealthStatus.Healthy);
        Assert.Equal("v", await GetAsync(silos.Group(3), "k"));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_silo_that_has_lost_its_replicas_is_not_ready_before_it_has_others(World world)
    {
        using var silos = new Scene(world, 3, orleans =>
            orleans.AddRaft(options => options.ReplacementDelay = Seconds(5)).AddPairs(1)
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await SetAsync(silos.Group(0), "k", "v");
        await silos.StopAsync(2);
        silos[2].Machine.Disk.Wipe();
        await silos.StartAsync(2);
        await silos.UntilCheckAsync(2, "raft-ready", HealthStatus.Healthy);

        // Whoever restarts one silo after the other takes the next one down now.
        foreach (var status in new[] { await silos.Group(0).GetStatusAsync(default), await silos.MetaStatusAsync(0) })
        {
            Assert.Contains(status.Replicas, replica =>
                replica.Silo == "s3" && replica.Role is RaftReplicaRole.Leader or RaftReplicaRole.Follower
            );
        }

        await silos.UntilCheckAsync(2, "raft", HealthStatus.Healthy);
    }

    [Scenario(Seeds = 1)]
    public static async Task No_check_during_the_first_start_reports_a_missing_majority(World world)
    {
        using var silos = new Scene(world, 3, orleans => orleans.AddPairs(16));
        await silos.StartAsync(0, 1, 2);
        var whole = silos.BecomeWholeAsync();
        await silos.UntilAsync(
            async () =>
            {
                var reports = await Task.WhenAll(silos.Running.Select(silo => silos.CheckAsync(silo, "raft")));
                Assert.All(reports, report =>
                    Assert.DoesNotContain("no majority", report.Description, StringComparison.OrdinalIgnoreCase)
                );
                return whole.IsCompleted;
            },
            static isWhole => isWhole
        );
        await whole;
    }

    [Scenario(Seeds = 1)]
    public static async Task An_upgrade_that_brings_a_new_family_of_groups_can_go_on_to_the_next_silo(World world)
    {
        var isNew = false;
        using var silos = new Scene(world, 3, orleans =>
        {
            orleans.AddRaft(options => options.ReplacementDelay = TimeSpan.Zero).AddPairs(1);
            if (isNew)
            {
                orleans.AddPairs(1, family: "orders");
            }
        });
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await SetAsync(silos.Group(0), "k", "v");

        // With each silo its directory goes, and with that its replicas of groups that have no leader yet.
        isNew = true;
        foreach (var silo in (int[])[2, 1])
        {
            await silos.StopAsync(silo);
            silos[silo].Machine.Disk.Wipe();
            await silos.StartAsync(silo);
            await silos.UntilCheckAsync(silo, "raft-ready", HealthStatus.Healthy);
        }

        await SetAsync(silos.Group(1, 0, "orders"), "k", "v");
    }

    [Scenario(Seeds = 1)]
    public static async Task Five_copies_survive_the_loss_of_two_founders_and_every_silo_tells_what_is_lacking(
        World world
    )
    {
        using var silos = new Scene(world, 6, orleans =>
            orleans.AddRaft(options => options.ReplacementDelay = Seconds(2)).AddPairs(4)
        );
        silos.Cluster["s6"].HoldsReplicas = false;
        await silos.StartAsync(0, 1, 2, 3, 4);
        await silos.BecomeWholeAsync();
        await silos.UntilAsync(silos.Management(0).GetSilosAsync, static found =>
            found.Count(static silo => silo.IsHolder) == 5
        );
        foreach (var group in (await silos.Management(0).GetGroupsAsync()).Where(static group => group.Name == Family))
        {
            foreach (var silo in Scene.Names(5).Except(group.Replicas.Select(static replica => replica.Silo)))
            {
                await silos.Management(0).AddReplicaAsync(group.Name, group.Index, silo);
            }
        }

        await silos.UntilAsync(silos.Management(0).GetGroupsAsync, static groups =>
            groups.All(static group => group is { IsWhole: true, Replicas.Length: 5 })
        );
        await silos.StopAsync(0, 1);

        // A silo can join only if the control group has a majority.
        await silos.StartAsync(5);
        await SetAsync(silos.Group(5), "k", "v");
        foreach (var silo in silos.Running)
        {
            var found = await silos.UntilCheckAsync(
                silo,
                "raft",
                HealthStatus.Degraded,
                "A working copy is missing in 5 groups: $meta/0, pairs/0"
            );
            Assert.Equal(0, found.Data["withoutMajority"]);
            Assert.Contains("The silo s2 is down", found.Description, StringComparison.Ordinal);
            await silos.UntilCheckAsync(silo, "raft-ready", HealthStatus.Healthy);
        }

        await silos.StopAsync(2);
        await silos.UntilCheckAsync(5, "raft", HealthStatus.Degraded, "Reads and writes fail in 5 groups");
        Assert.Equal([5], await silos.ObserveAsync(5, "orleans-raft-under-replicated"));
        Assert.Equal([5], await silos.ObserveAsync(5, "orleans-raft-without-majority"));

        await silos.StartAsync(0, 1, 2);
        await silos.UntilCheckAsync(5, "raft", HealthStatus.Healthy, "is well");
    }
}
