using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class TlsFailureTests(ITestOutputHelper output) : IDisposable
{
    private readonly LogLines _log = new();
    private readonly FakeTimeProvider _time = new();
    private readonly X509Certificate2 _certificate = TestCertificates.New();

    public void Dispose()
    {
        output.WriteLine(_log.ToString());
        _certificate.Dispose();
    }

    [Fact]
    public async Task Both_ends_say_so_where_the_voter_has_no_TLS()
    {
        await using var server = new StubHandler(_log);
        await using var link = Dial(() => server.Port, ClientTls());
        await BothSayAsync("If the voter has no ServerTls", "speaks TLS, and this voter has no ServerTls");
    }

    [Fact]
    public async Task Both_ends_say_so_where_the_client_has_no_TLS()
    {
        var time = new FakeTimeProvider();
        await using var server = new StubHandler(_log, ServerTls(), time);
        await using var link = Dial(() => server.Port, null);
        await Until.TrueAsync(
            () =>
            {
                time.Advance(TransportLimits.HandshakeTime);
                return _log.Warnings.Any();
            },
            "the voter gives up first"
        );
        await BothSayAsync("this process needs ClientTls", "silos and clients need ClientTls");
    }

    [Fact]
    public async Task A_voter_that_waits_for_TLS_may_run_until_its_port_is_closed()
    {
        var server = new StubHandler(_log, ServerTls(), new FakeTimeProvider());
        var port = server.Port;
        await using var link = Dial(() => port, null);
        await using (server)
        {
            await Until.TrueAsync(() => link.IsUnanswered, "the first handshake is under way");
            await AdvanceUntilAsync(() => link.Failure.Contains("took longer than 5 s", StringComparison.Ordinal));
            Assert.True(link.IsUnanswered);
        }

        await AdvanceUntilAsync(() => !link.IsUnanswered);

        Task AdvanceUntilAsync(Func<bool> isSo) =>
            Until.TrueAsync(
                () =>
                {
                    var was = isSo();
                    _time.Advance(was ? TimeSpan.Zero : TimeSpan.FromSeconds(0.5));
                    return was;
                },
                () => link.Failure
            );
    }

    [Fact]
    public async Task A_client_whose_certificate_is_missed_is_told_what_it_needs()
    {
        using var withoutKey = X509CertificateLoader.LoadCertificate(_certificate.RawData);
        var tls = ClientTls();
        tls.ClientCertificates = [withoutKey];
        await using var server = new StubHandler(_log, ServerTls());
        await using var link = Dial(() => server.Port, tls);
        await BothSayAsync("with its private key", "peer did not return a certificate");
    }

    [Fact]
    public async Task A_client_names_the_host_that_the_voters_certificate_must_be_for()
    {
        var tls = ClientTls();
        tls.TargetHost = "voters.example";
        await using var server = new StubHandler(_log, ServerTls());
        await using var link = Dial(() => server.Port, tls);
        await BothSayAsync("valid for 'voters.example'", "");
    }

    [Fact]
    public async Task Both_ends_give_the_cause_that_an_inner_exception_has()
    {
        var failure = new AuthenticationException("See inner exception.", new IOException("the cause"));
        var (serverTls, clientTls) = (ServerTls(), ClientTls());
        serverTls.RemoteCertificateValidationCallback = (_, _, _, _) => throw failure;
        clientTls.RemoteCertificateValidationCallback = (_, _, _, _) => throw failure;
        await using var server = new StubHandler(_log, serverTls);
        await using var refused = Dial(() => server.Port, ClientTls());
        await BothSayAsync("", "the cause");
        await using var refusing = Dial(() => server.Port, clientTls);
        await Assert.ThrowsAsync<TransportException>(() =>
            refusing.AskAsync(FrameKind.Read, default, CancellationToken.None)
        );
        Assert.Contains("the cause", refusing.Failure, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_time_that_TLS_took_counts_against_the_limit_of_the_handshake()
    {
        var tls = ServerTls();
        tls.RemoteCertificateValidationCallback = (_, _, _, _) =>
        {
            _time.Advance(TransportLimits.HandshakeTime / 2);
            return true;
        };
        await using var server = new StubHandler(_log, tls, _time);
        using var stranger = new TcpClient();
        await stranger.ConnectAsync(IPAddress.Loopback, server.Port);
        await using var ssl = new SslStream(stranger.GetStream());
        await ssl.AuthenticateAsClientAsync(Link.OptionsFor(ClientTls(), "127.0.0.1"));
        Assert.NotNull(await new FrameStream(ssl).ReadAsync(TransportLimits.MaxHandshakeBytes, CancellationToken.None));
        _time.Advance(TransportLimits.HandshakeTime / 2);
        await _log.WarnsAsync("did not end within");
    }

    [Fact]
    public async Task A_voter_that_was_long_away_and_is_back_with_a_bad_certificate_is_warned_of_anew()
    {
        using var away = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        away.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var port = ((IPEndPoint)away.LocalEndPoint!).Port;
        await using var link = Dial(() => port, ClientTls());
        await Until.TrueAsync(() => _log.ToString().Length > 0, "the first attempt has failed");
        _time.Advance(StartLogPolicy.Limit);
        link.DialNow();
        await _log.WarnsAsync("cannot be reached");

        using var untrusted = TestCertificates.New();
        await using var server = new StubHandler(_log, new() { ServerCertificate = untrusted });
        port = server.Port;
        await Until.TrueAsync(
            () =>
            {
                link.DialNow();
                return _log.Warnings.Any(static line => line.Contains("remote certificate", StringComparison.Ordinal));
            },
            "the line says why"
        );
    }

    private SslServerAuthenticationOptions ServerTls() =>
        new()
        {
            ServerCertificate = _certificate,
            ClientCertificateRequired = true,
            CertificateChainPolicy = Trust(),
        };

    private SslClientAuthenticationOptions ClientTls() =>
        new() { ClientCertificates = [_certificate], CertificateChainPolicy = Trust() };

    private X509ChainPolicy Trust() =>
        new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { _certificate },
            RevocationMode = X509RevocationMode.NoCheck,
        };

    // While the clock stands, it makes one attempt.
    private Link Dial(Func<int> port, SslClientAuthenticationOptions? tls)
    {
        var link = new Link("s1", StubHandler.HandshakeOf("s2"), _ => [$"127.0.0.1:{port()}"], tls, _time, _log);
        link.Start();
        return link;
    }

    private async Task BothSayAsync(string client, string voter)
    {
        Assert.Contains(client, await WarningAsync("cannot be reached"), StringComparison.Ordinal);
        Assert.Contains(voter, await WarningAsync("was closed"), StringComparison.Ordinal);
    }

    private async Task<string> WarningAsync(string text)
    {
        await _log.WarnsAsync(text);
        return _log.Warnings.First(line => line.Contains(text, StringComparison.Ordinal));
    }
}
