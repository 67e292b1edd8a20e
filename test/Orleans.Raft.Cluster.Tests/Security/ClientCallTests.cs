using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>What a client of a gateway may call (docs/safety/history.md#external-clients).</summary>
[Trait("Pace", "Light")]
public sealed class ClientCallTests
{
    private readonly WarningLines _lines = new(LogLevel.Debug);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_client_reaches_nothing_internal_and_management_only_if_that_is_allowed(bool allowsManagement)
    {
        await using var silos = new SiloSet(2, (orleans, _) =>
            orleans
                .AddRaft(SiloSet.InMemory(2))
                .AddRaft(raft => raft.AllowClientManagement |= allowsManagement)
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family)
                .ConfigureServices(services => services.AddSingleton<ILoggerProvider>(_lines))
        );
        await silos.StartAsync(0, 1);
        await silos.BecomeWholeAsync();
        using var client = ClientOf(silos[0]);
        await client.StartAsync();
        var grains = client.Services.GetRequiredService<IGrainFactory>();

        var address = silos[0].GetRequiredService<ILocalSiloDetails>().SiloAddress;
        var ofSilo = silos[1].GetRequiredService<RaftEndpointClient>().On(address);
        var ofClient = grains.GetGrain<IRaftEndpoint>(ofSilo.GetGrainId());
        await ofSilo.IsThereAsync();
        await AssertRejectedAsync(ofClient.IsThereAsync);
        await AssertRejectedAsync(() => ofClient.AskAsync(new EndpointQuestion("s2", address.ToParsableString())));
        await AssertRejectedAsync(grains.GetGrain<IReplicaGrain>($"{SiloSet.Family}/0@s1").AttachAsync);
        await ofClient.DeliverAsync(new([1, 2, 3]));
        await Until.AsyncTrue(
            () =>
                Task.FromResult(
                    _lines.Lines.Any(line =>
                        line.Contains("DeliverAsync by the external client", StringComparison.Ordinal)
                    )
                ),
            isLogged => isLogged
        );

        var management = grains.GetGrain<IRaftManagementGrain>(0);
        if (allowsManagement)
        {
            Assert.Equal(2, (await management.GetSilosAsync()).Length);
        }
        else
        {
            await AssertRejectedAsync(management.GetSilosAsync);
            await AssertRejectedAsync(() => management.RemoveSiloAsync("s2"));
        }

        Assert.Equal(2, (await silos.Management(1).GetGroupAsync(SiloSet.Family, 0)).Replicas.Length);
        await SiloSet.SetAsync(silos.Group(0), "key", "value");
        Assert.Equal("value", await SiloSet.GetAsync(silos.Group(1), "key"));
        await client.StopAsync();
    }

    [Fact]
    public void Every_grain_and_grain_service_of_the_packages_filters_its_calls()
    {
        var targets = Programs
            .ProductTypes.Where(type =>
                type.IsAssignableTo(typeof(IGrainBase)) || type.IsAssignableTo(typeof(SystemTarget))
            )
            // Clients publish through the first of these, and read what the options have opened through the second.
            .Where(type => type != typeof(Storage.Streams.StreamGatewayGrain))
            .Where(type => type != typeof(Storage.Provider.QueryGatewayGrain))
            .ToArray();
        Assert.Contains(typeof(RaftEndpoint), targets);
        Assert.All(targets, type => Assert.True(type.IsAssignableTo(typeof(IIncomingGrainCallFilter)), type.Name));
    }

    private static async Task AssertRejectedAsync(Func<Task> call) =>
        Assert.Contains(
            "by an external client was rejected",
            (await Assert.ThrowsAsync<RaftException>(call)).Message,
            StringComparison.Ordinal
        );

    private static IHost ClientOf(IServiceProvider silo)
    {
        var cluster = silo.GetRequiredService<IOptions<ClusterOptions>>().Value;
        var gateway = silo.GetRequiredService<ILocalSiloDetails>().GatewayAddress.Endpoint.Port;
        return Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings())
            .UseOrleansClient(client => client.UseLocalhostClustering(gateway, cluster.ServiceId, cluster.ClusterId))
            .Build();
    }
}
