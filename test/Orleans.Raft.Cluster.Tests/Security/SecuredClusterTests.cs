using System.Net;
using System.Reflection;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Connections.Security;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Runtime;
using Orleans.Runtime.Messaging;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>A cluster whose certificates come from code: through the options, or through Orleans' own TLS.</summary>
[Trait("Pace", "Light")]
public sealed class SecuredClusterTests : IAsyncLifetime
{
    private const string Secret = Ends.First;

    private readonly TemporaryDirectory _data = new();
    private readonly X509Certificate2 _authority = NewAuthority("ours");
    private readonly int[] _ports = SiloSet.FreePorts(9);
    private readonly List<IHost> _hosts = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(host => host.StopAsync()));
        foreach (var host in _hosts)
        {
            await ((IAsyncDisposable)host).DisposeAsync();
        }

        _authority.Dispose();
        _data.Dispose();
    }

    [Fact]
    public async Task A_client_with_a_certificate_of_the_authority_is_served_and_others_do_not_get_through_the_gateway()
    {
        await Task.WhenAll(Enumerable.Range(0, 3).Select(silo => StartAsync(Silo(silo))));
        var security = new ClusterSecurity(Issue(_authority, "client"), _authority, Secret);
        var client = Client(builder => security.Secure(builder.UseRaftClustering(SetVoters)));
        await StartAsync(client);
        var grains = client.Services.GetRequiredService<IGrainFactory>();

        var written = await Until.AsyncTrue(() => grains.GetGrain<IPlacedGrain>(1).Where(), _ => true);
        Assert.Contains(written, SiloSet.Names(3));
        var refusal = await Assert.ThrowsAsync<RaftException>(grains.GetGrain<IRaftManagementGrain>(0).GetSilosAsync);
        Assert.Contains("AllowClientManagement is false", refusal.Message, StringComparison.Ordinal);

        // These clients are given the gateway's address, so that the clustering port is not what stops them.
        using var foreign = NewAuthority("another");
        Assert.True(await ConnectsAsync(builder => UseTls(builder, Issue(_authority, "client"))));
        Assert.False(await ConnectsAsync(builder => UseTls(builder, Issue(foreign, "client"))));
        Assert.False(await ConnectsAsync(builder => UseTls(builder, null)));
        Assert.False(await ConnectsAsync(_ => { }));
    }

    private static void UseTls(IClientBuilder client, X509Certificate2? certificate) =>
        client.UseTls(tls =>
        {
            tls.LocalCertificate = certificate;
            tls.ClientCertificateMode = certificate is null
                ? RemoteCertificateMode.NoCertificate
                : RemoteCertificateMode.RequireCertificate;
            tls.OnAuthenticateAsClient = (_, options) => options.TargetHost = "silos.example.internal";
            tls.AllowAnyRemoteCertificate();
        });

    private async Task<bool> ConnectsAsync(Action<IClientBuilder> configure)
    {
        using var client = Client(builder =>
        {
            builder.UseStaticClustering(new IPEndPoint(IPAddress.Loopback, _ports[4]));
            builder.UseConnectionRetryFilter((_, _) => Task.FromResult(false));
            configure(builder);
        });
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        try
        {
            await client.StartAsync(limit.Token);
        }
        catch (Exception exception) when (exception is OrleansException or ConnectionFailedException)
        {
            return false;
        }

        await client.StopAsync();
        return true;
    }

    private async Task StartAsync(IHost host)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(90));
        await host.StartAsync(limit.Token);
        lock (_hosts)
        {
            _hosts.Add(host);
        }
    }

    private IHost Silo(int index)
    {
        var name = $"s{index + 1}";
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleans(silo =>
        {
            silo.Configure<SiloOptions>(options => options.SiloName = name)
                .ConfigureEndpoints(IPAddress.Loopback, _ports[3 * index], _ports[(3 * index) + 1])
                .AddRaft(raft => raft.DataDirectory = Path.Combine(_data.Path, name))
                .UseRaftClustering(SetVoters)
                .AddRaftGrainStorageAsDefault(storage => storage.Groups = 2);
            var certificate = Issue(_authority, "silos.example.internal");
            if (index == 0)
            {
                new ClusterSecurity(certificate, _authority, Secret).Secure(silo);
                return;
            }

            silo.UseRaftTls(tls =>
            {
                tls.Secret = Secret;
                tls.Certificates.Add(certificate);
                tls.Authorities.Add(_authority);
            });
        });
        return builder.Build();
    }

    private static IHost Client(Action<IClientBuilder> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        return builder.UseOrleansClient(configure).Build();
    }

    private void SetVoters(RaftClusteringOptions clustering) =>
        clustering.Voters = Enumerable
            .Range(0, 3)
            .ToDictionary(i => $"s{i + 1}", i => $"127.0.0.1:{_ports[(3 * i) + 2]}");

    private static X509Certificate2 NewAuthority(string name)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-2), DateTimeOffset.UtcNow.AddDays(2));
    }

    private static X509Certificate2 Issue(X509Certificate2 authority, string name)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(name);
        request.CertificateExtensions.Add(names.Build());
        var now = DateTimeOffset.UtcNow;
        using var issued = request.Create(authority, now.AddDays(-1), now.AddDays(1), Guid.NewGuid().ToByteArray());
        using var withKey = issued.CopyWithPrivateKey(key);
        return X509CertificateLoader.LoadPkcs12(withKey.Export(X509ContentType.Pkcs12), password: null);
    }
}
