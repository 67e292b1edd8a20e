using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Connections.Security;

namespace Orleans.Raft.Hosting;

/// <summary>Puts Orleans' TLS, with the present <see cref="TlsFiles"/>, on the silo and gateway ports and on a client.</summary>
internal sealed class OrleansTls(TlsFiles files)
    : IConfigureOptions<SiloConnectionOptions>,
        IConfigureOptions<ClientConnectionOptions>
{
    /// <inheritdoc/>
    public void Configure(SiloConnectionOptions options)
    {
        if (files.Current is null)
        {
            return;
        }

        // Only a silo's certificate opens the silo port, behind which all states can be read and changed.
        var ofSilos = Accepting(
            files.Rights.WhyNoSilo,
            CertificateAuthorities.ClientUsage,
            CertificateAuthorities.ServerUsage
        );
        options.ConfigureSiloInboundConnection(builder => builder.UseServerTls(ofSilos));
        options.ConfigureGatewayInboundConnection(builder =>
            builder.UseServerTls(Accepting(files.Rights.WhyNoClient, CertificateAuthorities.ClientUsage))
        );
        options.ConfigureSiloOutboundConnection(builder => builder.UseClientTls(Dialing()));
    }

    /// <inheritdoc/>
    public void Configure(ClientConnectionOptions options)
    {
        if (files.Current is not null)
        {
            options.ConfigureConnection(builder => builder.UseClientTls(Dialing()));
        }
    }

    // Orleans' own options can't send a certificate's chain, so each handshake's options of .NET are set instead.
    private TlsOptions Accepting(Func<X509Certificate2, string?> check, params string[] usages) =>
        new()
        {
            LocalServerCertificateSelector = (_, _) => files.Current!.Context.TargetCertificate,
            RemoteCertificateMode = RemoteCertificateMode.RequireCertificate,
            RemoteCertificateValidation = (peer, chain, errors) =>
                CertificateAuthorities.Accept(peer, chain, errors, check),
            OnAuthenticateAsServer = (_, server) =>
                files.Apply((SslServerAuthenticationOptions)server.SslServerAuthenticationOptions, usages),
        };

    private TlsOptions Dialing() =>
        new()
        {
            // With any other mode, Orleans demands a certificate that never changes.
            ClientCertificateMode = RemoteCertificateMode.NoCertificate,
            RemoteCertificateMode = RemoteCertificateMode.RequireCertificate,
            RemoteCertificateValidation = (peer, chain, errors) =>
                CertificateAuthorities.Accept(peer, chain, errors, files.Rights.WhyNoSilo),
            OnAuthenticateAsClient = (_, client) =>
                files.Apply((SslClientAuthenticationOptions)client.SslClientAuthenticationOptions),
        };
}
