using System.IO.Compression;
using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>Opens the data that <c>test/ReleaseSilo/GoldenAccounts.cs</c> has written with a release.</summary>
[Trait("Pace", "Alone")]
public sealed class GoldenAccountTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData("accounts-0.7.0.zip")]
    public async Task The_directories_of_a_release_have_its_open_transactions_unique_values_feed_and_erasure(
        string file
    )
    {
        using var data = new TemporaryDirectory();
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), data.Path);
        var cursor = (await File.ReadAllLinesAsync(Path.Combine(data.Path, "expected.tsv"))).Single().Split('\t')[2];
        await OpenGoldenAsync(output, data.Path, WithoutOneAsync, WithAllAsync, "accounts");

        async Task WithoutOneAsync(ProviderSilo silo)
        {
            var changes = await Until.AsyncTrue(
                () => silo.DoAsync("changes", "-", null, cursor),
                static answer => answer.Outcome == "done"
            );
            Assert.Equal("-gone,cid", changes.Text);
            await AnswersAsync(silo, "is-unique", "-", "True");
            await AnswersAsync(silo, "import", "gone", "skipped");
        }

        static async Task WithAllAsync(ProviderSilo silo)
        {
            await Until.AsyncTrue(
                () => silo.DoAsync("name", "dan", null, "ann"),
                static answer =>
                    answer.Text?.StartsWith(nameof(RaftDuplicateValueException), StringComparison.Ordinal) is true
            );
            await AnswersAsync(silo, "name", "dan", "gone");
            foreach (var (account, balance) in new[] { ("b", "10"), ("a", "10"), ("d", "0"), ("c", "0") })
            {
                await AnswersAsync(silo, "balance", account, balance);
            }
        }
    }
}
