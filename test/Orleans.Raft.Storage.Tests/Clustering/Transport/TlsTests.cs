using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Orleans.Raft.Storage.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class TlsTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly VoterCluster _cluster = new(3);
    private readonly X509Certificate2 _certificate = TestCertificates.New();
    private readonly X509Certificate2 _stranger = TestCertificates.New();

    public async Task InitializeAsync()
    {
        _cluster.ServerTls = new SslServerAuthenticationOptions
        {
            ServerCertificate = _certificate,
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = IsOurs,
        };
        _cluster.ClientTls = ClientTls(_certificate);
        await _cluster.StartAllAsync();
        await _cluster["s1"].Client.ReadAsync(true, CancellationToken.None);
    }

    public async Task DisposeAsync()
    {
        await _cluster.DisposeAsync();
        output.WriteLine(_cluster.Log.ToString());
        _certificate.Dispose();
        _stranger.Dispose();
    }

    [Fact]
    public async Task Voters_and_clients_work_over_tls_with_certificates_on_both_sides()
    {
        var client = await _cluster.ClientAsync();
        var table = await client.Client.ReadAsync(true, CancellationToken.None);
        Assert.Equal(3, table.Voters.Count);
    }

    [Fact]
    public async Task A_snapshot_of_the_table_that_is_longer_than_a_record_of_tls_arrives()
    {
        await _cluster.StopAsync("s3");
        var client = _cluster["s1"].Client;
        for (var i = 1; i <= 60; i++)
        {
            var table = await client.ReadAsync(true, CancellationToken.None);
            var insert = new TableCommand
            {
                Kind = TableCommandKind.Insert,
                Row = new SiloRow { Silo = $"127.0.0.1:{i}@1", SiloName = new string('n', 1000) },
                Version = table.Version + 1,
                VersionETag = table.VersionETag,
            };
            Assert.Equal(TableResult.Done, await client.ChangeAsync(insert, CancellationToken.None));
        }

        await _cluster.StartAsync("s3");
        await _cluster.HaveRowsAsync(60, "s3");
    }

    [Theory]
    [InlineData("without TLS")]
    [InlineData("without a certificate")]
    [InlineData("with a stranger's certificate")]
    public async Task Who_comes_otherwise_is_not_let_in(string how)
    {
        _cluster.ClientTls = how switch
        {
            "without TLS" => null,
            "without a certificate" => ClientTls(null),
            _ => ClientTls(_stranger),
        };
        var client = await _cluster.ClientAsync();
        using var shortly = new CancellationTokenSource(TimeSpan.FromSeconds(1));
        await Assert.ThrowsAsync<TableUnavailableException>(() => client.Client.ReadAsync(false, shortly.Token));
        await _cluster["s2"].Client.ReadAsync(true, CancellationToken.None);
    }

    [Fact]
    public async Task A_voter_with_a_certificate_that_is_not_trusted_is_not_talked_to()
    {
        _cluster.ClientTls = new SslClientAuthenticationOptions { ClientCertificates = [_certificate] };
        var client = await _cluster.ClientAsync();
        using var shortly = new CancellationTokenSource(TimeSpan.FromSeconds(1));
        await Assert.ThrowsAsync<TableUnavailableException>(() => client.Client.ReadAsync(false, shortly.Token));
        await Until.TrueAsync(
            () =>
                _cluster.Log.Warnings.Any(static line =>
                    line.Contains("certificate", StringComparison.OrdinalIgnoreCase)
                ),
            "the line says why"
        );
    }

    private SslClientAuthenticationOptions ClientTls(X509Certificate2? certificate) =>
        new()
        {
            ClientCertificates = certificate is null ? [] : [certificate],
            RemoteCertificateValidationCallback = IsOurs,
        };

    private bool IsOurs(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors) =>
        certificate?.GetCertHashString() == _certificate.GetCertHashString();
}
