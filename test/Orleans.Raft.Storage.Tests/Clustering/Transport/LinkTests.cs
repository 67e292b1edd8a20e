using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Orleans.Raft.Storage.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class LinkTests(ITestOutputHelper output) : IDisposable
{
    private static readonly ReadOnlyMemory<byte> Anything = new byte[] { 1 };

    private readonly LogLines _log = new();

    public void Dispose() => output.WriteLine(_log.ToString());

    [Fact]
    public async Task A_connection_that_stood_and_broke_is_dialed_again_without_a_growing_pause()
    {
        await using var server = new StubHandler(_log)
        {
            OnMessage = static () => throw new TransportException("The test closes it."),
        };
        var time = new NotedTime();
        await using var link = new Link(
            "s1",
            StubHandler.HandshakeOf("s2"),
            _ => [$"127.0.0.1:{server.Port}"],
            null,
            time,
            _log
        );
        link.Start();
        for (var i = 0; i < 8; i++)
        {
            PeerIdentity? peer = null;
            await Until.TrueAsync(() => (peer = link.Peer) is not null, "the link stands");
            link.TrySend(Anything);
            await Until.TrueAsync(() => !ReferenceEquals(link.Peer, peer), "the connection is broken");
        }

        Assert.InRange(time.Pauses.Count, 7, 8);
        Assert.All(time.Pauses, static pause =>
            Assert.InRange(pause, TimeSpan.Zero, 1.5 * TransportLimits.FirstBackOff)
        );
    }

    [Fact]
    public async Task A_check_of_certificates_that_throws_costs_an_attempt_and_a_line_on_either_side_and_not_the_link()
    {
        using var certificate = TestCertificates.New();
        var (clientChecks, serverChecks) = (0, 0);
        var serverTls = new SslServerAuthenticationOptions
        {
            ServerCertificate = certificate,
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = (_, _, _, _) =>
                ++serverChecks > 1 ? true : throw new NotSupportedException("the server's check fails"),
        };
        var clientTls = new SslClientAuthenticationOptions
        {
            ClientCertificates = [certificate],
            RemoteCertificateValidationCallback = (_, _, _, _) =>
                ++clientChecks > 1 ? true : throw new NotSupportedException("the client's check fails"),
        };
        await using var server = new StubHandler(_log, serverTls);
        await using var link = new Link(
            "s1",
            StubHandler.HandshakeOf("s2"),
            _ => [$"127.0.0.1:{server.Port}"],
            clientTls,
            TimeProvider.System,
            _log
        );
        link.Start();
        await Until.TrueAsync(() => link.Peer is not null, "the link stands in the end");
        await _log.WarnsAsync("the client's check fails");
        await _log.WarnsAsync("the server's check fails");
    }

    [Fact]
    public void All_of_the_users_TLS_options_count()
    {
        static bool Validate(object sender, X509Certificate? found, X509Chain? chain, SslPolicyErrors errors) => true;
        static X509Certificate Select(
            object sender,
            string host,
            X509CertificateCollection local,
            X509Certificate? remote,
            string[] issuers
        ) => local[0];

        // None of them as it is by default; what a platform or this list lacks is seen below.
        using var certificate = TestCertificates.New();
        var given = new SslClientAuthenticationOptions
        {
            TargetHost = "voters.example",
            AllowRenegotiation = false,
            AllowTlsResume = false,
            ApplicationProtocols = [SslApplicationProtocol.Http2],
            ClientCertificates = [certificate],
            ClientCertificateContext = SslStreamCertificateContext.Create(certificate, null),
            CipherSuitesPolicy = OperatingSystem.IsLinux() ? new([TlsCipherSuite.TLS_AES_128_GCM_SHA256]) : null,
            RemoteCertificateValidationCallback = Validate,
            LocalCertificateSelectionCallback = Select,
            EnabledSslProtocols = SslProtocols.Tls13,
            CertificateRevocationCheckMode = X509RevocationMode.Offline,
            CertificateChainPolicy = new X509ChainPolicy(),
        };
        if (OperatingSystem.IsLinux() || OperatingSystem.IsWindows())
        {
            given.AllowRsaPkcs1Padding = false;
            given.AllowRsaPssPadding = false;
        }

        var used = Link.OptionsFor(given, "10.0.0.1");
        var fresh = new SslClientAuthenticationOptions();
        foreach (var property in typeof(SslClientAuthenticationOptions).GetProperties())
        {
            var value = property.GetValue(given);
            Assert.True(Equals(value, property.GetValue(used)), $"{property.Name} is not passed on");
            Assert.True(
                !Equals(value, property.GetValue(fresh))
                    || property.Name is nameof(given.EncryptionPolicy) or nameof(given.CipherSuitesPolicy),
                $"{property.Name} is new in .NET: give it a value here that is not its default"
            );
        }
    }

    // Orleans greets first, with frames that look like those of a voter.
    [Fact]
    public async Task A_port_where_a_silo_answers_is_said_to_be_the_wrong_one()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        await using var link = new Link(
            "s1",
            StubHandler.HandshakeOf("s2"),
            _ => [$"127.0.0.1:{port}"],
            null,
            TimeProvider.System,
            _log
        );
        link.Start();
        using var silo = await listener.AcceptTcpClientAsync();
        await silo.GetStream().WriteAsync(new byte[] { 5, 0, 0, 0, 0x15, 1, 2, 3, 4 });
        await Until.TrueAsync(
            () => _log.Warnings.Any(static line => line.Contains("cannot be reached", StringComparison.Ordinal)),
            "the line is there"
        );
        Assert.Contains("is not a clustering voter", _log.Warnings.Single(), StringComparison.Ordinal);
        Assert.Contains("neither its silo port nor its gateway port", _log.Warnings.Single(), StringComparison.Ordinal);
        Assert.DoesNotContain("layout", _log.Warnings.Single(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Who_is_heard_of_is_dialed_at_once()
    {
        // A link that pauses for an hour, but for who calls.
        var (time, port) = (new NotedTime { PauseFactor = 100_000 }, VoterCluster.FreePort());
        var attempts = 0;
        await using var link = new Link(
            "s1",
            StubHandler.HandshakeOf("s2"),
            _ => ++attempts > 0 ? [$"127.0.0.1:{port}"] : [],
            null,
            time,
            _log
        );
        link.Start();
        await Until.TrueAsync(() => !time.Pauses.IsEmpty, "the link pauses");
        await using var server = new StubHandler(_log);
        port = server.Port;
        link.DialNow();
        await Until.TrueAsync(() => link.Peer is not null, "the link stands");
        Assert.Equal(2, attempts);
    }

    [Fact]
    public async Task A_connection_is_made_anew_if_the_identity_changes_during_its_handshake()
    {
        await using var server = new StubHandler(_log);
        var attempts = 0;
        Action change = static () => { };
        var handshake = new Handshake("test", "secret", () =>
        {
            change();
            return new PeerIdentity("s2", Guid.Empty, 0, Guid.Empty);
        });
        await using var link = new Link(
            "s1",
            handshake,
            _ => ++attempts > 0 ? [$"127.0.0.1:{server.Port}"] : [],
            null,
            TimeProvider.System,
            _log
        );
        change = () =>
        {
            change = static () => { };
            link.Reconnect();
        };
        link.Start();
        await Until.TrueAsync(() => attempts == 2 && link.Peer is not null, "the second connection stands");
    }

    /// <summary>Notes waits that are none of the transport's fixed limits: the pauses between attempts.</summary>
    private sealed class NotedTime : TimeProvider
    {
        private static readonly TimeSpan[] Limits =
        [
            TransportLimits.HandshakeTime,
            TransportLimits.ConnectTime,
            TransportLimits.HeartbeatInterval,
            TransportLimits.SilenceTime,
            TransportLimits.WriteTime,
            Timeout.InfiniteTimeSpan,
        ];

        public ConcurrentQueue<TimeSpan> Pauses { get; } = new();

        public int PauseFactor { get; init; } = 1;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var isPause = !Limits.Contains(dueTime);
            if (isPause)
            {
                Pauses.Enqueue(dueTime);
            }

            return base.CreateTimer(callback, state, isPause ? PauseFactor * dueTime : dueTime, period);
        }
    }
}
