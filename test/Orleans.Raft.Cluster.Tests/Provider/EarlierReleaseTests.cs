using System.IO.Compression;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>
/// The directories of three silos as an earlier release left them: the membership table, states, what was cleared,
/// groups that have moved, and a fourth silo that was removed. The test silo of that revision wrote them. Later releases
/// have <see cref="Upgrade.GoldenClusterTests"/>.
/// </summary>
[Trait("Pace", "Waiting")]
public sealed class EarlierReleaseTests : IDisposable
{
    private const string Later = "later";

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("silos-0.1.0-preview.zip")]
    public async Task Three_silos_read_all_that_an_earlier_release_wrote_change_it_and_find_it_after_a_restart(
        string file
    )
    {
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, file), _directory.Path);
        var expected = (await File.ReadAllLinesAsync(Path.Combine(_directory.Path, GoldenHost.List)))
            .Select(line => line.Split('\t'))
            .ToList();
        Assert.Equal(96, expected.Count);
        Assert.Equal(20, expected.Count(line => line[2] == "-"));

        await RunAsync(withoutOne: ReadAsync, use: async hosts =>
        {
            var voters = await hosts[0]
                .Services.GetRequiredService<IRaftClusteringManagement>()
                .GetVotersAsync(CancellationToken.None);
            Assert.Equal(GoldenHost.Names, voters.Select(voter => voter.Name).Order());
            var silos = await hosts[1]
                .Services.GetRequiredService<IGrainFactory>()
                .GetGrain<IRaftManagementGrain>(0)
                .GetSilosAsync();
            Assert.Equal(0, silos.Single(silo => silo.Silo == "s4").Replicas);
            foreach (var (line, number) in expected.Select((line, number) => (line, number)))
            {
                var storage = hosts[number % 3].Services.GetRequiredKeyedService<IGrainStorage>(line[0]);
                var read = await StorageCaller.DoAsync(storage, "read", line[1], null, null);
                var etag = line is [_, _, "-", not "-"] ? line[3] + "+none" : line[3];
                Assert.Equal((line[2], etag), (read.Text ?? "-", read.ETag ?? "-"));

                // The ETag counts: a record is changed by its owner and not by who has not read it.
                var blind = await StorageCaller.DoAsync(storage, "write", line[1], null, "blind");
                Assert.Equal(line[3] == "-" ? "done" : "conflict", blind.Outcome);
                var owned = line[3] == "-" ? blind.ETag : line[3];
                var changed = await StorageCaller.DoAsync(storage, "write", line[1], owned, $"changed {number}");
                Assert.Equal("done", changed.Outcome);
            }

            await CompareRulesAsync(hosts);
        });
        await RunAsync(async hosts =>
        {
            foreach (var (line, number) in expected.Select((line, number) => (line, number)))
            {
                var storage = hosts[(number + 1) % 3].Services.GetRequiredKeyedService<IGrainStorage>(line[0]);
                var read = await StorageCaller.DoAsync(storage, "read", line[1], null, null);
                Assert.Equal($"changed {number}", read.Text);
            }

            var later = hosts[0].Services.GetRequiredKeyedService<IGrainStorage>(Later);
            Assert.Equal("one", (await StorageCaller.DoAsync(later, "read", "k01/a", null, null)).Text);
            Assert.Equal("other", (await StorageCaller.DoAsync(later, "read", "k01/b", null, null)).Text);
        });

        async Task ReadAsync(IHost[] hosts)
        {
            foreach (var (number, line) in expected.Index())
            {
                var storage = hosts[number % hosts.Length].Services.GetRequiredKeyedService<IGrainStorage>(line[0]);
                var read = await StorageCaller.DoAsync(storage, "read", line[1], null, null);
                Assert.Equal(("done", line[2]), (read.Outcome, read.Text ?? "-"));
            }
        }
    }

    // Families of the earlier release keep their rule, and one that is created now has all states of a grain in a group.
    private static async Task CompareRulesAsync(IHost[] hosts)
    {
        var later = hosts[2].Services.GetRequiredKeyedService<IGrainStorage>(Later);
        Assert.Equal("done", (await StorageCaller.DoAsync(later, "write", "k01/a", null, "one")).Outcome);
        Assert.Equal("done", (await StorageCaller.DoAsync(later, "write", "k01/b", null, "other")).Outcome);
        Assert.NotEqual(1, await CountTogetherAsync(hosts[0], GoldenHost.Providers[0]));
        Assert.Equal(1, await CountTogetherAsync(hosts[0], Later));
    }

    /// <summary>In how many groups many states of one grain are.</summary>
    private static async Task<int> CountTogetherAsync(IHost host, string provider)
    {
        var router = new GroupRouter("service", provider, host.Services.GetRequiredService<IRaftGroupFactory>());
        var groups = new HashSet<RaftGroupId>();
        for (var state = 0; state < 50; state++)
        {
            var location = await router.LocateAsync(GrainId.Create("note", "k01"), $"{state}", CancellationToken.None);
            groups.Add(location.Group.Id);
        }

        return groups.Count;
    }

    private async Task RunAsync(Func<IHost[], Task> use, Func<IHost[], Task>? withoutOne = null)
    {
        // Ports are others each time, as on other machines.
        var voters = GoldenHost.FreeVoters();
        var hosts = GoldenHost
            .Names.Select(name =>
                GoldenHost.Build(name, _directory.Path, voters, static orleans =>
                    orleans.AddRaftGrainStorage(Later, static options => options.Groups = 3)
                )
            )
            .ToArray();
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(120));
        await Upgrade.GoldenStart.RunAsync(hosts, withoutOne, limit.Token);
        await GoldenHost.WaitUntilWholeAsync(hosts[0]);
        await use(hosts);
        await Task.WhenAll(hosts.Select(host => host.StopAsync(limit.Token)));
        foreach (var host in hosts)
        {
            host.Dispose();
        }
    }
}
