using System.IO.Compression;
using ClusteringSilo;
using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// Opens the move, the long index values, the lineage and the cleared states that a release wrote.
/// <c>test/ReleaseSilo/GoldenLabels.cs</c> describes the data, and <c>Labels.cs</c> the answers.
/// </summary>
public sealed class GoldenLabelTests(ITestOutputHelper output) : IDisposable
{
    private const string Release040 = "labels-0.4.0.zip";
    private const string Release060 = "labels-0.6.0.zip";

    private readonly TemporaryDirectory _data = new();

    private RaftBackupDirectory Sink => new(Path.Combine(_data.Path, "backups"));

    public void Dispose() => _data.Dispose();

    [Theory]
    [InlineData(Release040)]
    public async Task The_directories_of_a_release_finish_its_move_and_keep_its_labels_and_lineage(string file)
    {
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), _data.Path);
        var settings = new Dictionary<string, string> { ["RELEASE_SILO_FILES"] = Path.Combine(_data.Path, "files") };
        await OpenGoldenAsync(output, _data.Path, ReadAsync, FinishAsync, "labels", settings);

        var backups = (await Sink.ListBackupsAsync()).ToDictionary(static one => one.Name);
        Assert.Equal(backups["first"].Cluster, backups["third"].Origin?.Cluster);
        Assert.Equal(backups["second"].Origin, backups["third"].Origin);

        async Task ReadAsync(ProviderSilo silo)
        {
            var cleared = (await File.ReadAllLinesAsync(Path.Combine(_data.Path, "expected.tsv"))).Single().Split('\t');
            await AnswersAsync(silo, cleared[0], cleared[1], cleared[2].Replace("+none", "") + "+none");
            await AssertLabelsAsync(silo);

            await AnswersAsync(silo, "progress", "-", "Moving/0/0");
            await AnswersAsync(silo, "texts", "files", "new,new,_,old,_,old");
        }

        async Task FinishAsync(ProviderSilo silo)
        {
            await AnswersAsync(silo, "move", "finish", "finish");
            await AnswersAsync(silo, "texts", "moving", "new,new,_,old,_,old");
            await AnswersAsync(silo, "backup", "third", $"{Sink}");
        }
    }

    [Theory]
    [InlineData(Release040)]
    public async Task The_lineage_of_a_release_leads_to_the_later_clusters_backup_which_is_restored(string file)
    {
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), _data.Path);
        var restorePoint = await Sink.FindBackupAtAsync(new DateTimeOffset(2200, 1, 1, 0, 0, 0, TimeSpan.Zero));
        Assert.True(restorePoint is { Name: "second", Origin.Mark: "first" }, $"{restorePoint}");
        await RunAsync(output, _data.Path, ["restored"], options: "labels", use: async silo =>
        {
            await AnswersAsync(silo, "level", "-", $"{FeatureLevels.Known}");
            Assert.Equal(
                new ProviderAnswer("done", null, restorePoint.Name),
                await silo.DoAsync("restore", restorePoint.Name, null, $"{Sink}")
            );
            await AssertLabelsAsync(silo);
        });
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task The_directories_of_the_latest_release_finish_its_move() =>
        The_directories_of_a_release_finish_its_move_and_keep_its_labels_and_lineage(Release060);

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task The_lineage_of_the_latest_release_leads_to_its_backup() =>
        The_lineage_of_a_release_leads_to_the_later_clusters_backup_which_is_restored(Release060);

    private static async Task AssertLabelsAsync(ProviderSilo silo)
    {
        await AnswersAsync(silo, "texts", "labels", "red,RED,_,_,Red,blue");
        await AnswersAsync(silo, "find", "rEd", "3");
        await AnswersAsync(silo, "verify", "-", "4/0");

        // This build writes over a cleared state, and replaces an entry of the release.
        await AnswersAsync(silo, "put", "labels:3", "blue");
        await AnswersAsync(silo, "put", "labels:0", "BLUE");
        await AnswersAsync(silo, "find", "blue", "3");
        await AnswersAsync(silo, "verify", "-", "5/0");
    }
}
