using System.IO.Pipelines;
using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>The handshake and the policy of the ports (docs/safety/history.md#secret, #closing-ports). Needs no silos.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class PortHandshakeTests : IDisposable
{
    private static readonly PortPolicy Closed = new(Protection.Secret, Protection.Secret, SecretUse.All);

    private readonly TemporaryDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(Ends.First, Ends.First, null, true)]
    [InlineData(Ends.First, Ends.First + "\r\n", null, true)]
    [InlineData(Ends.First, Ends.Second, null, false)]
    [InlineData(Ends.First, Ends.Second, Ends.First, true)]
    public async Task Each_port_takes_the_secret_and_the_alternate_one_and_a_clients_secret_all_but_the_silo_port(
        string dialing,
        string accepting,
        string? alternate,
        bool connects
    )
    {
        var silo = Ends.With(accepting, isSilo: true, new() { AlternateSecret = alternate });
        var client = Ends.With(await Ends.ForClientsAsync(dialing));
        foreach (var port in Enum.GetValues<PortKind>())
        {
            Assert.Equal(connects, await ConnectsAsync(Ends.With(dialing, isSilo: true), silo, port));
            Assert.Equal(connects && port is not PortKind.Silo, await ConnectsAsync(client, silo, port));
        }
    }

    [Fact]
    public async Task A_process_in_the_middle_that_passes_all_on_is_rejected()
    {
        var (dialed, near) = NewPair();
        var (far, accepted) = NewPair();
        var dialing = Ends.With(Ends.First).ConnectAsync(dialed, PortKind.Gateway, isProbe: false, default);
        var accepting = Ends.With(Ends.First, isSilo: true).AcceptAsync(accepted, PortKind.Gateway, default);
        await using var toClient = new SslStream(near);
        await using var toSilo = await DialAsStrangerAsync(far);
        await toClient.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions { ServerCertificateContext = SecretProof.NewCertificate() }
        );

        await toClient.SendAsync(await toSilo.ReadBytesAsync(32, default), default);
        await toSilo.SendAsync(await toClient.ReadBytesAsync(PortHello.Length + 32 + 64, default), default);
        await Assert.ThrowsAsync<AuthenticationException>(() => accepting);

        // Nor can it answer in the silo's place.
        await toClient.SendAsync(new byte[PortHello.Length + 64], default);
        await Assert.ThrowsAsync<AuthenticationException>(() => dialing);
    }

    [Fact]
    public async Task The_owner_of_a_clients_secret_is_not_taken_for_a_silo_by_other_clients()
    {
        var secret = await Ends.ForClientsAsync(Ends.First);
        Assert.False(await ConnectsAsync(Ends.With(secret), Ends.With(secret), PortKind.Gateway));
        Assert.Contains("a silo needs the cluster's", Refusal(secret, isSilo: true), StringComparison.Ordinal);
        Assert.Contains("cut off or damaged", Refusal(secret[..^4], isSilo: false), StringComparison.Ordinal);

        static string Refusal(string secret, bool isSilo) =>
            Assert.Throws<OrleansConfigurationException>(() => Ends.With(secret, isSilo)).Message;
    }

    [Fact]
    public async Task A_client_with_the_clients_secret_does_not_take_a_plain_voter_that_proves_that_secret()
    {
        var secret = await Ends.ForClientsAsync(Ends.First);
        var time = TimeProvider.System;
        var other = new Handshake("shop", secret, static () => new("s1", Guid.NewGuid(), 1, Guid.Empty));
        await using var listener = new Listener(other, new AdmitsAll(), null, time, NullLogger.Instance);
        listener.Start(new IPEndPoint(IPAddress.Loopback, 0));
        var own = new Handshake("shop", secret, static () => new("client", Guid.Empty, 0, Guid.Empty));
        await using var link = new Link("s1", own, _ => [$"{listener.EndPoint}"], null, time, NullLogger.Instance)
        {
            Security = new ClusteringPortSecurity(Ends.With(secret), time),
        };
        link.Start();

        await Until.TrueAsync(() =>
            link.Peer is not null || link.Failure.Contains("only TLS", StringComparison.Ordinal)
        );
        Assert.Null(link.Peer);
    }

    [Fact]
    public async Task Nothing_that_a_stranger_gets_from_a_silo_follows_from_the_secret()
    {
        HashSet<string> keys = [];
        foreach (var _ in Enumerable.Range(0, 2))
        {
            var (dialed, accepted) = NewPair(out var answers);
            var accepting = Ends.With(Ends.First, isSilo: true).AcceptAsync(accepted, PortKind.Gateway, default);
            await using var stranger = await DialAsStrangerAsync(dialed);
            Assert.True(keys.Add(stranger.RemoteCertificate!.GetPublicKeyString()));
            await stranger.ReadBytesAsync(32, default);
            await stranger.SendAsync(new byte[PortHello.Length + 32 + 64], default);
            await Assert.ThrowsAsync<AuthenticationException>(() => accepting);
            await answers.CompleteAsync();
            Assert.Equal(0, await stranger.ReadAsync(new byte[1]));
        }
    }

    [Fact]
    public async Task A_handshake_ends_at_its_limit_of_bytes()
    {
        var (dialed, accepted) = NewPair();
        await dialed.WriteAsync(new byte[2 * PortStream.MaxHandshakeBytes]);
        await dialed.FlushAsync();
        await Assert.ThrowsAsync<AuthenticationException>(() => accepted.CopyToAsync(Stream.Null, 1024));
    }

    [Fact]
    public async Task A_silo_passes_its_policy_on_and_a_client_does_not()
    {
        var (open, closed) = (Ends.With(Ends.First, isSilo: true), Ends.With(Ends.First, isSilo: true));
        var client = Ends.With(await Ends.ForClientsAsync(Ends.First));
        open.State.Adopt(PortPolicy.Open);
        closed.State.Adopt(Closed);
        Assert.True(
            await ConnectsAsync(client, closed, PortKind.Gateway) && await ConnectsAsync(client, open, PortKind.Gateway)
        );
        Assert.Equal((Closed, PortPolicy.Open), (client.State.Policy, open.State.Policy));

        var isEnded = false;
        using var plain = open.State.Watch(new(IsSilo: false, Protection.Plain, From: null, () => isEnded = true));
        Assert.False(isEnded);
        Assert.True(await ConnectsAsync(open, closed, PortKind.Silo));
        Assert.Equal((Closed, Closed, true), (open.State.Policy, closed.State.Policy, isEnded));
    }

    [Fact]
    public void Only_data_from_before_the_secret_opens_the_ports_and_a_closed_port_stays_closed()
    {
        var certified = Issuer.NewAuthority("ours");
        RaftTlsOptions WithCertificates() =>
            new() { Certificates = { certified.Issue("silo").WithKey }, Authorities = { certified.Certificate } };

        // A cluster with certificates may have had them all along.
        Assert.False(Restart(Ends.First, options: WithCertificates()).Allows(isSilo: false, Protection.Plain));
        Restart(null, options: WithCertificates());
        Assert.True(Restart(null, options: WithCertificates()).HasOlderData);
        var upgraded = Restart(Ends.First);
        Assert.True(upgraded.Allows(isSilo: true, Protection.Plain));
        upgraded.Adopt(Closed);
        Assert.Equal(Closed, Restart(Ends.First).Policy);

        var unprotected = Ends.With(null, isSilo: true).State;
        Assert.Contains(
            "Set its Secret again",
            unprotected.Attach(_folder.Path, hasCluster: true),
            StringComparison.Ordinal
        );
        Restart(null, options: new() { TrustNetwork = true });
        Assert.True(Restart(Ends.First).Allows(isSilo: true, Protection.Plain));

        // What a first start without a secret has left does not count.
        Assert.False(Restart(Ends.First, hasCluster: false).Allows(isSilo: false, Protection.Plain));
        Assert.False(Restart(Ends.First).Allows(isSilo: false, Protection.Plain));
        File.WriteAllText(Path.Join(_folder.Path, PortState.FileName), "damaged");
        Assert.False(Restart(Ends.First).Allows(isSilo: false, Protection.Plain));
    }

    [Fact]
    public void A_voter_that_was_rolled_back_with_the_new_secret_is_reached_and_locks_no_other_out()
    {
        var port = new ClusteringPortSecurity(Ends.With(Ends.First, isSilo: true), TimeProvider.System);
        port.State.Adopt(PortPolicy.Open with { Secret = SecretUse.Optional });
        Assert.Equal(["", Ends.First], port.SecretsToProve(isPlain: true));

        using var watch = port.OnConnected(secured: null, Ends.First, static () => Assert.Fail("It was closed."));
        Assert.True(port.State.AllowsWithoutSecret(isSilo: true, Protection.Plain));
    }

    [Fact]
    public void Ports_that_Orleans_own_TLS_has_closed_stay_closed_when_the_secret_takes_its_place()
    {
        var files = Ends.With(null).State.Keys.Files;
        var keys = new PortKeys(new() { Secret = Ends.First }, files, null, isSilo: true) { IsOrleansTlsCoded = true };
        var coded = new PortState(
            keys,
            TimeProvider.System,
            Microsoft.Extensions.Logging.Abstractions.NullLogger<PortState>.Instance
        );
        Assert.Null(coded.Attach(_folder.Path, hasCluster: true));
        Assert.False(Restart(Ends.First).Allows(isSilo: false, Protection.Plain));
    }

    [Theory]
    [InlineData("secret", true)]
    [InlineData("changeme-changeme-changeme-changeme", true)]
    [InlineData("0123456789abcdef0123456789abcdef", true)]
    [InlineData("q3Zr8mVx1LkP0aT7wYhN5cJd9sGf2BuE", false)]
    public void A_short_or_repetitive_secret_is_weak(string secret, bool isWeak) =>
        Assert.Equal(isWeak, Ends.With(secret).State.Keys.Weakness is not null);

    [Fact]
    public async Task The_tool_makes_a_new_secret_each_time_and_none_for_clients_from_a_weak_one()
    {
        var (one, other) = (await TlsSilos.RunToolAsync("secret new"), await TlsSilos.RunToolAsync("secret new"));
        Assert.NotEqual(one.Text, other.Text);
        Assert.Null(Ends.With(one.Text).State.Keys.Weakness);
        await Assert.ThrowsAsync<Xunit.Sdk.EqualException>(() => Ends.ForClientsAsync("secret"));
    }

    private static (PortStream Dialed, PortStream Accepted) NewPair() => NewPair(out _);

    private static (PortStream Dialed, PortStream Accepted) NewPair(out PipeWriter answers)
    {
        var (there, back) = (new Pipe(new(pauseWriterThreshold: 0)), new Pipe());
        answers = back.Writer;
        return (new(back.Reader, there.Writer), new(there.Reader, back.Writer));
    }

    private static async Task<SslStream> DialAsStrangerAsync(Stream dialed)
    {
        var stream = new SslStream(dialed, false, static (_, peer, _, _) => peer is not null);
        await stream.AuthenticateAsClientAsync(SecretProof.Host);
        return stream;
    }

    private static async Task<bool> ConnectsAsync(PortHandshake dialing, PortHandshake accepting, PortKind port)
    {
        var (dialed, accepted) = NewPair(out var answers);
        var connecting = Record.ExceptionAsync(() => dialing.ConnectAsync(dialed, port, isProbe: false, default));
        await Record.ExceptionAsync(() => accepting.AcceptAsync(accepted, port, default));
        await answers.CompleteAsync();
        return await connecting is null;
    }

    private PortState Restart(string? secret, bool hasCluster = true, RaftTlsOptions? options = null)
    {
        var state = Ends.With(secret, isSilo: true, options).State;
        Assert.Null(state.Attach(_folder.Path, hasCluster));
        return state;
    }

    private sealed class AdmitsAll : ITransportHandler
    {
        public string? Admit(PeerIdentity peer) => null;

        public void OnBatch(PeerIdentity peer, ReadOnlyMemory<byte> body) => Assert.Fail("A client sends no batch.");

        public Task<Answer> AnswerAsync(
            PeerIdentity peer,
            FrameKind kind,
            ReadOnlyMemory<byte> body,
            CancellationToken cancellationToken
        ) => Task.FromCanceled<Answer>(new CancellationToken(canceled: true));
    }
}
