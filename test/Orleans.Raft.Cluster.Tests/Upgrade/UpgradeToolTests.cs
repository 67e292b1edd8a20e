using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>An operator ends a held upgrade. The former release is this one, with a lower feature level.</summary>
[Trait("Pace", "Light")]
public sealed class UpgradeToolTests
{
    [Fact]
    public async Task A_held_cluster_is_healthy_and_one_confirmed_command_finishes_its_upgrade()
    {
        var level = FeatureLevels.Floor;
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
            orleans
                .AddRaft(raft => raft.HoldUpgrade = level == FeatureLevels.Known)
                .Services.AddSingleton(services =>
                    RaftSettings.Of(services.GetRequiredService<IOptions<RaftOptions>>().Value, services) with
                    {
                        FeatureLevel = level,
                    }
                )
        );
        await scene.StartAsync(0);
        await scene.Silos.StopAsync(0);
        level = FeatureLevels.Known;
        await scene.StartAsync(0);

        await scene.ExpectAsync("status --wait 60", 0, "run 'orleans-raft upgrade finish'");
        await scene.ExpectAsync("upgrade finish", 1, "no silo can go back", input: "no");
        Assert.Equal(FeatureLevels.Floor, LevelNow());
        await scene.ExpectAsync("upgrade finish", 0, "The upgrade is finished.", input: "yes");
        await Until.TrueAsync(() => LevelNow() == FeatureLevels.Known);
        await scene.ExpectAsync("upgrade finish --yes", 0, "There is no upgrade to finish.");
        Assert.DoesNotContain(
            "upgrade finish",
            (await scene.ExpectAsync("status --wait 60")).Output,
            StringComparison.Ordinal
        );

        int LevelNow() => scene.Silos[0].GetRequiredService<LocalRaft>().Opened.Catalog.Current!.FeatureLevel;
    }
}
