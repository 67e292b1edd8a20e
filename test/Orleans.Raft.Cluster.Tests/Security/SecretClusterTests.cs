using System.Net;
using System.Net.Sockets;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Orleans.Runtime.Messaging;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>Real silos that have a secret, and a cluster that gets its protection while it runs.</summary>
[Trait("Pace", "Waiting")]
public sealed class SecretClusterTests : IAsyncLifetime
{
    private readonly TlsSilos _silos = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await _silos.DisposeAsync();

    [Fact]
    public async Task A_new_cluster_keeps_strangers_out_of_each_port_and_a_clients_secret_out_of_the_silos_part()
    {
        await StartAllAsync();
        var ofClients = await Ends.ForClientsAsync(Ends.First);
        await _silos.AwaitToolAsync("s1", "status", ExitCode.Done, "The ports require the secret");
        Assert.Equal("silo gateway clustering", await FindOpenAsync(Ends.First));
        Assert.Equal("gateway clustering", await FindOpenAsync(ofClients));
        Assert.Equal("", await FindOpenAsync(Ends.Second));
        Assert.Equal("", await FindOpenAsync(null));
        Assert.All(await Task.WhenAll(Enumerable.Range(0, 3).Select(SendPlainTextAsync)), Assert.Empty);

        _silos.Secrets = ("", "");
        await Assert.ThrowsAsync<ConnectionFailedException>(() => _silos.StartAsync("plain", gatewayOf: "s1"));
        var rejection = await Assert.ThrowsAnyAsync<OrleansException>(() => _silos.StartAsync("lacking"));
        Assert.Contains("Set Orleans:Clustering:Secret", rejection.Message, StringComparison.Ordinal);
        _silos.Secrets = (Ends.Second, "");
        await Assert.ThrowsAsync<ConnectionFailedException>(() => _silos.StartAsync("wrong", gatewayOf: "s1"));

        // As from a file, with a line break.
        _silos.Secrets = (ofClients + "\n", "");
        await Task.WhenAll(_silos.StartAsync("client"), _silos.StartAsync("direct", gatewayOf: "s1"));
        await Task.WhenAll(WriteAsync("client"), WriteAsync("direct"));
        await AssertTableIsReadOnlyAsync();

        // The last step of a change of the secret.
        _silos.Secrets = (Ends.Second, Ends.First);
        await _silos.StopAsync("client");
        await _silos.StopAsync("direct");
        await Task.WhenAll(TlsSilos.All.Select(_silos.StopAsync));
        await StartAllAsync();
        Assert.Equal("gateway clustering", await FindOpenAsync(ofClients));
        Assert.Equal("silo gateway clustering", await FindOpenAsync(Ends.Second));
    }

    [Fact]
    public async Task A_running_cluster_gets_a_secret_and_then_certificates_while_a_client_writes()
    {
        _silos.TapSiloPorts();
        _silos.Secrets = ("", "");
        await StartAllAsync();
        Assert.True(await IsReadableOnTheWayAsync());
        await _silos.StartAsync("plain");

        _silos.Secrets = (Ends.First, "");
        await RestartAsync("s1", "plain", meanwhile: LeaveFilesOfFailedUpgrade);
        await _silos.AwaitToolAsync("s1", "ports close --yes", ExitCode.Failed, "has no protection");
        await RestartAsync("s2", "plain");
        await _silos.AwaitToolAsync(
            "s2",
            "status",
            ExitCode.Done,
            "OPEN PORTS  On s1, s2: All ports still accept plain"
        );
        await RestartAsync("s3", "plain");
        await _silos.AwaitToolAsync("s1", "status", ExitCode.Done, "OPEN PORTS  The gateway still accepts plain");
        Assert.Empty(await SendPlainTextAsync(port: 0));
        Assert.False(await IsReadableOnTheWayAsync());
        await _silos.AwaitToolAsync("s1", "checklist", ExitCode.Done, "orleans-raft ports close");

        // The silo that is down meanwhile learns it from the others.
        await _silos.StartAsync("client");
        await _silos.StopAsync("s3");
        await _silos.AwaitToolAsync("s1", "ports close --yes", ExitCode.Done, "127.0.0.1, last at");
        await Assert.ThrowsAnyAsync<Exception>(() => WriteAsync("plain").WaitAsync(TimeSpan.FromSeconds(2)));
        await _silos.StopAsync("plain");
        await _silos.StartAsync("s3");
        await _silos.AwaitToolAsync("s1", "status", ExitCode.Done, "Ports    The ports require the secret");

        var authority = Issuer.NewAuthority("ours");
        foreach (var silo in TlsSilos.All)
        {
            _silos.Mount(silo, authority.Issue(TlsSilos.Name), authority);
            await RestartAsync(silo, "client");
        }

        await _silos.AwaitToolAsync("s1", "status", ExitCode.Done, "OPEN PORTS  Clients may still connect with less");
        Assert.Equal("gateway clustering", await FindOpenAsync(Ends.First));
        await _silos.StopAsync("client");
        await _silos.AwaitToolAsync("s1", "ports close --yes", ExitCode.Done);
        await Task.WhenAll(TlsSilos.All.Select(_silos.StopAsync));
        await StartAllAsync();
        await _silos.AwaitToolAsync("s1", "status", ExitCode.Done, "Ports    The ports require certificates");
        Assert.Equal("", await FindOpenAsync(Ends.First));
    }

