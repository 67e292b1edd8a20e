using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

[Trait("Pace", "Waiting")]
public sealed class PortTests
{
    private readonly int[] _ports = SiloSet.FreePorts(2);
    private readonly WarningLines _warnings = new();

    [Fact]
    public async Task A_silo_with_the_copied_port_of_a_running_one_is_refused_and_the_other_goes_on()
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(90));
        using var first = Build("s1", _ports[1]);
        await first.StartAsync(timeout.Token);
        using (var copy = Build("s2", _ports[1]))
        {
            var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => copy.StartAsync(timeout.Token));
            Assert.Contains(
                $"Another process listens on 127.0.0.1:{_ports[0]}",
                refused.Message,
                StringComparison.Ordinal
            );
            Assert.Contains("EndpointOptions.SiloPort", refused.Message, StringComparison.Ordinal);
        }

        var group = first.Services.GetRequiredService<IRaftGroupFactory>().GetGroup(SiloSet.Family, 0);
        Assert.Equal("", await SiloSet.SetAsync(group, "k", "v"));

        // Its successor comes in at once, though connections of the former one may still be closing.
        await first.StopAsync(timeout.Token);
        using var second = Build("s1", _ports[1]);
        await second.StartAsync(timeout.Token);
        await second.StopAsync(timeout.Token);
        Assert.DoesNotContain(_warnings.Lines, line => line.Contains("gateway port", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_silo_with_the_copied_gateway_port_of_another_process_says_so()
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(90));
        using var other = new System.Net.Sockets.TcpListener(IPAddress.Loopback, _ports[1]);
        other.Server.SetSocketOption(
            System.Net.Sockets.SocketOptionLevel.Socket,
            System.Net.Sockets.SocketOptionName.ReuseAddress,
            true
        );
        other.Start();
        using var silo = Build("s1", _ports[1]);
        await silo.StartAsync(timeout.Token);
        Assert.Contains(_warnings.Lines, line =>
            line.StartsWith($"Another process listens on 127.0.0.1:{_ports[1]}", StringComparison.Ordinal)
        );
        await silo.StopAsync(timeout.Token);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_voter_on_its_own_silo_or_gateway_port_is_refused_by_the_option(int port)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleans(orleans =>
            orleans
                .ConfigureEndpoints(IPAddress.Loopback, _ports[0], _ports[1])
                .Configure<SiloOptions>(options => options.SiloName = "s1")
                .UseRaftClustering(options => options.Voters["s1"] = $"127.0.0.1:{_ports[port]}")
        );
        using var silo = builder.Build();
        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => silo.StartAsync());
        Assert.Contains($"Voters gives this silo the port {_ports[port]}", refused.Message, StringComparison.Ordinal);
    }

    private IHost Build(string name, int gatewayPort)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.AddProvider(_warnings);
        builder.UseOrleans(orleans =>
            orleans
                .UseLocalhostClustering(_ports[0], gatewayPort, new IPEndPoint(IPAddress.Loopback, _ports[0]))
                .Configure<SiloOptions>(options => options.SiloName = name)
                .AddRaft(options => options.InMemory = true)
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family)
        );
        return builder.Build();
    }
}
