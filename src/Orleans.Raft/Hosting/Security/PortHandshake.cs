using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace Orleans.Raft;

/// <summary>
/// Secures a connection to any port of a silo with TLS, by the best protection that both ends have: certificates, or else
/// the <see cref="SecretProof"/>. Afterwards the ends exchange hellos, through which the <see cref="PortState"/> spreads.
/// With certificates, they agree on that by ALPN, because Orleans' own TLS sends no hello.
/// </summary>
internal sealed class PortHandshake(PortState state, TimeProvider time)
{
    /// <summary>How long a handshake may take.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    private const SslProtocols Versions = SslProtocols.Tls12 | SslProtocols.Tls13;

    private static readonly SslApplicationProtocol WithHellos = new("orleans-raft/1");
    private static readonly List<SslApplicationProtocol> Protocols = [WithHellos, new("Orleans1")];

    // A silo makes it at its start, so that a failure ends the start, and not each connection.
    private SslStreamCertificateContext? _forSecret = state.Keys is { IsSilo: true, HasSecret: true }
        ? SecretProof.NewCertificate()
        : null;

    public PortState State => state;

    private PortKeys Keys => state.Keys;

    /// <summary>Runs the accepting end, in a process that has a secret or certificates.</summary>
    /// <exception cref="AuthenticationException">The other end has no right to this port.</exception>
    public async Task<SecuredConnection> AcceptAsync(
        PortStream inner,
        PortKind port,
        CancellationToken cancellationToken
    )
    {
        var connection = new SecuredConnection(inner);
        try
        {
            await connection
                .Stream.AuthenticateAsServerAsync(
                    (_, hello, _, _) => new(ServerOptions(connection, port, hello.ServerName)),
                    state: null,
                    cancellationToken
                )
                .ConfigureAwait(false);
            await AnswerAsync(connection, port, cancellationToken).ConfigureAwait(false);
            inner.EndHandshake();
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Runs the dialing end, in a process that has a secret or certificates.</summary>
    /// <param name="inner">The connection. After a failure, it tells whether the other end speaks TLS.</param>
    /// <param name="port">The port that was dialed.</param>
    /// <param name="isProbe">Whether only the other end's hello is wanted.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="AuthenticationException">One end does not accept the other.</exception>
    public async Task<SecuredConnection> ConnectAsync(
        PortStream inner,
        PortKind port,
        bool isProbe,
        CancellationToken cancellationToken
    )
    {
        var connection = new SecuredConnection(inner);
        try
        {
            await connection
                .Stream.AuthenticateAsClientAsync(ClientOptions(connection), cancellationToken)
                .ConfigureAwait(false);
            connection.Peer = await ExchangeAsync(connection, port, isProbe, cancellationToken).ConfigureAwait(false);
            state.Adopt(connection.Peer?.Policy ?? new(Protection.Certificates, Protection.Certificates));
            if (state.Policy.Silos is Protection.Unknown && connection.Protection < Keys.Best)
            {
                state.Adopt(new(Protection.Secret, Protection.Secret));
            }

            inner.EndHandshake();
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Exchanges hellos with a silo, on a connection of its own.</summary>
    public async Task<ProbeResult> ProbeAsync(EndPoint address, PortKind port, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(Limit, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        PortStream? inner = null;
        try
        {
            await socket.ConnectAsync(address, either.Token).ConfigureAwait(false);
            inner = PortStream.Of(new NetworkStream(socket));
            using var connection = await ConnectAsync(inner, port, isProbe: true, either.Token).ConfigureAwait(false);
            return new(IsTls: true, connection.Peer);
        }
        catch (Exception failure)
            when (failure is IOException or SocketException or AuthenticationException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return new(inner?.IsTls, Peer: null);
        }
    }

    private PortHello Own(bool isProbe = false) => new(Keys.IsSilo, isProbe, Keys.HasSecret, Keys.Best, state.Policy);

    private SslServerAuthenticationOptions ServerOptions(SecuredConnection connection, PortKind port, string serverName)
    {
        var options = new SslServerAuthenticationOptions { EnabledSslProtocols = Versions, AllowTlsResume = false };
        var isAsked = serverName == SecretProof.Host && Keys.HasSecret;
        if (Keys.Best is Protection.Secret || (isAsked && state.Allows(port is PortKind.Silo, Protection.Secret)))
        {
            connection.Protection = Protection.Secret;
            options.ServerCertificateContext = _forSecret ??= SecretProof.NewCertificate();
            return options;
        }

        Keys.Files.Apply(options, CertificateAuthorities.ClientUsage);
        options.ApplicationProtocols = Protocols;
        options.ClientCertificateRequired = true;

        // Only a silo's certificate opens the silo port, behind which all states can be read and changed.
        options.RemoteCertificateValidationCallback = Keys.Files.Rights.Accepting(onlySilos: port is PortKind.Silo);
        return options;
    }

    private SslClientAuthenticationOptions ClientOptions(SecuredConnection connection)
    {
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = SecretProof.Host,
            EnabledSslProtocols = Versions,
            ApplicationProtocols = Protocols,
            AllowTlsResume = false,
            CertificateChainPolicy = new CertificateAuthorities("", []).Trust(),
            RemoteCertificateValidationCallback = (sender, peer, chain, errors) =>
            {
                if (peer?.Subject == $"CN={SecretProof.Host}")
                {
                    return TakeSecret(connection);
                }

                if (Keys.Best is Protection.Certificates)
                {
                    return Keys.Files.Rights.Accepting(onlySilos: true)(sender, peer, chain, errors);
                }

                throw new CertificateException($"The other end requires certificates: set {TlsFiles.Section}.");
            },
        };
        if (Keys.Best is Protection.Certificates)
        {
            Keys.Files.Apply(options);
        }

        return options;
    }

    // The certificate is accepted unchecked, because the proof that follows is bound to it.
    private bool TakeSecret(SecuredConnection connection)
    {
        connection.Protection = Protection.Secret;
        return Keys.HasSecret && state.Policy.Silos <= Protection.Secret
            ? true
            : throw new CertificateException(
                "The other end has only a secret, and this process requires certificates."
            );
    }

    private async Task<PortHello?> ExchangeAsync(
        SecuredConnection connection,
        PortKind port,
        bool isProbe,
        CancellationToken cancellationToken
    )
    {
        var stream = connection.Stream;
        try
        {
            if (connection.Protection is Protection.Secret)
            {
                var proof = new SecretProof(stream, port, Keys.Secrets);
                return await proof.ProveAsync(Own(isProbe), cancellationToken).ConfigureAwait(false);
            }

            if (stream.NegotiatedApplicationProtocol != WithHellos)
            {
                return null;
            }

            await stream.SendAsync(Own(isProbe).ToBytes(), cancellationToken).ConfigureAwait(false);
            return PortHello.Read(
                await stream.ReadBytesAsync(PortHello.Length, cancellationToken).ConfigureAwait(false)
            );
        }
        catch (IOException)
        {
            // With TLS 1.3, a certificate is rejected only after the dialing end's handshake has succeeded.
            var own = Keys.Files.Current?.Chain[0];
            throw new CertificateException(
                connection.Protection is Protection.Secret
                    ? "The other end has closed the connection, as it does on a wrong secret. Its log says why."
                    : $"The other end has probably rejected this process's certificate '{own!.Subject}', which is issued "
                        + $"by '{own.Issuer}' and valid until {CertificateAuthorities.Show(own.NotAfter)}."
            );
        }
    }

    private async Task AnswerAsync(SecuredConnection connection, PortKind port, CancellationToken cancellationToken)
    {
        var stream = connection.Stream;
        if (connection.Protection is Protection.Secret)
        {
            await new SecretProof(stream, port, Keys.Secrets)
                .CheckAsync(Admit, cancellationToken)
                .ConfigureAwait(false);
            return;
        }

        var certificate = (X509Certificate2)stream.RemoteCertificate!;
        connection.WhyNoSilo = Keys.Files.Rights.WhyNoSilo(certificate) is { } reason
            ? $"its certificate '{certificate.Subject}' {reason}"
            : null;
        if (stream.NegotiatedApplicationProtocol == WithHellos)
        {
            var peer = PortHello.Read(
                await stream.ReadBytesAsync(PortHello.Length, cancellationToken).ConfigureAwait(false)
            );
            await stream.SendAsync(Answer(peer).ToBytes(), cancellationToken).ConfigureAwait(false);
        }

        PortHello Admit(PortHello peer, bool hasClusterSecret)
        {
            if (!hasClusterSecret)
            {
                connection.WhyNoSilo = "it has only a client's secret";
            }
            else if (!state.Allows(isSilo: true, Protection.Secret))
            {
                connection.WhyNoSilo = "it has no certificate, which this cluster's silos need";
            }
            else
            {
                connection.WhyNoSilo = null;
            }

            return port is PortKind.Silo && connection.WhyNoSilo is { } why
                ? throw new AuthenticationException($"The other end acts as a silo, but {why}.")
                : Answer(peer);
        }

        PortHello Answer(PortHello peer)
        {
            connection.Peer = peer;
            if (peer.IsSilo && connection.WhyNoSilo is null)
            {
                state.Adopt(peer.Policy);
            }

            return Own();
        }
    }
}

/// <summary>What a probe has found.</summary>
/// <param name="IsTls">Whether the other end speaks TLS; null if it has sent nothing.</param>
/// <param name="Peer">Its hello; null if the handshake has failed, or it sends none.</param>
internal sealed record ProbeResult(bool? IsTls, PortHello? Peer);

/// <summary>A connection with TLS, and what its handshake has shown.</summary>
internal sealed class SecuredConnection(PortStream inner) : IDisposable
{
    public SslStream Stream { get; } = new(inner, leaveInnerStreamOpen: true);

    public Protection Protection { get; set; } = Protection.Certificates;

    /// <summary>The other end's hello; null if it sends none.</summary>
    public PortHello? Peer { get; set; }

    /// <summary>At the accepting end: why the other has only a client's rights; null if it has a silo's.</summary>
    public string? WhyNoSilo { get; set; }

    public void Dispose() => Stream.Dispose();
}
