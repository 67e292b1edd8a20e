using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Orleans.Configuration;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class TlsOptionsTests : IDisposable
{
    private readonly X509Certificate2 _certificate = TestCertificates.New();

    public void Dispose() => _certificate.Dispose();

    [Theory]
    [InlineData("no certificate")]
    [InlineData("no private key")]
    [InlineData("disposed")]
    [InlineData("certificate and callback")]
    public void A_voter_that_could_accept_no_connection_does_not_start(string how)
    {
        using var withoutKey = X509CertificateLoader.LoadCertificate(_certificate.RawData);
        var disposed = TestCertificates.New();
        disposed.Dispose();
        SslServerAuthenticationOptions tls = how switch
        {
            "no certificate" => new(),
            "no private key" => new() { ServerCertificate = withoutKey },
            "disposed" => new() { ServerCertificate = disposed },
            _ => new()
            {
                ServerCertificate = _certificate,
                ServerCertificateSelectionCallback = (_, _) => _certificate,
            },
        };
        var refused = Assert.Throws<OrleansConfigurationException>(() => Validate("s1", tls, new()));
        Assert.StartsWith("RaftClusteringOptions.ServerTls: found", refused.Message, StringComparison.Ordinal);
        Assert.Contains("with its private key", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_voter_has_its_certificate_in_any_of_three_ways_and_another_silo_needs_none()
    {
        var context = SslStreamCertificateContext.Create(_certificate, null, offline: true);
        Validate("s1", new() { ServerCertificate = _certificate }, new());
        Validate("s1", new() { ServerCertificateContext = context }, new());
        Validate(
            "s1",
            new() { ServerCertificateSelectionCallback = (_, _) => throw new NotSupportedException() },
            new()
        );
        Validate("s2", new(), new());
    }

    [Fact]
    public void A_client_with_ServerTls_alone_does_not_go_on_without_TLS()
    {
        var refused = Assert.Throws<OrleansConfigurationException>(() =>
            Validate(null, new() { ServerCertificate = _certificate }, null)
        );
        Assert.StartsWith("RaftClusteringOptions.ClientTls: found not set", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("s2")]
    [InlineData(null)]
    public void Who_does_not_vote_needs_ClientTls_alone(string? silo) => Validate(silo, null, new());

    private static void Validate(
        string? silo,
        SslServerAuthenticationOptions? server,
        SslClientAuthenticationOptions? client
    )
    {
        var options = new RaftClusteringOptions
        {
            Voters = { ["s1"] = "127.0.0.1:11311" },
            ServerTls = server,
            ClientTls = client,
        };
        new RaftClusteringOptionsValidator(options, silo, isSilo: silo is not null).ValidateConfiguration();
    }
}
