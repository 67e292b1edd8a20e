using System.IO.Compression;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// Opens the indexes, expiries, dead letters and encrypted increments that a release wrote.
/// <c>test/ReleaseSilo/GoldenVouchers.cs</c> describes the data, and <c>Vouchers.cs</c> the answers.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class GoldenVoucherTests(ITestOutputHelper output) : IDisposable
{
    private const string Release030 = "vouchers-0.3.0.zip";
    private const string Release060 = "vouchers-0.6.0.zip";

    private readonly TemporaryDirectory _data = new();

    public void Dispose() => _data.Dispose();

    [Theory]
    [InlineData(Release030)]
    public async Task The_directories_of_a_release_have_its_index_entries_deadlines_and_dead_letters(string file)
    {
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), _data.Path);
        await OpenGoldenAsync(
            output,
            _data.Path,
            AssertVouchersAsync,
            static silo => AnswersAsync(silo, "vouchers", "a", "16/8/16/0"),
            "vouchers"
        );
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public Task The_directories_of_the_latest_release_have_its_index_entries_deadlines_and_dead_letters() =>
        The_directories_of_a_release_have_its_index_entries_deadlines_and_dead_letters(Release060);

    [Theory]
    [InlineData(Release030)]
    public async Task An_encrypted_chain_of_increments_of_a_release_is_restored(string file)
    {
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), _data.Path);
        var sink = new RaftBackupDirectory(Path.Combine(_data.Path, "backups"));
        var restorePoint = await sink.FindBackupAtAsync(new DateTimeOffset(2200, 1, 1, 0, 0, 0, TimeSpan.Zero));
        Assert.True(restorePoint is { Increment.Number: >= 3, Encryption.Key: "test" }, $"{restorePoint}");
        await RunAsync(output, _data.Path, ["restored"], options: "vouchers", use: async silo =>
        {
            await AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}");
            var restored = await silo.DoAsync("restore", restorePoint.Name, null, $"{sink}");
            Assert.Equal(new ProviderAnswer("done", null, restorePoint.Name), restored);
            await AssertVouchersAsync(silo);
        });
    }

    [Fact]
    [Trait("Suite", "Nightly")]
    public Task The_latest_releases_encrypted_chain_of_increments_is_restored() =>
        An_encrypted_chain_of_increments_of_a_release_is_restored(Release060);

    private async Task AssertVouchersAsync(ProviderSilo silo)
    {
        await AnswersAsync(silo, "vouchers", "a", "15/15/12/3");
        await AnswersAsync(silo, "vouchers", "b", "15/15/12/3");
        await AnswersAsync(silo, "indexes", "-", "30/30/0");
        await AnswersAsync(silo, "expiry", "-", "paused,offer:16/30,voucher:0/30");
        Assert.Equal(new("done", null, null), await silo.DoAsync("read", "cleared", null, null));
        var token = (await File.ReadAllLinesAsync(Path.Combine(_data.Path, "expected.tsv"))).Single().Split('\t')[2];
        Assert.Equal(new("done", null, "12,11,10"), await silo.DoAsync("page", "a", null, token));

        // Entries of this build sort among those of the release, its letters are delivered, and its deadlines apply.
        await AnswersAsync(silo, "issue", "a", "16");
        await AnswersAsync(silo, "republish", "a", "a");
        await AnswersAsync(silo, "resume", "a", "a");
        await AnswersAsync(silo, "vouchers", "a", "16/8/16/0");
        await AnswersAsync(silo, "vouchers", "b", "15/7/12/3");
    }
}
