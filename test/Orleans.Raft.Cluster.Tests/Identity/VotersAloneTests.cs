using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Identity;

/// <summary>Silos that know each other by <c>RaftClusteringOptions.Voters</c> and nothing else.</summary>
public sealed class VotersAloneTests : IDisposable
{
    private readonly TemporaryDirectory _data = new();

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task Three_silos_that_were_given_their_voters_only_keep_three_copies_of_everything()
    {
        var ports = SiloSet.FreePorts(9);
        var voters = Enumerable.Range(0, 3).ToDictionary(i => $"s{i + 1}", i => $"127.0.0.1:{ports[i]}");
        var hosts = Enumerable
            .Range(0, 3)
            .Select(i => Build(new SiloArguments($"s{i + 1}", ports[3 + i], ports[6 + i], Directory(i), voters)))
            .ToList();
        await Task.WhenAll(hosts.Select(host => host.StartAsync()));

        var groups = hosts[0].Services.GetRequiredService<IRaftGroupFactory>();
        foreach (var name in (string[])["$meta", SiloSet.Family])
        {
            var status = await Until.AsyncTrue(
                () => groups.GetGroup(name, 0).GetStatusAsync(CancellationToken.None),
                status => status.IsWhole
            );
            Assert.Equal(["s1", "s2", "s3"], status.Replicas.Select(replica => replica.Silo).Order());
        }

        foreach (var host in hosts)
        {
            await host.StopAsync();
            await ((IAsyncDisposable)host).DisposeAsync();
        }
    }

    private string Directory(int silo) => Path.Combine(_data.Path, $"s{silo + 1}");

    private static IHost Build(SiloArguments silo) =>
        SiloHost.Build(
            silo,
            logging => logging.AddProvider(new FileLoggerProvider(silo.Name)),
            also: orleans =>
                orleans
                    .AddRaft(options => options.DataDirectory = Path.Combine(silo.Data, "raft"))
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family)
        );
}
