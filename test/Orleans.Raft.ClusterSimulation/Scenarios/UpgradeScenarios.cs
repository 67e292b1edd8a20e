using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Upgrades that the operator holds, and upgrades of clusters below the floor.</summary>
internal static class UpgradeScenarios
{
    // The level of releases 0.5.0 and 0.6.0.
    private const int Old = 16;

    [Scenario(Seeds = 1)]
    public static async Task A_held_upgrade_keeps_the_level_until_it_is_finished(World world)
    {
        using var silos = await StartAsync(world, FeatureLevels.Floor);
        foreach (var silo in (int[])[0, 1, 2])
        {
            await UpgradeAsync(silos, silo);
            await silos.UntilCheckAsync(silo, "raft", HealthStatus.Healthy);
        }

        Assert.Equal(FeatureLevels.Floor, silos.Cluster.Catalog!.FeatureLevel);
        var state = await silos[0]
            .Process.CallAsync(() => silos[0].Local.Opened.Upgrade.ReadAsync(silos.Cluster.Catalog));
        Assert.EndsWith("run 'orleans-raft upgrade finish'.", state!.Message, StringComparison.Ordinal);
        Assert.Contains(FeatureLevels.AboveFloor, state.Message, StringComparison.Ordinal);

        // A silo that is down may come back with the previous release.
        await silos.StopAsync(2);
        var refusal = await Assert.ThrowsAnyAsync<RaftException>(silos.Management(0).FinishUpgradeAsync);
        Assert.Contains("which release is on s3", refusal.Message, StringComparison.Ordinal);
        await silos.StartAsync(2);
        await silos.UntilAsync(silos.Management(0).FinishUpgradeAsync, static isNew => isNew);
        await silos.UntilAsync(() => silos.Cluster.Catalog!.FeatureLevel == FeatureLevels.Known);
        Assert.False(await silos.Management(1).FinishUpgradeAsync());

        await UpgradeAsync(silos, 1);
        await silos.UntilCheckAsync(1, "raft-ready", HealthStatus.Healthy);
        Assert.Equal(FeatureLevels.Known, silos[1].Local.Opened.Catalog.Current!.BindingOf("s2")!.FeatureLevel);
        Assert.Equal("v", await GetAsync(silos.Group(1), "k"));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_silo_refuses_to_start_beside_a_silo_below_the_floor(World world)
    {
        using var silos = await StartAsync(world, Old);
        await silos.StopAsync(0);
        silos.Cluster.Machines[0].FeatureLevel = FeatureLevels.Known;
        silos.Cluster.Machines[0].Start();
        var upgraded = silos[0];
        await silos.UntilAsync(() => upgraded.Refusal is not null || upgraded.IsActive);

        Assert.Matches("runs on s2, s3.*Stop all silos", upgraded.Refusal);
        Assert.Equal(Old, silos.Cluster.Catalog!.FeatureLevel);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_silo_that_has_started_before_silos_below_the_floor_serves_nothing(World world)
    {
        using var silos = await StartAsync(world, Old);
        await silos.StopAsync(0, 1, 2);
        silos.Cluster.Machines[0].FeatureLevel = FeatureLevels.Known;
        await silos.StartAsync(0);
        await silos.StartAsync(1, 2);

        await silos.UntilCheckAsync(0, "raft-ready", HealthStatus.Unhealthy, "Stop all silos");
        await silos.UntilDoneAsync(() => SetAsync(silos.Group(1), "k", "old"));
        var refusal = await Assert.ThrowsAsync<RaftUnavailableException>(() => SetAsync(silos.Group(0), "k", "new"));
        Assert.Contains("Stop all silos", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(Old, silos.Cluster.Catalog!.FeatureLevel);
    }

    [Scenario(Seeds = 2)]
    public static async Task A_stopped_cluster_rises_to_the_floor_although_a_holder_is_lost(World world)
    {
        foreach (var level in (int[])[FeatureLevels.Holders, Old])
        {
            using var silos = await StartAsync(world, level);
            await silos.StopAsync(0, 1, 2);
            silos.Cluster.Machines[0].FeatureLevel = silos.Cluster.Machines[1].FeatureLevel = FeatureLevels.Known;
            await silos.StartAsync(0, 1);
            Assert.Equal("v", await silos.UntilAsync(() => GetAsync(silos.Group(0), "k"), static _ => true));
            Assert.Equal(FeatureLevels.Floor, silos.Cluster.Catalog!.FeatureLevel);

            // An old silo that returns keeps no other silo from starting.
            await silos.StartAsync(2);
            await UpgradeAsync(silos, 1);
            await UpgradeAsync(silos, 2);
            await silos.BecomeWholeAsync();
            Assert.Equal(FeatureLevels.Floor, silos.Cluster.Catalog!.FeatureLevel);
        }
    }

    private static async Task<Scene> StartAsync(World world, int level)
    {
        var isNew = false;
        var silos = new Scene(world, 3, orleans => orleans.AddPairs(1).AddRaft(raft => raft.HoldUpgrade = isNew));
        silos.Cluster.Machines.ForEach(machine => machine.FeatureLevel = level);
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await SetAsync(silos.Group(0), "k", "v");
        isNew = true;
        return silos;
    }

    private static async Task UpgradeAsync(Scene silos, int silo)
    {
        await silos.StopAsync(silo);
        silos.Cluster.Machines[silo].FeatureLevel = FeatureLevels.Known;
        await silos.StartAsync(silo);
    }
}
