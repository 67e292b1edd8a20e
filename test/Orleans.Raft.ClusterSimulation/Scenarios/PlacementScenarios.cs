using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Where the autopilot puts replicas, and where leaders go.</summary>
internal static class PlacementScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task One_silo_becomes_three_once_the_advice_is_turned_on_and_the_factor_follows_a_rolling_restart(
        World world
    )
    {
        var (settings, factor) = (new ConfigurationBuilder().AddInMemoryCollection().Build(), 3);
        using var silos = new Scene(world, 3, orleans =>
        {
            orleans
                .AddRaft(options => (options.InitialSilos, options.SettleTime) = (Scene.Names(1), Seconds(1)))
                .AddPairs(4, factor);
            if (world.Running.Name == "s1" && factor == 3)
            {
                orleans.Services.AddSingleton<IConfiguration>(settings).BindRaftOptions();
            }
        });
        await silos.StartAsync(0);
        await SetAsync(silos.Group(0), "k", "v");
        await silos.ReloadAsync(0, settings, "Orleans:Raft:Autopilot", "Advise");
        await silos.StartAsync(1, 2);
        await silos.UntilAsync(silos.Management(1).GetPlanAsync, static plan =>
            plan.Mode is RaftAutopilotMode.Advise
            && plan.Advised.Count(static step => step.Kind is RaftPlanStepKind.Grow) == 2
        );
        await silos.ReloadAsync(0, settings, "Orleans:Raft:DeadAfter", "10");
        await silos.ReloadAsync(0, settings, "Orleans:Raft:Autopilot", "On");
        Assert.Equal(RaftAutopilotMode.Advise, (await silos.Management(0).GetPlanAsync()).Mode);
        Assert.Empty(await silos.Management(0).GetEventsAsync());

        await silos.ReloadAsync(0, settings, "Orleans:Raft:DeadAfter", "00:10:00");
        await UntilEachHasFourAsync(silos);
        factor = 2;
        foreach (var silo in (int[])[0, 1, 2])
        {
            await silos.UntilCheckAsync(silo, "raft-can-stop", HealthStatus.Healthy);
            await silos.StopAsync(silo);
            await silos.StartAsync(silo);
        }

        await silos.UntilAsync(silos.Management(0).GetGroupsAsync, static groups =>
            groups.All(static group => group.IsWhole && group.Replicas.Length == (group.Name == Family ? 2 : 3))
        );
        Assert.Equal("v", await GetAsync(silos.Group(2), "k"));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_group_that_was_placed_by_hand_stays_as_it_is_until_it_is_unpinned(World world)
    {
        using var silos = new Scene(world, 3, orleans =>
            orleans.AddRaft(options => options.SettleTime = Seconds(1)).AddPairs(4)
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        var management = silos.Management(0);
        await management.RemoveReplicaAsync(Family, 1, "s3");
        await silos.UntilAsync(management.GetPlanAsync, static plan =>
            plan.Obstacles.Any(static obstacle =>
                obstacle.ToString().StartsWith("pairs/1: only 2 of 3", StringComparison.Ordinal)
            )
        );
        Assert.True((await management.GetGroupAsync(Family, 1)).IsPinned);
        await management.UnpinGroupAsync(Family, 1);
        await UntilEachHasFourAsync(silos);
    }

    [Scenario(Seeds = 1)]
    public static async Task No_group_is_left_with_only_half_of_its_replicas_on_holders(World world)
    {
        using var silos = new Scene(world, 3, static orleans => orleans.AddPairs(1));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        silos.Cluster.Machines[2].HoldsReplicas = false;
        await silos.UntilAsync(() => silos.Cluster.Catalog!.BindingOf("s3")!.HolderSetting is HolderSetting.Declines);

        var refusal = await Assert.ThrowsAnyAsync<RaftException>(() =>
            silos.Management(0).RemoveReplicaAsync(Family, 0, "s2")
        );
        Assert.Contains("no majority on holders", refusal.Message, StringComparison.Ordinal);
    }

    [Scenario(Seeds = 1)]
    public static async Task The_autopilot_only_advises_in_a_cluster_that_was_founded_without_it(World world)
    {
        using var silos = new Scene(world, 3, static orleans => orleans.AddPairs(1));
        silos.Cluster.Machines.ForEach(static machine => machine.FeatureLevel = FeatureLevels.Autopilot - 1);
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await silos.StopAsync(0, 1, 2);
        silos.Cluster.Machines.ForEach(static machine => machine.FeatureLevel = FeatureLevels.Known);
        await silos.StartAsync(0, 1, 2);

        await silos.UntilAsync(() => silos.Cluster.Catalog!.FeatureLevel >= FeatureLevels.Floor);
        await silos.BecomeWholeAsync();
        Assert.Equal(RaftAutopilotMode.Advise, (await silos.Management(0).GetPlanAsync()).Mode);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_silo_that_comes_back_leads_its_share_again_and_no_group_moved_twice(World world)
    {
        var isAgain = false;
        using var silos = new Scene(world, 3, orleans => orleans
                .AddRaft(options =>
                {
                    options.InitialSilos = isAgain ? ["s3", "s9"] : Scene.Names(3);
                    options.LeaderBalancing = true;
                    options.LeaderBalancingInterval = Millis(500);
                })
                .AddPairs(11));
        await silos.StartAsync(0, 1, 2);
        await BalancedAsync(silos);

        await silos.StopAsync(2);
        var orphans = await silos.UntilAsync(silos.Management(0).GetGroupsAsync, all =>
            all.All(group => group.Leader is "s1" or "s2")
        );
        isAgain = true;
        await silos.StartAsync(2);
        var healed = await BalancedAsync(silos);

        // Every change of leader is a term. What s3 led before it leads again, by one change; the others never changed.
        Assert.All(healed, group =>
        {
            var before = orphans.Single(other => (other.Name, other.Index) == (group.Name, group.Index));
            Assert.Equal(group.Leader == before.Leader ? before.Term : before.Term + 1, group.Term);
        });

        // It was started with other initial silos, which is said once and changes nothing.
        Assert.Single(silos.Warnings, line =>
            line.Contains(
                "InitialSilos is [s3, s9]; the cluster was bootstrapped with [s1, s2, s3]",
                StringComparison.Ordinal
            )
        );

        // It stays so: nothing goes to and fro.
        await world.WaitAsync(Seconds(10));
        Assert.Equal(
            healed.Select(group => (group.Name, group.Index, group.Term)),
            (await silos.Management(0).GetGroupsAsync()).Select(group => (group.Name, group.Index, group.Term))
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task A_paused_autopilot_moves_no_leader_back_and_each_leader_knows_why_it_leads(World world)
    {
        using var silos = new Scene(world, 3, static orleans =>
            orleans
                .AddRaft(static options =>
                    (options.LeaderBalancing, options.LeaderBalancingInterval) = (true, Millis(500))
                )
                .AddPairs(11)
        );
        await silos.StartAsync(0, 1, 2);
        var group = (await BalancedAsync(silos)).First(static one => one is { Name: Family, Leader: "s1" });
        var id = new RaftGroupId(Family, group.Index);
        await PauseAsync(TimeSpan.FromHours(1));
        await silos.Management(0).TransferLeadershipAsync(Family, id.Index, "s2");

        // Without the pause, s1 asks for the group again after six intervals.
        await world.WaitAsync(Seconds(15));
        Assert.Equal(LeadCause.HandOver, CauseOn(1));
        await PauseAsync(TimeSpan.Zero);
        await silos.UntilAsync(() => CauseOn(0) is LeadCause.Balancing);
        silos.Cluster["s1"].HasPower = false;
        silos.Cluster["s1"].Kill();
        await silos.UntilAsync(() => (CauseOn(1) ?? CauseOn(2)) is LeadCause.Election);

        LeadCause? CauseOn(int silo) => Array.Find(silos[silo].Local.Leaders, one => one.Group == id)?.LeadCause;

        Task PauseAsync(TimeSpan duration) =>
            silos[0].Process.CallAsync(() => silos[0].Local.Opened.Requests.PauseAsync(duration, default));
    }

    private static async Task<IReadOnlyList<RaftGroupStatus>> BalancedAsync(Scene silos) =>
        await silos.UntilAsync(silos.Management(0).GetGroupsAsync, all =>
            all.Length == 12
            && all.All(group => group.IsWhole)
            && Scene.Names(3).All(silo => all.Count(group => group.Leader == silo) == 4)
        );

    private static async Task UntilEachHasFourAsync(Scene silos) =>
        await silos.UntilAsync(silos.Management(0).GetGroupsAsync, static groups =>
            groups.All(static group => group.IsWhole)
            && groups.Count(static group =>
                group.Name == Family
                && group.Replicas.Select(static one => one.Silo).Order().SequenceEqual(Scene.Names(3))
            ) == 4
        );
}