    [Fact]
    public async Task Silos_with_another_clustering_get_a_secret_one_by_one()
    {
        // The first silo has the membership table in its memory, so it keeps running, and has the secret from the start.
        _silos.HasOtherClustering = true;
        _silos.Secrets = ("", "");
        await StartAllAsync();
        await Task.WhenAll(TlsSilos.All.Skip(1).Select(_silos.StopAsync));
        await _silos.StopAsync("s1");
        _silos.Secrets = (Ends.First, "");
        await _silos.StartAsync("s1");
        _silos.Secrets = ("", "");
        await Task.WhenAll(
            _silos.StartAsync("s2"),
            _silos.StartAsync("s3"),
            _silos.StartAsync("plain", gatewayOf: "s1")
        );

        _silos.Secrets = (Ends.First, "");
        await RestartAsync("s2", "plain");
        await RestartAsync("s3", "plain");
        await _silos.StopAsync("plain");
        await _silos.AwaitToolAsync("s2", "ports close --yes", ExitCode.Done);
        Assert.Empty(await SendPlainTextAsync(port: 0));
        _silos.Secrets = (await Ends.ForClientsAsync(Ends.First), "");
        await _silos.StartAsync("direct", gatewayOf: "s3");
        await WriteAsync("direct");
        await _silos.StopAsync("direct");
        await Task.WhenAll(TlsSilos.All.Skip(1).Select(_silos.StopAsync));
    }

    [Fact]
    public async Task A_silo_without_data_that_starts_first_keeps_strangers_out_and_decides_nothing_for_the_others()
    {
        using var host = Host.CreateEmptyApplicationBuilder(new())
            .UseOrleans(silo =>
                silo.UseLocalhostClustering(_silos.PortOf("s1", 0), _silos.PortOf("s1", 1))
                    .UseRaftTls(static tls => tls.Secret = Ends.First)
            )
            .Build();
        await host.StartAsync();
        var closer = host.Services.GetRequiredService<PortCloser>();
        await Until.TrueAsync(() => closer.Report().Obstacle is null or "no silo with data has answered");
        Assert.Equal(default, closer.Report().Policy);
        Assert.Empty(await SendPlainTextAsync(port: 0));
        await host.StopAsync();
    }

    [Fact]
    public async Task Silos_that_use_Raft_only_for_clustering_close_their_gateways_from_code()
    {
        _silos.HasOnlyClustering = true;
        _silos.Secrets = ("", "");
        await Task.WhenAll(TlsSilos.All.Select(silo => _silos.StartAsync(silo)));
        _silos.Secrets = (Ends.First, "");
        foreach (var silo in TlsSilos.All)
        {
            await _silos.StopAsync(silo);
            await _silos.StartAsync(silo);
        }

        await Until.TrueAsync(() =>
            _silos.Warnings.Lines.Count(line => line.Contains("ClosePortsAsync", StringComparison.Ordinal)) == 3
        );
        _silos.Secrets = ("", "");
        await _silos.StartAsync("early", gatewayOf: "s2");
        await _silos.StopAsync("early");
        await _silos["s1"].GetRequiredService<IRaftClusteringManagement>().ClosePortsAsync(default);
        await Assert.ThrowsAsync<ConnectionFailedException>(() => _silos.StartAsync("late", gatewayOf: "s2"));
    }

