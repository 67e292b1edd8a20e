using System.Diagnostics;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ClusteringSilo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Runtime;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>Silos that need nothing but themselves: in this process, and as processes that are killed.</summary>
public sealed class RaftClusteringTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly SiloRig _rig = new();
    private SiloArguments[] _silos = [];

    public Task InitializeAsync()
    {
        _silos = [.. Enumerable.Range(1, 4).Select(number => _rig.ArgumentsOf($"s{number}"))];
        return Task.CompletedTask;
    }

    public async Task DisposeAsync() => await _rig.DisposeAsync();

    [Fact]
    [Trait("Pace", "Light")]
    [Trait("Suite", "Quick")]
    public async Task Three_silos_in_one_process_start_at_once_serve_grains_and_a_client_and_the_last_one_stops_soon()
    {
        var hosts = _silos.Take(3).Select(Build).ToList();
        await StartAsync([.. hosts]);
        foreach (var host in hosts)
        {
            Assert.Contains(
                await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IPlaceGrain>("k").Where(),
                _silos.Select(silo => silo.Name)
            );
        }

        // A silo that is no voter joins through them; a client that knows only the first voter learns of the others.
        var fourth = Build(_silos[3]);
        await StartAsync(fourth);
        using var client = SiloHost.BuildClient(
            new Dictionary<string, string> { ["s1"] = _silos[0].Voters["s1"] },
            static _ => { }
        );
        await StartAsync(client);
        var grains = client.Services.GetRequiredService<IGrainFactory>();
        await grains.GetGrain<IPlaceGrain>("k").Where();
        await StopAsync(hosts[0]);
        await StopAsync(fourth);
        for (var key = 0; key < 20; key++)
        {
            await Until.AsyncTrue(
                () => grains.GetGrain<IPlaceGrain>($"k{key}").Where(),
                place => place is "s2" or "s3"
            );
        }

        await StopAsync(hosts[1]);
        var watch = Stopwatch.StartNew();
        await StopAsync(hosts[2]);
        output.WriteLine($"the last silo stopped in {watch.Elapsed}");
        Assert.True(watch.Elapsed < TimeSpan.FromSeconds(30), $"the last silo stopped in {watch.Elapsed}");
        await client.StopAsync();
    }

    [Fact]
    [Trait("Pace", "Light")]
    public async Task A_voter_a_silo_that_is_none_and_a_client_work_over_tls_and_a_stranger_without_a_certificate_does_not()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=clustering", key, HashAlgorithmName.SHA256).CreateSelfSigned(
            DateTimeOffset.UtcNow.AddDays(-1),
            DateTimeOffset.UtcNow.AddDays(1)
        );
        var voters = new Dictionary<string, string> { ["s1"] = _silos[0].Voters["s1"] };
        var hosts = _silos
            .Take(2)
            .Select(silo => SiloHost.Build(silo with { Voters = voters }, static _ => { }, UseTls))
            .ToList();
        foreach (var host in hosts)
        {
            await StartAsync(host);
        }

        using var client = SiloHost.BuildClient(voters, static _ => { }, UseTls);
        await StartAsync(client);
        Assert.Contains(
            await client.Services.GetRequiredService<IGrainFactory>().GetGrain<IPlaceGrain>("k").Where(),
            new[] { "s1", "s2" }
        );

        using var stranger = SiloHost.BuildClient(voters, static _ => { }, null);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(3));
        await Assert.ThrowsAnyAsync<Exception>(() => stranger.StartAsync(limit.Token));
        await client.StopAsync();
        await StopAsync(hosts[1]);
        await StopAsync(hosts[0]);

        void UseTls(RaftClusteringOptions clustering)
        {
            clustering.ServerTls = new SslServerAuthenticationOptions
            {
                ServerCertificate = certificate,
                ClientCertificateRequired = true,
                RemoteCertificateValidationCallback = IsOurs,
            };
            clustering.ClientTls = new SslClientAuthenticationOptions
            {
                ClientCertificates = [certificate],
                RemoteCertificateValidationCallback = IsOurs,
            };
        }

        bool IsOurs(object sender, X509Certificate? shown, X509Chain? chain, SslPolicyErrors errors) =>
            shown?.GetCertHashString() == certificate.GetCertHashString();
    }

    [Fact]
    public async Task What_a_silo_records_of_its_end_while_no_voter_answers_is_not_taken_for_the_table_by_the_others()
    {
        var voters = new Dictionary<string, string> { ["s1"] = _silos[0].Voters["s1"] };
        var silos = _silos.Select(silo => silo with { Voters = voters }).ToArray();
        var voter = Launch(silos[0]);
        await voter.WaitUntilActiveAsync();
        var hosts = silos[1..3].Select(Build).ToArray();
        await StartAsync(hosts);
        var (leaver, survivor) = (MembershipOf(hosts[0]), MembershipOf(hosts[1]));
        await leaver.Refresh();
        await survivor.Refresh();
        var version = survivor.CurrentSnapshot.Version;
        Assert.Equal(version, leaver.CurrentSnapshot.Version);
        await voter.KillAsync();
        await StopAsync(hosts[0]);
        Assert.Equal(version, survivor.CurrentSnapshot.Version);

        var again = Launch(silos[0]);
        await again.WaitUntilActiveAsync();
        await Until.AsyncTrue(
            () => Task.FromResult(survivor.CurrentSnapshot.Members.Values.Single(static member => member.Name == "s2")),
            static member => member.Status is SiloStatus.Dead
        );
        await StopAsync(hosts[1]);
        await again.StopAsync();

        static IClusterMembershipService MembershipOf(IHost host) =>
            host.Services.GetRequiredService<IClusterMembershipService>();
    }

    [Fact]
    public async Task A_silo_process_that_is_killed_is_noticed_and_comes_back_and_any_of_them_may_be_the_one()
    {
        var processes = _silos.Take(3).Select(Launch).ToArray();
        await Task.WhenAll(processes.Select(process => process.WaitUntilActiveAsync()));
        for (var victim = 0; victim < 3; victim++)
        {
            var (survivor, other) = (processes[(victim + 1) % 3], processes[(victim + 2) % 3]);
            await Task.WhenAll(
                survivor.WaitForAsync(line => IsActive(line, 3)),
                other.WaitForAsync(line => IsActive(line, 3))
            );
            await processes[victim].KillAsync();
            var watch = Stopwatch.StartNew();
            await Task.WhenAll(
                survivor.WaitForAsync(line => IsActive(line, 2)),
                other.WaitForAsync(line => IsActive(line, 2))
            );
            output.WriteLine($"{processes[victim].Name} was noticed to be dead after {watch.Elapsed}");
            for (var key = 0; key < 10; key++)
            {
                var place = await Until.AsyncTrue(
                    () => survivor.CallAsync($"k{key}"),
                    answer => !answer.StartsWith("failed", StringComparison.Ordinal)
                );
                Assert.Contains(place, new[] { survivor.Name, other.Name });
            }

            output.WriteLine($"its grains were served elsewhere after {watch.Elapsed}");
            processes[victim] = Launch(_silos[victim]);
            watch.Restart();
            await processes[victim].WaitUntilActiveAsync();
            output.WriteLine($"it was back after {watch.Elapsed}");
        }

        // One after the other, until nobody is left.
        foreach (var process in processes)
        {
            output.WriteLine($"{process.Name} stopped in {await process.StopAsync()}");
        }
    }

    private static bool IsActive(string line, int count) =>
        line.StartsWith("members ", StringComparison.Ordinal)
        && line.Split(' ').Count(static member => member.EndsWith(":Active", StringComparison.Ordinal)) == count;

    private Child Launch(SiloArguments silo) => _rig[silo.Name].LaunchClustering($"{silo}");

    private static IHost Build(SiloArguments silo) => SiloHost.Build(silo, static _ => { });

    private static async Task StartAsync(params IHost[] hosts)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(90));
        await Task.WhenAll(hosts.Select(host => host.StartAsync(limit.Token)));
    }

    private static async Task StopAsync(IHost host)
    {
        await host.StopAsync();
        await ((IAsyncDisposable)host).DisposeAsync();
    }
}
