using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// A large index beside silos of 0.6.0, which know nothing of selectors' hashes. Its selector divides the number of a
/// voucher (<c>test/ReleaseSilo/Vouchers.cs</c>), and a query counts the vouchers for which that gives 0.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class SelectorUpgradeTests(ITestOutputHelper output)
{
    private const string Divisor = "RELEASE_SILO_DIVISOR";

    [SkippableFact]
    public async Task A_large_index_answers_beside_the_release_until_that_writes_a_state_on_which_the_selectors_differ()
    {
        var (old, current) = (await Release.Latest.BuildApplicationAsync(), SiloPrograms.Application);
        using var data = new TemporaryDirectory();
        await using var rig = new SiloRig(output.WriteLine);
        var silos = Prepare(rig, data.Path, ["s1", "s2", "s3"], "vouchers", new() { [Divisor] = "1" }, old);
        await Task.WhenAll(silos.Select(static silo => silo.StartAsync()));
        var count = 0;
        await AnswersAsync(silos[1], "count", "-", "0");
        await StoreAsync(silos[1], vouchers: 10_500, number: 0);

        // The selector is the same, and no query fails.
        await RestartAsync(silos[0], current, divisor: 1);
        for (var round = 0; round < 5; round++)
        {
            var before = count;
            var storing = StoreAsync(silos[round % silos.Length], vouchers: 500, number: 0);
            while (!storing.IsCompleted)
            {
                Assert.InRange(await CountAsync(silos[0]), before, count);
            }

            await storing;
            Assert.Equal(count, await CountAsync(silos[0]));
        }

        // A rollback leaves the witness, which the release can drop.
        await RestartAsync(silos[0], old, divisor: 1);
        Assert.Equal(count, await CountAsync(silos[1]));
        await AnswersAsync(silos[0], "named", "witness:by-number", "1");
        await AnswersAsync(silos[0], "drop", "witness:by-number", "dropped");
        await AnswersAsync(silos[0], "named", "witness:by-number", "0");

        await RestartAsync(silos[0], current, divisor: 100);
        Assert.Equal(count, await CountAsync(silos[0]));
        await StoreAsync(silos[1], vouchers: 1, number: 7);
        Assert.Contains("Another_release_has_given", (await silos[0].DoAsync("count", "-", null, null)).Text);

        await RestartAsync(silos[1], current, divisor: 100);
        await RestartAsync(silos[2], current, divisor: 100);
        await Assert.AllAsync(silos, silo => AnswersAsync(silo, "count", "-", $"{count}"));

        Task StoreAsync(ProviderSilo silo, int vouchers, int number)
        {
            count += vouchers;
            return AnswersAsync(silo, "store", $"{count - vouchers}+{vouchers}", $"{number}");
        }
    }

    private static async Task<int> CountAsync(ProviderSilo silo)
    {
        var answer = await silo.DoAsync("count", "-", null, null);
        Assert.True(int.TryParse(answer.Text, out var count), answer.Text);
        return count;
    }

    private static async Task RestartAsync(ProviderSilo silo, string build, int divisor)
    {
        await silo.StopAsync();
        silo.Assembly = build;
        silo.Variables[Divisor] = $"{divisor}";
        await silo.StartAsync();
        await AnswersAsync(silo, "votes", "-", "yes");
    }
}
