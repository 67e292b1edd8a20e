using System.Net.Security;

namespace Orleans.Raft;

/// <summary>The clustering port's options as <see cref="TlsFiles"/> makes them. Silos and clients share that port.</summary>
internal sealed class ClusteringPortTls : SslServerAuthenticationOptions
{
    public ClusteringPortTls(PeerCertificateRoles rights)
    {
        Rights = rights;
        ClientCertificateRequired = true;
        RemoteCertificateValidationCallback = (_, peer, chain, errors) =>
            CertificateAuthorities.Accept(peer, chain, errors, rights.WhyNoClient);
    }

    /// <summary>Tells them apart after the handshake.</summary>
    public PeerCertificateRoles Rights { get; }
}
