using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// An application of the latest release moves to this build, with all features under load. Its vouchers
/// (<c>test/ReleaseSilo/Vouchers.cs</c>) answer with four numbers: found by a query, offers that have not expired,
/// accepted events, and dead letters.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class LatestReleaseUpgradeTests(ITestOutputHelper output)
{
    [SkippableFact]
    public async Task Nothing_is_lost_in_a_rolling_upgrade_and_the_chain_of_increments_that_spans_it_is_restored()
    {
        var (old, current) = (await Release.Latest.BuildApplicationAsync(), SiloPrograms.Application);
        using var data = new TemporaryDirectory();
        var sink = new RaftBackupDirectory(Path.Combine(data.Path, "backups"));
        var (sent, issued, mark) = (0, 0, "");
        await using (var cluster = new ProviderCluster(output, "vouchers", old))
        {
            var silos = cluster.Silos;
            foreach (var (name, value) in Schedule(sink))
            {
                Array.ForEach(silos, silo => silo.Variables[name] = value);
            }

            await cluster.RunAsync(stateClients: 1, reminderClients: 1, async () =>
            {
                await AnswersAsync(silos[0], "level", "-", $"{Release.Latest.FeatureLevel}");
                var first = await Marks.NextAsync(sink);
                (sent, issued) = await UpgradeUnderLoadAsync(cluster, old, current);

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
    }

    private static async Task<(int Sent, int Issued)> UpgradeUnderLoadAsync(
        ProviderCluster cluster,
        string old,
        string current
    )
    {
        var silos = cluster.Silos;
        var chain = new ApplicationLoad(silos, "send", "chain");
        var vouchers = new ApplicationLoad(silos, "issue", "owner") { Pace = TimeSpan.FromMilliseconds(250) };
        await chain.DuringAsync(() => vouchers.DuringAsync(UpgradeAsync));
        return (chain.Counts.Single().Count, vouchers.Counts.Single().Count);

        async Task UpgradeAsync()
        {
            await AdvancesAsync();

            // One silo goes back midway, with what this build has written to its disk.
            foreach (var (silo, build) in new[] { (0, current), (1, current), (0, old), (2, current), (0, current) })
            {
                await cluster.RestartAsync(silos[silo], build);
                await AdvancesAsync();
            }

            await Assert.AllAsync(silos, static silo => AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}"));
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
