using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Messaging;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class EarlyClientTests
{
    private const string Secret = "the secret of this test's cluster";

    private readonly string _voter = $"127.0.0.1:{LoopbackPorts.Take(1)[0]}";

    [Fact]
    public async Task A_client_with_the_default_retries_waits_for_the_silos_unless_they_reject_it()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        using var directory = new TemporaryDirectory();
        await using var silos = new LocalSilos(1) { HasOwnClustering = true, HasGateways = true };
        using var client = NewClient(Secret);
        var starting = client.StartAsync(limit.Token);

        // The second call begins after the client's own, so that has failed too when this one has.
        var gateways = client.Services.GetRequiredService<IGatewayListProvider>();
        await Assert.ThrowsAsync<SiloUnavailableException>(gateways.GetGateways);
        var absent = await Assert.ThrowsAsync<SiloUnavailableException>(gateways.GetGateways);
        Assert.Contains("Not connected: s1", absent.Message, StringComparison.Ordinal);
        await silos.StartAsync([0], (silo, _) =>
            silo.AddRaft(raft => raft.DataDirectory = directory.Path)
                .UseRaftClustering(options => Configure(options, Secret))
        );
        await starting;
        await client.StopAsync(limit.Token);

        using var stranger = NewClient("the secret of another cluster");
        await Assert.ThrowsAsync<TableUnavailableException>(() => stranger.StartAsync(limit.Token));
    }

    private void Configure(RaftClusteringOptions options, string secret)
    {
        options.Voters["s1"] = _voter;
        options.Secret = secret;
    }

    private IHost NewClient(string secret)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleansClient(client =>
            client.UseRaftClustering(options =>
            {
                Configure(options, secret);
                options.OperationTimeout = TimeSpan.FromSeconds(1);
            })
        );
        return builder.Build();
    }
}
