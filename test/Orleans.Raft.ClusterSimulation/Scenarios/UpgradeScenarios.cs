using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;
using static Orleans.Raft.ClusterSimulation.Pairs;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Upgrades that the operator holds.</summary>
internal static class UpgradeScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_held_upgrade_keeps_the_level_until_it_is_finished(World world)
    {
        using var silos = await StartAsync(world, FeatureLevels.OldestHeld);
        foreach (var silo in (int[])[0, 1, 2])
        {
            await UpgradeAsync(silos, silo);
            await silos.UntilCheckAsync(silo, "raft", HealthStatus.Healthy);
        }

        Assert.Equal(FeatureLevels.OldestHeld, silos.Cluster.Catalog!.FeatureLevel);
        var state = await silos[0]
            .Process.CallAsync(() => silos[0].Local.Opened.Upgrade.ReadAsync(silos.Cluster.Catalog));
        Assert.EndsWith("run 'orleans-raft upgrade finish'.", state!.Message, StringComparison.Ordinal);
        Assert.Matches("dropping groups.*packing large states", state.Message);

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
    public static async Task A_cluster_that_is_too_old_to_be_held_stops_the_rolling_restart(World world)
    {
        using var silos = await StartAsync(world, FeatureLevels.OldestHeld - 1);
        await UpgradeAsync(silos, 0);
        await silos.UntilCheckAsync(0, "raft-ready", HealthStatus.Unhealthy, "can't be held");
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
