using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Orleans.Raft;

/// <summary>
/// Authenticates both ends of a TLS connection by the cluster's secret (docs/safety/history.md#secret).
/// <para>
/// The accepting end has a certificate with a random key, which it makes at its start and which proves nothing. So TLS
/// only encrypts, and nothing in a recording depends on the secret. Inside TLS, the accepting end sends a nonce. The dialing
/// end answers with its hello, a nonce and a signature. Only if that is right does the accepting end send its own
/// hello and signature, so a stranger that connects gets nothing to test guesses with either.
/// </para>
/// <para>
/// Each signature covers all that was said before it, the port, and the hash of the certificate: the channel binding
/// <c>tls-server-end-point</c> of RFC 5929. A process in the middle must show a certificate of its own, so the real
/// silo rejects the signature that it passes on.
/// </para>
/// </summary>
/// <param name="stream">The connection, after its TLS handshake.</param>
/// <param name="port">The port that was dialed.</param>
/// <param name="secrets">The secret to prove, and then others to accept.</param>
internal sealed class SecretProof(SslStream stream, PortKind port, ClusterSecret[] secrets)
{
    /// <summary>The server name by which a dialing end asks for this kind of connection, and the certificate's name.</summary>
    public const string Host = "secret.orleans-raft.invalid";

    private const int NonceBytes = 32;

    /// <summary>Makes the certificate of an accepting end. Its dates are never checked.</summary>
    /// <exception cref="OrleansConfigurationException">The system can't make or keep its key.</exception>
    public static SslStreamCertificateContext NewCertificate()
    {
        try
        {
            using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            var request = new CertificateRequest($"CN={Host}", key, HashAlgorithmName.SHA256);
            var own = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(200));
            return SslStreamCertificateContext.Create(CertificateFile.ForTls(own), null, offline: true);
        }
        catch (CryptographicException failure)
        {
            throw new OrleansConfigurationException(
                $"The key with which this silo encrypts its connections could not be made: {failure.Message} On "
                    + "Windows, give its account a user profile, or access to the machine's keys.",
                failure
            );
        }
    }

    /// <summary>Runs the dialing end, and returns the silo's hello.</summary>
    /// <exception cref="AuthenticationException">The other end is no silo with this secret.</exception>
    public async Task<PortHello> ProveAsync(PortHello own, CancellationToken cancellationToken)
    {
        var nonce = await stream.ReadBytesAsync(NonceBytes, cancellationToken).ConfigureAwait(false);
        byte[] hello = [.. own.ToBytes(), .. RandomNumberGenerator.GetBytes(NonceBytes)];
        var said = Transcript(stream.RemoteCertificate!, nonce, hello);
        await stream
            .SendAsync([.. hello, .. secrets[0].Sign([.. "dials"u8, .. said])], cancellationToken)
            .ConfigureAwait(false);
        var answer = await stream.ReadBytesAsync(PortHello.Length, cancellationToken).ConfigureAwait(false);
        var signature = await stream
            .ReadBytesAsync(ClusterSecret.SignatureBytes, cancellationToken)
            .ConfigureAwait(false);
        return secrets[0].IsSignedBySilo([.. "accepts"u8, .. said, .. answer], signature)
            ? PortHello.Read(answer)
            : throw new AuthenticationException("The other end does not prove that it knows the cluster's secret.");
    }

    /// <summary>Runs the accepting end.</summary>
    /// <param name="answer">Gets the other end's hello, and whether it knows the cluster's secret and not only a
    /// client's. Returns this end's hello, or throws to refuse.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="AuthenticationException">The other end has none of the secrets.</exception>
    public async Task CheckAsync(Func<PortHello, bool, PortHello> answer, CancellationToken cancellationToken)
    {
        var nonce = RandomNumberGenerator.GetBytes(NonceBytes);
        await stream.SendAsync(nonce, cancellationToken).ConfigureAwait(false);
        var hello = await stream.ReadBytesAsync(PortHello.Length + NonceBytes, cancellationToken).ConfigureAwait(false);
        var signature = await stream
            .ReadBytesAsync(ClusterSecret.SignatureBytes, cancellationToken)
            .ConfigureAwait(false);
        var said = Transcript(stream.LocalCertificate!, nonce, hello);
        byte[] signed = [.. "dials"u8, .. said];
        var ofSilo = Array.Find(secrets, one => one.IsSignedBySilo(signed, signature));
        var known = ofSilo
            ?? Array.Find(secrets, one => one.IsSignedByClient(signed, signature))
            ?? throw new AuthenticationException("The other end does not prove that it knows the secret.");
        var own = answer(PortHello.Read(hello), ofSilo is not null).ToBytes();
        await stream
            .SendAsync([.. own, .. known.Sign([.. "accepts"u8, .. said, .. own])], cancellationToken)
            .ConfigureAwait(false);
    }

    private byte[] Transcript(X509Certificate server, byte[] nonce, byte[] hello) =>
        [(byte)port, .. server.GetCertHash(HashAlgorithmName.SHA256), .. nonce, .. hello];
}

/// <summary>The two steps of which handshakes are made.</summary>
internal static class HandshakeSteps
{
    /// <exception cref="EndOfStreamException">The other end has closed the connection.</exception>
    public static async Task<byte[]> ReadBytesAsync(
        this SslStream stream,
        int count,
        CancellationToken cancellationToken
    )
    {
        var bytes = new byte[count];
        await stream.ReadExactlyAsync(bytes, cancellationToken).ConfigureAwait(false);
        return bytes;
    }

    public static async Task SendAsync(this SslStream stream, byte[] bytes, CancellationToken cancellationToken)
    {
        await stream.WriteAsync(bytes, cancellationToken).ConfigureAwait(false);
        await stream.FlushAsync(cancellationToken).ConfigureAwait(false);
    }
}
