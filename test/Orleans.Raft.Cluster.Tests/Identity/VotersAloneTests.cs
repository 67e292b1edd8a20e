using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Identity;

/// <summary>Silos that know each other by <c>RaftClusteringOptions.Voters</c> and nothing else.</summary>
[Trait("Pace", "Waiting")]
public sealed class VotersAloneTests : IDisposable
{
    private readonly TemporaryDirectory _data = new();

    public void Dispose() => _data.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Verdict", "Safety")]
    public async Task Three_silos_that_were_given_their_voters_only_keep_three_copies_of_everything(bool beganAlone)
    {
        var ports = SiloSet.FreePorts(9);
        if (beganAlone)
        {
            var alone = BuildAmong(1, 0);
            await alone.StartAsync();
            await SiloSet.SetAsync(Group(alone), "k", "of one silo");
            await alone.StopAsync();
            await ((IAsyncDisposable)alone).DisposeAsync();
            System.IO.Directory.Delete(Path.Combine(Directory(0), "clustering"), recursive: true);
        }

        var hosts = Enumerable.Range(0, 3).Select(silo => BuildAmong(3, silo)).ToList();
        await Task.WhenAll(hosts.Select(host => host.StartAsync()));
        if (beganAlone)
        {
            var management = hosts[0].Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
            await Until.AsyncTrue(() => management.AddSiloAsync("s2"), static _ => true);
            await Until.AsyncTrue(() => management.AddSiloAsync("s3"), static _ => true);
            Assert.Equal("of one silo", await SiloSet.GetAsync(Group(hosts[2]), "k"));
        }

        var groups = hosts[0].Services.GetRequiredService<IRaftGroupFactory>();
        foreach (var name in (string[])["$meta", SiloSet.Family])
        {
            var status = await Until.AsyncTrue(
                () => groups.GetGroup(name, 0).GetStatusAsync(CancellationToken.None),
                status => status.IsWhole && status.Replicas.Length == 3
            );
            Assert.Equal(["s1", "s2", "s3"], status.Replicas.Select(replica => replica.Silo).Order());
        }

        var checks = hosts[0].Services.GetRequiredService<IGrainFactory>().GetGrain<IRaftManagementGrain>(0);
        await Until.AsyncTrue(() => checks.CheckCanStopAsync("s2"), static check => check.IsSafe);
        Assert.Contains(
            "it is a voter",
            (await checks.CheckRemovableAsync("s2")).Description,
            StringComparison.Ordinal
        );
        await hosts[2].StopAsync();
        await ((IAsyncDisposable)hosts[2]).DisposeAsync();
        await Until.AsyncTrue(
            () => checks.CheckCanStopAsync("s2"),
            static check => check.Description.Contains("only 1 of the 3 voters", StringComparison.Ordinal)
        );

        foreach (var host in hosts[..2])
        {
            await host.StopAsync();
            await ((IAsyncDisposable)host).DisposeAsync();
        }

        IHost BuildAmong(int count, int silo)
        {
            var voters = Enumerable.Range(0, count).ToDictionary(i => $"s{i + 1}", i => $"127.0.0.1:{ports[i]}");
            return Build(new SiloArguments($"s{silo + 1}", ports[3 + silo], ports[6 + silo], Directory(silo), voters));
        }
    }

    private static IRaftGroup Group(IHost host) =>
        host.Services.GetRequiredService<IRaftGroupFactory>().GetGroup(SiloSet.Family, 0);

    private string Directory(int silo) => Path.Combine(_data.Path, $"s{silo + 1}");

    private static IHost Build(SiloArguments silo) =>
        SiloHost.Build(
            silo,
            static _ => { },
            also: orleans =>
                orleans
                    .AddRaft(options => options.DataDirectory = Path.Combine(silo.Data, "raft"))
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family)
        );
}