    [Theory]
    [InlineData("", "Endpoints:SiloListeningEndpoint", "would listen on 0.0.0.0")]
    [InlineData("", "Endpoints:GatewayListeningEndpoint", "would listen on 0.0.0.0")]
    [InlineData("", "Clustering:BindAddress", "would listen on 0.0.0.0")]
    [InlineData("secret", null, "could be guessed")]
    [InlineData("\n", null, "only white space")]
    public async Task A_silo_does_not_start_with_an_open_port_or_a_new_cluster_with_a_weak_secret(
        string secret,
        string? address,
        string reason
    )
    {
        _silos.Secrets = (secret, "");
        if (address is not null)
        {
            _silos.Settings[$"Orleans:{address}"] = $"0.0.0.0:{_silos.PortOf("s1", 4)}";
        }

        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => _silos.StartAsync("s1"));
        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
        Assert.Contains("'orleans-raft secret new'", refusal.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(_silos.PathOf("s1/log")));
    }

    [Fact]
    public async Task A_port_closes_its_oldest_handshake_when_too_many_wait_and_still_takes_a_silo()
    {
        _silos.Settings["Orleans:Raft:Tls:TrustNetwork"] = "true";
        await StartAllAsync();
        var silent = new List<TcpClient>();
        try
        {
            while (silent.Count <= OrleansPorts.MaxPending + 1)
            {
                silent.Add(new TcpClient());
                await silent[^1].ConnectAsync(IPAddress.Loopback, _silos.PortOf("s1", 0));
            }

            Assert.Equal("silo gateway clustering", await FindOpenAsync(Ends.First));
            Assert.All(await Task.WhenAll(silent.Select(ReadToEndAsync)), Assert.Empty);
            Assert.InRange(
                _silos.Warnings.Lines.Count(line => line.Contains("was refused", StringComparison.Ordinal)),
                1,
                8
            );
        }
        finally
        {
            silent.ForEach(one => one.Dispose());
        }
    }

    private static async Task<byte[]> ReadToEndAsync(TcpClient connection)
    {
        using var answer = new MemoryStream();
        var failure = await Record.ExceptionAsync(() =>
            connection.GetStream().CopyToAsync(answer).WaitAsync(Until.Limit)
        );
        Assert.True(failure is null or IOException, $"{failure}");
        return answer.ToArray();
    }

    private async Task StartAllAsync()
    {
        await Task.WhenAll(TlsSilos.All.Select(silo => _silos.StartAsync(silo)));
        await _silos.AwaitToolAsync("s1", "status", ExitCode.Done);
    }

    // Release 0.6.0 has no files of the ports, and the first start with the secret ends before it reaches a voter.
    private void LeaveFilesOfFailedUpgrade()
    {
        var state = Ends.With(Ends.First, isSilo: true).State;
        foreach (var directory in (string[])[_silos.PathOf("s1/clustering"), _silos.PathOf("s1")])
        {
            File.Delete(Path.Join(directory, PortState.FileName));
            Assert.Null(state.Attach(directory, hasCluster: true));
        }
    }

    private async Task RestartAsync(string silo, string client, Action? meanwhile = null)
    {
        await _silos.StopAsync(silo);
        meanwhile?.Invoke();
        await _silos.StartAsync(silo);
        await _silos.AwaitToolAsync(silo, "status", ExitCode.Done);
        await Task.WhenAll(
            Enumerable.Range(0, 10).Select(key => Until.AsyncTrue(() => WriteAsync(client, key), _ => true))
        );
    }

    private Task<string> WriteAsync(string client, int key = 0) =>
        _silos[client].GetRequiredService<IGrainFactory>().GetGrain<IPlacedGrain>(key).Where();

    private async Task<bool> IsReadableOnTheWayAsync()
    {
        var text = $"{Guid.NewGuid():N}";
        var storage = _silos["s1"].GetRequiredKeyedService<IGrainStorage>("Default");
        _silos.TakeRecording();
        Assert.Equal("done", (await StorageCaller.DoAsync(storage, "write", text, null, text)).Outcome);
        var recording = _silos.TakeRecording();
        Assert.NotEmpty(recording);
        return recording.Contains(text, StringComparison.Ordinal);
    }

    private async Task<string> FindOpenAsync(string? secret)
    {
        List<string> open = [];
        foreach (var (kind, port) in Enum.GetValues<PortKind>().Index())
        {
            var address = new IPEndPoint(IPAddress.Loopback, _silos.PortOf("s1", kind));
            var found = await Ends.With(secret).ProbeAsync(address, port, default);
            open.AddRange(found.Peer is null ? [] : [$"{port}".ToLowerInvariant()]);
        }

        return string.Join(' ', open);
    }

    // An open silo port or clustering port answers with its preamble or its challenge.
    private async Task<byte[]> SendPlainTextAsync(int port)
    {
        using var connection = new TcpClient();
        await connection.ConnectAsync(IPAddress.Loopback, _silos.PortOf("s1", port));
        await connection.GetStream().WriteAsync("GET / HTTP/1.1\r\n\r\n"u8.ToArray());
        return await ReadToEndAsync(connection);
    }

    private async Task AssertTableIsReadOnlyAsync()
    {
        var services = _silos["client"];
        var options = services.GetRequiredService<IOptions<RaftClusteringOptions>>().Value;
        var settings = ClusteringNodeSettings.From(
            options,
            new ClusterOptions(),
            "impostor",
            isSilo: true,
            ownSilo: ""
        );
        await using var node = new ClusteringNode(
            settings.Secured(services),
            null,
            TimeProvider.System,
            NullLoggerFactory.Instance
        );
        await node.StartAsync(default);
        await Until.TrueAsync(() =>
            node.Links.All.All(link =>
                link.Refusal?.Contains("only a client's secret", StringComparison.Ordinal) is true
            )
        );
    }
}
