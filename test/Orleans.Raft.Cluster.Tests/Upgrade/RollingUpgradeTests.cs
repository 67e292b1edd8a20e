using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// Processes of a released build are replaced by those of this build, one at a time, while clients change states and
/// reminders through all of them.
/// </summary>
[Trait("Pace", "Alone")]
[Trait("Suite", "Nightly")]
public sealed class RollingUpgradeTests(ITestOutputHelper output)
{
    [SkippableFact]
    public async Task Silos_are_upgraded_one_by_one_and_one_goes_back_midway_without_losing_an_acknowledged_write()
    {
        var release = Release.FirstRolling;
        var (old, current) = (await release.BuildAsync(), HistoryScene.ThisBuild);

        // The old silos take one for stale that does not report as often as they do.
        await using var cluster = new HistoryScene(output, "reminders=2 evict=soon", old);
        var silos = cluster.Silos;
        await cluster.RunAsync(stateClients: 3, reminderClients: 1, async () =>
        {
            await HistoryScene.IsDoneAsync(silos[0], "whole");
            await cluster.WaitForWritesAsync();

            // A worker that leaves before the upgrade must not hold the level down.
            var worker = cluster.NewSilo("web-a", old);
            await worker.StartAsync();
            await Until.AsyncTrue(
                () => Task.FromResult(worker.Log),
                static log => log.Contains("Channel web-a to s", StringComparison.Ordinal)
            );
            await Until.AsyncTrue(() => HistoryScene.LevelAsync(worker), level => level == release.FeatureLevel);
            await worker.StopAsync();

            await cluster.RestartAsync(silos[0], current);
            await cluster.RestartAsync(silos[1], current);

            // While one silo runs the release, the feature level stays, and any silo can go back.
            Assert.Equal(release.FeatureLevel, await HistoryScene.LevelAsync(silos[1]));
            await cluster.RestartAsync(silos[0], old);
            await cluster.RestartAsync(silos[2], current);
            Assert.Equal(release.FeatureLevel, await HistoryScene.LevelAsync(silos[2]));

            await cluster.RestartAsync(silos[0], current);
            foreach (var silo in silos)
            {
                await Until.AsyncTrue(
                    () => HistoryScene.LevelAsync(silo),
                    static level => level == FeatureLevels.Known
                );
            }

            await Until.AsyncTrue(
                () => Task.FromResult(string.Concat(silos.Select(static silo => silo.Log))),
                static log => log.Contains("deletes web-a from the catalog", StringComparison.Ordinal)
            );

            await GoBackTooLateAsync(cluster, silos[1], old);
        });
    }

    // The release stops at the new commands or at the saved catalog, and gives no grain the bytes of a packed state.
    // It has spoiled nothing when it is upgraded again.
    private async Task GoBackTooLateAsync(HistoryScene cluster, ProviderSilo silo, string old)
    {
        const string Key = "packed/large";
        var written = await silo.DoAsync("write", Key, null, "first");
        Assert.Equal("done", (await silo.DoAsync("write", Key, written.ETag, "second")).Outcome);

        await silo.StopAsync();
        (silo.Assembly, silo.IsTooOld) = (old, true);
        await silo.StartAsync();
        await Until.AsyncTrue(
            () => Task.FromResult(silo.Log),
            static log =>
                log.Contains("newer format", StringComparison.Ordinal)
                || log.Contains("upgrade this silo", StringComparison.Ordinal)
        );

        // A failure without a text has not reached the state. Without its saved catalog, the release never will.
        var refused = await Until.AsyncTrue(
            () => silo.DoAsync("read", Key, null, null),
            answer => answer.Text is not null || silo.Log.Contains("upgrade this silo", StringComparison.Ordinal)
        );
        output.WriteLine($"The release has answered {refused}");
        Assert.Equal("failed", refused.Outcome);
        await cluster.WaitForWritesAsync();

        await cluster.RestartAsync(silo, HistoryScene.ThisBuild);
        Assert.Equal("second", (await silo.DoAsync("read", Key, null, null)).Text);
    }
}
