using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// An application of the latest release moves to this build, back, and forward again, with all features under load. Its
/// vouchers (<c>test/ReleaseSilo/Vouchers.cs</c>) answer with four numbers: found by a query, offers that have not expired,
/// accepted events, and dead letters. Its ledger is a large state that all silos edit in turn, so each build reads and
/// patches the bases of the other.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class LatestReleaseUpgradeTests(ITestOutputHelper output)
{
    [SkippableFact]
    public Task Nothing_is_lost_in_a_rolling_upgrade_and_the_chain_of_increments_that_spans_it_is_restored() =>
        UpgradeFromAsync(Release.Latest);

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task Nothing_is_lost_in_a_rolling_upgrade_from_the_last_release_without_patches() =>
        UpgradeFromAsync(Release.FirstWithMoves);

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task Nothing_is_lost_in_a_rolling_upgrade_from_the_oldest_release_that_can_be_held() =>
        UpgradeFromAsync(Release.FirstWithIndexes);

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public async Task A_move_that_the_release_has_begun_continues_through_a_held_upgrade_and_its_rollback()
    {
        var old = await Release.FirstWithMoves.BuildApplicationAsync();
        using var files = new TemporaryDirectory();
        await using var cluster = new HistoryScene(output, "labels", old);
        var silos = cluster.Silos;
        foreach (var silo in silos)
        {
            (silo.Variables["RELEASE_SILO_FILES"], silo.Variables["RELEASE_SILO_HOLD"]) = (files.Path, "true");
        }

        await cluster.RunAsync(stateClients: 1, reminderClients: 1, async () =>
        {
            await AnswersAsync(silos[0], "put", "moving:0", "before");
            await AnswersAsync(silos[0], "move", "start", "start");
            foreach (var (step, silo) in silos.Concat(silos).Index())
            {
                await cluster.RestartAsync(silo, step < silos.Length ? SiloPrograms.Application : old);
                await AnswersAsync(silo, "put", $"moving:{step}", step == 0 ? "_" : $"{step}");
                await AnswersAsync(silo, "put", $"labels:{step}", "red");
                await AnswersAsync(silos[0], "find", "RED", $"{step + 1}");
            }

            await AnswersAsync(silos[0], "move", "back", "back");
            await AnswersAsync(silos[0], "texts", "files", "_,1,2,3,4,5");
        });
    }

    private async Task UpgradeFromAsync(Release release)
    {
        var (old, current) = (await release.BuildApplicationAsync(), SiloPrograms.Application);
        using var data = new TemporaryDirectory();
        var sink = new RaftBackupDirectory(Path.Combine(data.Path, "backups"));
        var (sent, issued, edited, held, restorePoint) = (0, 0, 0, "", "");
        await using (var cluster = new HistoryScene(output, "vouchers", old))
        {
            var silos = cluster.Silos;
            foreach (var (name, value) in Schedule(sink))
            {
                Array.ForEach(silos, silo => silo.Variables[name] = value);
            }

            Array.ForEach(silos, static silo => silo.Variables["RELEASE_SILO_HOLD"] = "true");
            Array.ForEach(silos, static silo => silo.Variables["RELEASE_SILO_SECRET"] = "a weak one");

            await cluster.RunAsync(stateClients: 1, reminderClients: 1, async () =>
            {
                await AnswersAsync(silos[0], "level", "-", $"{release.FeatureLevel}");
                var first = await RestorePoints.NextAsync(sink);
                (sent, issued, edited, held) = await UpgradeUnderLoadAsync(cluster, sink, release, old, current);

                // The next number may have been taken without an answer.
                await ContinuesAsync(silos[0], "chain", ++sent);
                await AnswersAsync(silos[0], "issue", "owner", $"{++issued}");
                await AnswersAsync(silos[0], "edit", "ledger", $"{++edited}");
                await HasVouchersAsync(silos[0], issued);
                var last = await RestorePoints.NextAsync(sink);
                Assert.Equal(first.Increment!.Base, last.Increment!.Base);
                restorePoint = last.Name;
            });
        }

        await RunAsync(output, data.Path, ["restored"], options: "vouchers", use: async silo =>
        {
            await AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}");
            Assert.Equal(
                new ProviderAnswer("done", null, restorePoint),
                await silo.DoAsync("restore", restorePoint, null, $"{sink}")
            );
            await HasVouchersAsync(silo, issued);
            await AnswersAsync(silo, "read", "ledger/large", $"{edited}");
            await ContinuesAsync(silo, "chain", sent + 1);
        });

        // The previous release restores what this build has written while the upgrade was held.
        await RunAsync(output, data.Path, ["earlier"], options: "vouchers", assembly: old, use: async silo =>
        {
            await AnswersAsync(silo, "level", "-", $"{release.FeatureLevel}");
            Assert.Equal(new ProviderAnswer("done", null, held), await silo.DoAsync("restore", held, null, $"{sink}"));
            await Until.AsyncTrue(
                () => silo.DoAsync("indexes", "-", null, null),
                static answer => answer.Text?.Split('/') is [not "0" and var states, var found, "0"] && states == found
            );
            await Until.AsyncTrue(
                () => silo.DoAsync("read", "ledger/large", null, null),
                static answer => answer is { Outcome: "done", Text: not null }
            );
        });
    }

    private static async Task<(int Sent, int Issued, int Edited, string Held)> UpgradeUnderLoadAsync(
        HistoryScene cluster,
        RaftBackupDirectory sink,
        Release release,
        string old,
        string current
    )
    {
        var (silos, held) = (cluster.Silos, "");
        var chain = new ApplicationLoad(silos, "send", "chain");
        var vouchers = new ApplicationLoad(silos, "issue", "owner") { Pace = TimeSpan.FromMilliseconds(250) };
        var ledger = new ApplicationLoad(silos, "edit", "ledger") { Pace = TimeSpan.FromMilliseconds(100) };
        await chain.DuringAsync(() => vouchers.DuringAsync(() => ledger.DuringAsync(UpgradeAsync)));
        return (chain.Counts.Single().Count, vouchers.Counts.Single().Count, ledger.Counts.Single().Count, held);

        async Task UpgradeAsync()
        {
            await AdvancesAsync();
            await RollAsync(current, 0, 1, 2);
            held = (await RestorePoints.NextAsync(sink)).Name;
            await RollAsync(old, 0, 1, 2);
            await RollAsync(current, 0, 1);

            // Without a newer feature level, there is nothing to finish, whichever releases run.
            var early = release.FeatureLevel < FeatureLevels.Known ? "An_earlier_release_still_runs" : $"{false}";
            await Until.AsyncTrue(
                () => silos[0].DoAsync("finish", "-", null, null),
                answer => answer.Text?.Contains(early, StringComparison.Ordinal) is true
            );

            await RollAsync(current, 2);
            await AnswersAsync(silos[0], "finish", "-", $"{false}");
            await Assert.AllAsync(silos, static silo => AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}"));
            await AdvancesAsync();
            await Assert.AllAsync(silos, static silo => AnswersAsync(silo, "patches", "-", "some"));
        }

        async Task RollAsync(string build, params int[] order)
        {
            foreach (var silo in order)
            {
                await cluster.RestartAsync(silos[silo], build);
                await Task.WhenAll(chain.AdvancesAsync(3), ledger.AdvancesAsync(silos.Length));
            }

            await AdvancesAsync();
            await Assert.AllAsync(order, silo => IsHeldAsync(silos[silo], release, runsThisBuild: build == current));
        }

        // Five vouchers include a dead letter and offers that expire.
        Task AdvancesAsync() => Task.WhenAll(chain.AdvancesAsync(10), vouchers.AdvancesAsync(5));
    }

    // Whichever build a silo runs, it writes the formats of the release, and no later ones.
    private static async Task IsHeldAsync(ProviderSilo silo, Release release, bool runsThisBuild)
    {
        var version = (await silo.DoAsync("version", "-", null, null)).Text;
        Assert.Equal(runsThisBuild, Version.Parse(version!) == typeof(IRaftBackups).Assembly.GetName().Version);
        await AnswersAsync(silo, "level", "-", $"{release.FeatureLevel}");
        await AnswersAsync(silo, "patches", "-", release.HasPatches ? "some" : "none");
    }

    private static async Task HasVouchersAsync(ProviderSilo silo, int count)
    {
        await AnswersAsync(silo, "vouchers", "owner", $"{count}/{count / 2}/{count - (count / 5)}/{count / 5}");
        await AnswersAsync(silo, "indexes", "-", $"{count}/{count}/0");
    }
}
