using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.Versioning;
using System.Security.Authentication;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Tool;
using Orleans.Runtime.Messaging;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>The procedures of docs/security.md, with real silos.</summary>
[Trait("Pace", "Waiting")]
[UnsupportedOSPlatform("windows")]
public sealed class TlsClusterTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    private readonly Issuer _root = Issuer.NewAuthority("ours");
    private readonly TlsSilos _silos = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await _silos.DisposeAsync();

    [Fact]
    public async Task Certificates_and_their_authority_are_replaced_under_load_and_no_write_fails()
    {
        await StartAsync();
        var next = Issuer.NewAuthority("next");
        var issuing = Issuer.NewAuthority("issuing", next);
        using var stop = new CancellationTokenSource();
        var writes = 0;
        _silos.Mount("client", ClientOf(_root), _root);
        await _silos.StartAsync("client");
        var load = Task.Run(async () =>
        {
            while (!stop.IsCancellationRequested)
            {
                await WriteAsync("client", Interlocked.Increment(ref writes) % 20);
            }
        });

        await ReplaceAsync(_root, _root, next);
        await ReplaceAsync(issuing, _root, next);
        await ReplaceAsync(issuing, next);
        await stop.CancelAsync();
        await load;
        output.WriteLine($"{writes} writes");

        _silos.Mount("former", ClientOf(_root), next);
        await Assert.ThrowsAsync<ConnectionFailedException>(() => _silos.StartAsync("former", gatewayOf: "s1"));
        _silos.Mount("direct", ClientOf(issuing), next);
        await _silos.StartAsync("direct", gatewayOf: "s1");
        Assert.Equal((true, true), await FindOpenAsync(issuing.Issue(TlsSilos.Name)));
        Assert.Equal((false, true), await FindOpenAsync(ClientOf(issuing)));
        Assert.Equal((false, false), await FindOpenAsync(_root.Issue(TlsSilos.Name)));
        Assert.Equal((false, false), await FindOpenAsync(null));

        await _silos.StopAsync("s3");
        await _silos.StartAsync("s3");
        _silos.Mount("late", ClientOf(issuing), next);
        await _silos.StartAsync("late");
        await WriteAsync("late", 100);
        await _silos.AwaitToolAsync("s3", "status", ExitCode.Done, "the first certificate to expire is that of");

        async Task ReplaceAsync(Issuer issuer, params Issuer[] trusted)
        {
            var before = Volatile.Read(ref writes);
            var certificates = TlsSilos.All.ToDictionary(silo => silo, _ => issuer.Issue(TlsSilos.Name));
            certificates["client"] = ClientOf(issuer);
            certificates.ToList().ForEach(one => _silos.Mount(one.Key, one.Value, trusted));
            await Until.TrueAsync(() =>
                certificates.All(one =>
                    _silos[one.Key].GetRequiredService<TlsFiles>().Current!.Chain[0].Thumbprint
                    == one.Value.Certificate.Thumbprint
                ) && (load.IsCompleted || Volatile.Read(ref writes) > before + 20)
            );
            await _silos.AwaitToolAsync("s1", "status", ExitCode.Done);
        }
    }

    [Fact]
    public async Task Below_the_root_of_a_company_only_the_listed_names_of_one_intermediate_authority_get_in()
    {
        var (issuing, theirs) = (Issuer.NewAuthority("issuing", _root), Issuer.NewAuthority("theirs", _root));
        _silos.Settings["Orleans:Raft:Tls:SiloNames:0"] = TlsSilos.Name;
        _silos.Settings["Orleans:Raft:Tls:ClientNames"] = "web, client";
        await StartAsync(issuing);
        _silos.Mount("client", issuing.Issue("client", usages: []), issuing);
        await _silos.StartAsync("client");
        await WriteAsync("client", 1);

        Assert.Equal((true, true), await FindOpenAsync(issuing.Issue(TlsSilos.Name)));
        Assert.Equal((false, true), await FindOpenAsync(issuing.Issue("client", usages: [])));
        Assert.Equal((false, false), await FindOpenAsync(issuing.Issue("*.example.internal")));
        Assert.Equal((false, false), await FindOpenAsync(theirs.Issue(TlsSilos.Name, usages: [])));
        _silos.Mount("foreign", ClientOf(theirs), _root);
        await Assert.ThrowsAsync<ConnectionFailedException>(() => _silos.StartAsync("foreign", gatewayOf: "s1"));
        _silos.Mount("unlisted", issuing.Issue("batch"), issuing);
        await Assert.ThrowsAsync<ConnectionFailedException>(() => _silos.StartAsync("unlisted", gatewayOf: "s1"));

        // The client knows the secret, and still can't change the membership table.
        using var stop = new CancellationTokenSource();
        var settings = ClusteringNodeSettings
            .From(Get<RaftClusteringOptions>(), Get<ClusterOptions>(), "client", isSilo: false, ownSilo: "")
            .Secured(_silos["client"]);
        await using var node = new ClusteringNode(
            settings,
            opener: null,
            TimeProvider.System,
            NullLoggerFactory.Instance
        );
        await node.StartAsync(stop.Token);
        Task change = node.Client.AskAsync(FrameKind.Submit, default, stop.Token);
        await Until.TrueAsync(() => change.IsCompleted || _silos.Warnings.Lines.Any(IsRefusal));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => change);
        Assert.Contains(_silos.Warnings.Lines, IsRefusal);

        T Get<T>()
            where T : class => _silos["client"].GetRequiredService<IOptions<T>>().Value;

        static bool IsRefusal(string line) =>
            line.Contains("it acts as a silo, but its certificate 'CN=client'", StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_expired_certificate_is_reported_and_a_silo_of_another_authority_says_that_it_is_rejected()
    {
        await StartAsync();
        _silos.Mount("s3", _root.Issue(TlsSilos.Name, left: TimeSpan.FromSeconds(8)), _root);
        output.WriteLine(await _silos.AwaitToolAsync("s1", "status", ExitCode.Failed, "of s3 expired at"));
        await _silos.AwaitToolAsync("s1", "silo can-stop s2", ExitCode.Failed, "the certificate of s3 has expired");
        await _silos.AwaitToolAsync("s1", "silo can-stop s3", ExitCode.Done);
        await _silos.AwaitToolAsync("s3", "status", ExitCode.Unreachable, "is expired or not valid yet");

        // First it trusts only its own authority, and then ours too, so that only the others reject it.
        var foreign = Issuer.NewAuthority("foreign");
        await _silos.StopAsync("s3");
        _silos.Mount("s3", foreign.Issue(TlsSilos.Name), foreign);
        var start = _silos.StartAsync("s3");
        await AssertRejectedAsync("is issued by 'CN=ours', which leads to no authority that is trusted here");
        _silos.Mount("s3", foreign.Issue(TlsSilos.Name), foreign, _root);
        await AssertRejectedAsync(
            "rejected this process's certificate 'CN=silos.example.internal', which is issued by 'CN=foreign'"
        );
        Assert.DoesNotContain(_silos.Warnings.Lines, line => line.Contains("raft recover", StringComparison.Ordinal));

        _silos.Mount("s3", _root.Issue(TlsSilos.Name), _root);
        await start;
        await _silos.AwaitToolAsync("s3", "status", ExitCode.Done);

        async Task AssertRejectedAsync(string reason)
        {
            var status = await _silos.AwaitToolAsync("s3", "status", ExitCode.Unavailable, reason);
            output.WriteLine(status);
            Assert.Contains(
                "run, but the connection is rejected",
                await _silos.AwaitToolAsync("s3", "status", ExitCode.Unavailable, "s1, s2 run"),
                StringComparison.Ordinal
            );
            Assert.DoesNotMatch("recover|is down|dead|[Ee]mpty", status);
        }
    }

    [Fact]
    public async Task The_tool_names_mistakes_of_TLS_and_only_a_directory_that_was_open_before_is_reported()
    {
        var open = Directory.CreateDirectory(_silos.PathOf("s2/log"));
        open.UnixFileMode = open.Parent!.UnixFileMode = OwnerOnly | UnixFileMode.OtherExecute;
        await StartAsync();
        Assert.All(
            Directory.GetDirectories(_silos.PathOf("s1"), "*", SearchOption.AllDirectories).Append(_silos.PathOf("s1")),
            folder => Assert.Equal(OwnerOnly, File.GetUnixFileMode(folder))
        );
        Assert.Equal(OwnerOnly | UnixFileMode.OtherExecute, File.GetUnixFileMode(_silos.PathOf("s2")));
        Assert.Contains(
            _silos.PathOf("s2"),
            Assert.Single(_silos.Warnings.Lines, line => line.StartsWith("Every user", StringComparison.Ordinal)),
            StringComparison.Ordinal
        );

        var (address, files) = (
            $"127.0.0.1:{_silos.PortOf("s1", 3)} --token {TlsSilos.Token}",
            _silos.PathOf("s1-tls")
        );
        await AssertToolAsync($"status --url http://{address}", ExitCode.Unreachable, "Write https instead of http");
        await AssertToolAsync(
            $"silo add s1 --url http://{address}",
            ExitCode.Unreachable,
            "Write https instead of http"
        );
        await AssertToolAsync(
            $"status --url https://{address}",
            ExitCode.Unreachable,
            "is not trusted: its certificate"
        );
        await AssertToolAsync(
            $"status --url https://{address} --ca-file {files}/ca.crt",
            ExitCode.Unreachable,
            $"--server-name: {TlsSilos.Name}"
        );
        await AssertToolAsync(
            $"status --url https://{address} --ca-file {files}/ca.crt --server-name other",
            ExitCode.Unreachable,
            "not valid for the name 'other'"
        );
        await AssertToolAsync(
            $"status --url https://{address} --ca-file {files}/tls.key",
            ExitCode.Misused,
            "tls.key has no certificate"
        );
    }

    [Fact]
    public async Task The_tool_shows_its_certificate_to_a_server_that_asks_for_one()
    {
        _silos.Mount("tool", ClientOf(_root), _root);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var files = _silos.PathOf("tool-tls");
        var run = TlsSilos.RunToolAsync(
            $"status --url https://{listener.LocalEndpoint} --server-name proxy --ca-file {files}/ca.crt --client-cert {files}/tls.crt --client-key {files}/tls.key"
        );
        using var accepted = await listener.AcceptTcpClientAsync().WaitAsync(Until.Limit);
        await using var stream = new SslStream(accepted.GetStream(), false, (_, peer, _, _) =>
            peer?.Subject == "CN=client"
        );
        await stream.AuthenticateAsServerAsync(_root.Issue("proxy").WithKey, true, false);
        Assert.NotEqual(0, await stream.ReadAsync(new byte[4096]));
        await stream.WriteAsync("HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n"u8.ToArray());
        Assert.Contains("needs a valid token", (await run).Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("http://silo.invalid", "token", true)]
    [InlineData("http://silo.invalid", null, false)]
    [InlineData("https://silo.invalid", "token", false)]
    [InlineData("http://localhost:8080", "token", false)]
    public void The_tool_warns_of_a_token_that_would_leave_the_machine_unencrypted(
        string url,
        string? token,
        bool warns
    )
    {
        using var client = new AdminClient(url, token, CancellationToken.None);
        Assert.Equal(warns, client.Warning is not null);
    }

    // The secrets of two silos, before and after each of the three rolling restarts.
    [Theory]
    [InlineData("old", "", "old", "new", true)]
    [InlineData("old", "new", "new", "old", true)]
    [InlineData("new", "old", "new", "", true)]
    [InlineData("old", "", "new", "", false)]
    [InlineData("", "", "new", "", false)]
    public async Task Silos_connect_at_each_step_of_a_change_of_the_secret(
        string own,
        string alternate,
        string other,
        string otherAlternate,
        bool connects
    )
    {
        Handshake[] ends = [End(own, alternate), End(other, otherAlternate)];
        foreach (var (server, client) in ends.Zip(Enumerable.Reverse(ends)))
        {
            using var listener = new TcpListener(IPAddress.Loopback, 0);
            listener.Start();
            using var dialed = new TcpClient();
            await dialed.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
            var dialing = Record.ExceptionAsync(() => client.ConnectAsync(new(dialed.GetStream()), "s", default));
            using (var accepted = await listener.AcceptTcpClientAsync())
            {
                Assert.Equal(
                    connects,
                    await Record.ExceptionAsync(() =>
                        server.AcceptAsync(new(accepted.GetStream()), (_, _) => null, default)
                    )
                        is null
                );
            }

            Assert.Equal(connects, await dialing is null);
        }

        static Handshake End(string secret, string second) =>
            new("test", secret, () => new("s", Guid.Empty, 0, Guid.Empty)) { AlternateSecret = second };
    }

    [Fact]
    public async Task A_silo_and_a_client_with_the_next_secret_join_silos_that_have_it_as_their_alternate()
    {
        _silos.Secrets = (Ends.First, Ends.Second);
        await StartAsync();
        await _silos.StopAsync("s3");
        _silos.Secrets = (Ends.Second, Ends.First);
        await _silos.StartAsync("s3");
        _silos.Mount("client", ClientOf(_root), _root);
        await _silos.StartAsync("client");
        await WriteAsync("client", 1);
        await _silos.AwaitToolAsync("s3", "status", ExitCode.Done);
    }

    private static Issuer ClientOf(Issuer authority) => authority.Issue("client", usages: [Issuer.Client]);

    private static async Task AssertToolAsync(string line, int code, string text)
    {
        var run = await TlsSilos.RunToolAsync(line);
        Assert.Contains(text, run.Text, StringComparison.Ordinal);
        Assert.Equal(code, run.Code);
    }

    private async Task StartAsync(Issuer? authority = null)
    {
        authority ??= _root;
        Array.ForEach(TlsSilos.All, silo => _silos.Mount(silo, authority.Issue(TlsSilos.Name), authority));
        await Task.WhenAll(TlsSilos.All.Select(silo => _silos.StartAsync(silo)));
        await _silos.AwaitToolAsync("s1", "status", ExitCode.Done);
    }

    private Task<string> WriteAsync(string client, int key) =>
        _silos[client].GetRequiredService<IGrainFactory>().GetGrain<IPlacedGrain>(key).Where();

    // The silo port and the clustering port speak first, once they have accepted a certificate.
    private async Task<(bool Silo, bool Clustering)> FindOpenAsync(Issuer? own) =>
        (await IsOpenAsync(0, own), await IsOpenAsync(2, own));

    private async Task<bool> IsOpenAsync(int port, Issuer? own)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, _silos.PortOf("s1", port));
        await using var stream = new SslStream(client.GetStream(), false, (_, peer, _, _) =>
            peer?.Issuer == "CN=issuing"
        );
        var context = own is null
            ? null
            : SslStreamCertificateContext.Create(own.WithKey, [own.Parent!.Certificate], offline: true);
        try
        {
            await stream.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions { TargetHost = "", ClientCertificateContext = context }
            );
            return await stream.ReadAsync(new byte[1]).AsTask().WaitAsync(Until.Limit) == 1;
        }
        catch (Exception failure) when (failure is IOException or AuthenticationException)
        {
            return false;
        }
    }
}
