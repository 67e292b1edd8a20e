using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Orleans.Configuration;
using Orleans.Connections.Security;
using Orleans.Hosting;

namespace Orleans.Raft.Cluster.Tests.Security;

public sealed class ClusterSecurity(X509Certificate2 certificate, X509Certificate2 authority, string secret)
{
    // The DNS name in the certificates of all silos.
    private const string SiloName = "silos.example.internal";

    public void Secure(ISiloBuilder silo)
    {
        silo.UseTls(ConfigureOrleans);
        silo.Configure<RaftClusteringOptions>(ConfigureClustering);
        silo.Configure<RaftOptions>(raft => raft.AllowClientManagement = false);
    }

    public void Secure(IClientBuilder client)
    {
        client.UseTls(ConfigureOrleans);
        client.Configure<RaftClusteringOptions>(ConfigureClustering);
    }

    // The silo port and the gateway port.
    private void ConfigureOrleans(TlsOptions tls)
    {
        tls.LocalCertificate = certificate;
        tls.RemoteCertificateMode = RemoteCertificateMode.RequireCertificate;
        tls.ClientCertificateMode = RemoteCertificateMode.RequireCertificate;
        tls.OnAuthenticateAsServer = (_, server) =>
            ((SslServerAuthenticationOptions)server.SslServerAuthenticationOptions).CertificateChainPolicy = Trust();
        tls.OnAuthenticateAsClient = (_, client) =>
        {
            client.TargetHost = SiloName;
            ((SslClientAuthenticationOptions)client.SslClientAuthenticationOptions).CertificateChainPolicy = Trust();
        };
    }

    // The clustering port. Only voters and spares use ServerTls.
    private void ConfigureClustering(RaftClusteringOptions clustering)
    {
        clustering.Secret = secret;
        clustering.ServerTls = new()
        {
            ServerCertificate = certificate,
            ClientCertificateRequired = true,
            CertificateChainPolicy = Trust(),
        };
        clustering.ClientTls = new()
        {
            TargetHost = SiloName,
            ClientCertificates = [certificate],
            CertificateChainPolicy = Trust(),
        };
    }

    // Accepts the certificates of your own authority, and no others.
    private X509ChainPolicy Trust() =>
        new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { authority },
            RevocationMode = X509RevocationMode.NoCheck,
        };
}
