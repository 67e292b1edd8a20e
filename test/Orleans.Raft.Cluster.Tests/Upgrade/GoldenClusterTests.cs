using System.IO.Compression;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Raft.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// Opens everything that a release wrote: the directories of four silos as SIGKILL left them, with the membership
/// table, states and reminders, and the backup files. <see cref="GoldenCluster"/> describes the data, and
/// <c>eng/write-golden-data.sh</c> makes it. Each release adds a file, and no file is ever changed.
/// </summary>
[Trait("Pace", "Waiting")]
public sealed class GoldenClusterTests : IDisposable
{
    private const string Nothing = "-";

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("cluster-0.1.0.zip")]
    public async Task Four_silos_read_the_states_and_reminders_of_a_release_change_them_and_restore_its_backups(
        string file
    )
    {
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), _directory.Path);
        var expected = (await File.ReadAllLinesAsync(Path.Combine(_directory.Path, GoldenHost.List)))
            .Select(static line => line.Split('\t'))
            .Select(static parts => (Family: parts[0], Key: parts[1], Text: parts[2], ETag: ETagOf(parts)))
            .ToList();
        var existing = expected.Where(static record => record.Text != Nothing).ToList();
        Assert.Equal((144, 114), (expected.Count, existing.Count));

        await RunAsync(withoutOne: ReadAsync, use: async hosts =>
        {
            await AssertMembersAsync(hosts[3]);
            await SplitAsync(hosts[2]);
            await ReadAsync(hosts);

            // The release's ETags still apply.
            foreach (var (number, record) in existing.Index())
            {
                var cleared = await GoldenCluster.DoAsync(
                    hosts[number % 4],
                    record.Family,
                    "clear",
                    record.Key,
                    record.ETag,
                    null
                );
                Assert.Equal("done", cleared.Outcome);
            }

            foreach (var family in GoldenCluster.Families)
            {
                var restored = await RestoreAsync(hosts[1], family);
                Assert.Equal(existing.Count(record => record.Family == family), restored.Written);
            }
        });
        await RunAsync(async hosts =>
        {
            foreach (var (number, record) in expected.Index())
            {
                var read = await GoldenCluster.DoAsync(
                    hosts[number % 4],
                    record.Family,
                    "read",
                    record.Key,
                    null,
                    null
                );
                Assert.Equal(("done", record.Text), (read.Outcome, read.Text ?? Nothing));
            }
        });

        async Task ReadAsync(IHost[] hosts)
        {
            foreach (var (number, record) in expected.Index())
            {
                var host = hosts[number % hosts.Length];
                var read = await GoldenCluster.DoAsync(host, record.Family, "read", record.Key, null, null);
                Assert.Equal(
                    ("done", record.Text, record.ETag),
                    (read.Outcome, read.Text ?? Nothing, read.ETag ?? Nothing)
                );
            }
        }
    }

    private static async Task AssertMembersAsync(IHost host)
    {
        var voters = await host.Services.GetRequiredService<IRaftClusteringManagement>().GetVotersAsync(default);
        Assert.Equal(GoldenHost.Names, voters.Select(static voter => voter.Name).Order());
        var management = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        var groups = await management.GetGroupsAsync();
        Assert.Equal(8, groups.Length);
        Assert.Equal(
            GoldenCluster.Names,
            groups.SelectMany(static group => group.Replicas).Select(static replica => replica.Silo).Distinct().Order()
        );
    }

    // All that follows is then also done in groups that the release has made and this one has split.
    private static async Task SplitAsync(IHost host)
    {
        var management = host.Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        var groups = host.Services.GetRequiredService<LocalRaft>().Groups;
        var families = (await management.GetGroupsAsync()).Select(static group => group.Name).Distinct();
        await Task.WhenAll(
            families
                .Where(static name => name != "$meta")
                .Select(async name =>
                {
                    var target = await Until.AsyncTrue(() => management.SplitGroupAsync(name, 0), static _ => true);
                    await Until.AsyncTrue(
                        () => Task.FromResult(groups.Find(name)!),
                        family => family.Count > target && !family.Unfinished.Any()
                    );
                })
        );
    }

    private async Task<RaftImportProgress> RestoreAsync(IHost host, string family)
    {
        const RaftImportMode Mode = RaftImportMode.RestoreCleared;
        await using var backup = File.OpenRead(Path.Combine(_directory.Path, $"{family}.backup"));
        return await (
            family == GoldenCluster.Reminders
                ? host.Services.GetRequiredService<IRaftReminderCatalog>().RestoreAsync(backup, Mode, null, default)
                : host
                    .Services.GetRequiredKeyedService<IRaftStorageCatalog>(family)
                    .RestoreAsync(backup, Mode, null, default)
        );
    }

    private async Task RunAsync(Func<IHost[], Task> use, Func<IHost[], Task>? withoutOne = null)
    {
        // The ports differ from those in the data, as on other machines.
        var voters = GoldenHost.FreeVoters();
        var hosts = GoldenCluster.Names.Select(name => GoldenCluster.Build(name, _directory.Path, voters)).ToArray();
        try
        {
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(180));
            await GoldenStart.RunAsync(hosts, withoutOne, limit.Token);
            await GoldenHost.WaitUntilWholeAsync(hosts[0]);
            await use(hosts);
            await Task.WhenAll(hosts.Select(host => host.StopAsync(limit.Token)));
        }
        finally
        {
            Array.ForEach(hosts, static host => host.Dispose());
        }
    }

    // The ETag of a cleared state also accepts its purge.
    private static string ETagOf(string[] line) => line is [_, _, Nothing, not Nothing] ? line[3] + "+none" : line[3];
}
