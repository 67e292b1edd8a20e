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
/// accepted events, and dead letters.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class LatestReleaseUpgradeTests(ITestOutputHelper output)
{
    [SkippableFact]
    public Task Nothing_is_lost_in_a_rolling_upgrade_and_the_chain_of_increments_that_spans_it_is_restored() =>
        UpgradeFromAsync(Release.Latest);

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task Nothing_is_lost_in_a_rolling_upgrade_that_skips_a_release() =>
        UpgradeFromAsync(Release.FirstWithIndexes);

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public async Task A_move_that_the_release_has_begun_continues_through_a_held_upgrade_and_its_rollback()
    {
        var old = await Release.FirstWithMoves.BuildApplicationAsync();
        using var files = new TemporaryDirectory();
        await using var cluster = new ProviderCluster(output, "labels", old);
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
        var (sent, issued, held, mark) = (0, 0, "", "");
        await using (var cluster = new ProviderCluster(output, "vouchers", old))
        {
            var silos = cluster.Silos;
            foreach (var (name, value) in Schedule(sink))
            {
                Array.ForEach(silos, silo => silo.Variables[name] = value);
            }

            Array.ForEach(silos, static silo => silo.Variables["RELEASE_SILO_HOLD"] = "true");

            await cluster.RunAsync(stateClients: 1, reminderClients: 1, async () =>
            {
                await AnswersAsync(silos[0], "level", "-", $"{release.FeatureLevel}");
                var first = await Marks.NextAsync(sink);
                (sent, issued, held) = await UpgradeUnderLoadAsync(cluster, sink, release, old, current);

                // The next number may have been taken without an answer.
                await ContinuesAsync(silos[0], "chain", ++sent);
                await AnswersAsync(silos[0], "issue", "owner", $"{++issued}");
                await HasVouchersAsync(silos[0], issued);
                var last = await Marks.NextAsync(sink);
                Assert.Equal(first.Increment!.Base, last.Increment!.Base);
                mark = last.Name;
            });
        }

        await RunAsync(output, data.Path, ["restored"], options: "vouchers", use: async silo =>
        {
            await AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}");
            Assert.Equal(new ProviderAnswer("done", null, mark), await silo.DoAsync("restore", mark, null, $"{sink}"));
            await HasVouchersAsync(silo, issued);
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
        });
    }

    private static async Task<(int Sent, int Issued, string Held)> UpgradeUnderLoadAsync(
        ProviderCluster cluster,
        RaftBackupDirectory sink,
        Release release,
        string old,
        string current
    )
    {
        var (silos, held) = (cluster.Silos, "");
        var chain = new ApplicationLoad(silos, "send", "chain");
        var vouchers = new ApplicationLoad(silos, "issue", "owner") { Pace = TimeSpan.FromMilliseconds(250) };
        await chain.DuringAsync(() => vouchers.DuringAsync(UpgradeAsync));
        return (chain.Counts.Single().Count, vouchers.Counts.Single().Count, held);

        async Task UpgradeAsync()
        {
            await AdvancesAsync();
            await RollAsync(current, 0, 1, 2);
            held = (await Marks.NextAsync(sink)).Name;
            await RollAsync(old, 0, 1, 2);
            await AnswersAsync(silos[0], "level", "-", $"{release.FeatureLevel}");
            await RollAsync(current, 0, 1);
            if (release.FeatureLevel < FeatureLevels.Known)
            {
                await Until.AsyncTrue(
                    () => silos[0].DoAsync("finish", "-", null, null),
                    static answer =>
                        answer.Text?.Contains("An_earlier_release_still_runs", StringComparison.Ordinal) is true
                );
            }

            await RollAsync(current, 2);
            await AnswersAsync(silos[0], "finish", "-", $"{false}");
            await Assert.AllAsync(silos, static silo => AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}"));
            await AdvancesAsync();
        }

        async Task RollAsync(string build, params int[] order)
        {
            foreach (var silo in order)
            {
                await cluster.RestartAsync(silos[silo], build);
                await chain.AdvancesAsync(3);
            }

            await AdvancesAsync();
        }

        // Five vouchers include a dead letter and offers that expire.
        Task AdvancesAsync() => Task.WhenAll(chain.AdvancesAsync(10), vouchers.AdvancesAsync(5));
    }

    private static async Task HasVouchersAsync(ProviderSilo silo, int count)
    {
        await AnswersAsync(silo, "vouchers", "owner", $"{count}/{count / 2}/{count - (count / 5)}/{count / 5}");
        await AnswersAsync(silo, "indexes", "-", $"{count}/{count}/0");
    }
}
