using System.IO.Compression;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.Clustering;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Cluster.Tests.Security;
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
    public async Task Nothing_is_lost_in_a_rolling_upgrade_and_the_chain_of_increments_that_spans_it_is_restored()
    {
        var release = Release.Latest;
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
            Array.ForEach(silos, static silo => silo.Variables["RELEASE_SILO_SECRET"] = Ends.First);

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

    [SkippableFact]
    public async Task A_cluster_that_the_release_holds_below_the_floor_is_upgraded_by_a_rolling_restart()
    {
        var old = await Release.Latest.BuildApplicationAsync();
        using var data = new TemporaryDirectory();
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "vouchers-0.6.0.zip"), data.Path);
        var hold = new Dictionary<string, string> { ["RELEASE_SILO_HOLD"] = "true" };
        await using var rig = new SiloRig(output.WriteLine);
        var silos = Prepare(rig, data.Path, ["s1", "s2", "s3"], "vouchers", hold, old);
        await Task.WhenAll(silos.Select(static silo => silo.StartAsync()));
        await AnswersAsync(silos[0], "vouchers", "a", "15/15/12/3");
        await AnswersAsync(silos[0], "level", "-", "16");

        // The first silo goes back, too.
        foreach (var (issued, build) in new[] { (16, SiloPrograms.Application), (17, old) })
        {
            await silos[0].StopAsync();
            silos[0].Assembly = build;
            await silos[0].StartAsync();
            await AnswersAsync(silos[0], "issue", "a", $"{issued}");
            await Assert.AllAsync(silos, static silo => AnswersAsync(silo, "level", "-", $"{FeatureLevels.Floor}"));
            await AnswersAsync(silos[1], "indexes", "-", $"{15 + issued}/{15 + issued}/0");
        }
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
        await AnswersAsync(silo, "patches", "-", "some");
    }

    private static async Task HasVouchersAsync(ProviderSilo silo, int count)
    {
        await AnswersAsync(silo, "vouchers", "owner", $"{count}/{count / 2}/{count - (count / 5)}/{count / 5}");
        await AnswersAsync(silo, "indexes", "-", $"{count}/{count}/0");
    }
}
