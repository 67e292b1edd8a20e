using System.Net;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary><c>UseRaft</c> in silos and clients (docs/safety/history.md#five-settings).</summary>
[Trait("Pace", "Light")]
public sealed class OneCallTests : IAsyncLifetime
{
    private const string Secret = "5c1e8a94d7b2036fe4a19c7d50b83f62a9e47d1c08b5f3a6";

    private readonly TemporaryDirectory _root = new();
    private readonly int[] _ports = [.. Enumerable.Range(0, 3).Select(static _ => LoopbackPorts.TakeAt([0, 100, 200]))];
    private readonly List<IHost> _hosts = [];

    private string Voters =>
        $"s1=127.0.0.1:{_ports[0] + 200},s2=localhost:{_ports[1] + 200},s3=127.0.0.1:{_ports[2] + 200}";

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await StopAllAsync();
        _root.Dispose();
    }

    [Fact]
    public async Task Five_settings_make_a_cluster_on_one_machine_that_serves_a_client_and_keeps_its_data()
    {
        for (var run = 1; run <= 2; run++)
        {
            await Task.WhenAll(
                StartAsync(Silo(Five("s1"))),
                StartAsync(Silo(Five("s2"), static silo => silo.UseRaft().UseRaft().AddRaftGrainStorageAsDefault())),
                StartAsync(Silo([], silo => silo.UseRaft(InCode)))
            );
            var client = Host.CreateEmptyApplicationBuilder(new());
            client.Configuration.AddInMemoryCollection(Five("s1"));
            var grains = await StartAsync(client.UseOrleansClient(static one => one.UseRaft()).Build());
            Assert.Equal(run, await grains.GetGrain<IOneCallGrain>("runs").CountAsync());
            await StopAllAsync();
        }

        Assert.Equal(["s1", "s2", "s3"], Directory.GetDirectories(_root.Path).Select(Path.GetFileName).Order());

        void InCode(RaftSetupOptions raft)
        {
            raft.Name = "s3";
            raft.Voters = Voters;
            raft.Secret = Secret;
            raft.DataDirectory = Path.Combine(_root.Path, "s3");
            raft.ServiceId = "shop";
        }
    }

    [Fact]
    public async Task A_silo_does_not_start_if_a_later_registration_has_replaced_its_provider() =>
        Assert.Contains(
            "'carts' is not used",
            await RefusalAsync(Alone(), static one =>
                one.UseRaft().AddRaftGrainStorage("carts").AddMemoryGrainStorage("carts")
            ),
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Without_voters_a_silo_is_its_own_on_the_loopback_address(bool isInMemory)
    {
        var silo = Silo(Alone(), one =>
            one.AddRaft(raft => raft.InMemory = isInMemory).UseRaft().UseRaftSingleActivation()
        );
        var grains = await StartAsync(silo);
        Assert.Equal(1, await grains.GetGrain<IOneCallGrain>("runs").CountAsync());
        var local = silo.Services.GetRequiredService<ILocalSiloDetails>();
        Assert.Equal(
            ("silo", new IPEndPoint(IPAddress.Loopback, _ports[0] + 100)),
            (local.Name, local.GatewayAddress!.Endpoint)
        );
    }

    [Fact]
    public void Without_settings_a_client_looks_where_a_silo_without_settings_listens()
    {
        using var silo = Silo([]);
        using var client = Host.CreateEmptyApplicationBuilder(new()).UseOrleansClient(one => one.UseRaft()).Build();
        Assert.All([silo, client], static host =>
            Assert.Equal(
                new Dictionary<string, string> { ["silo"] = "127.0.0.1:11311" },
                host.Services.GetRequiredService<IOptions<RaftClusteringOptions>>().Value.Voters
            )
        );
    }

    [Theory]
    [InlineData("Orleans:Name")]
    [InlineData("Orleans:Clustering:Voters")]
    [InlineData("Orleans:Clustering:Secret")]
    [InlineData("Orleans:Raft:DataDirectory")]
    [InlineData("Orleans:ServiceId")]
    [InlineData("Orleans:Clustering:Voters", "Orleans:Clustering:Secret")]
    [InlineData("Orleans:Name", "Orleans:Clustering:Secret", "Orleans:Raft:DataDirectory", "Orleans:ServiceId")]
    public async Task Each_missing_setting_is_named_with_its_variable_before_anything_is_stored(params string[] missing)
    {
        var settings = Five("s1");
        Array.ForEach(missing, key => settings.Remove(key));
        var message = await RefusalAsync(settings);
        Assert.Equal(
            missing.Select(static key => $"{key} (environment variable {key.Replace(":", "__")}"),
            message.Split('\n').Skip(1).Select(static line => line.Trim().Split(')')[0])
        );
        Assert.Empty(Directory.GetFileSystemEntries(_root.Path));
    }

    [Fact]
    public async Task One_server_on_the_loopback_address_does_not_create_the_default_directory()
    {
        var name = $"server{_ports[0]}";
        var settings = Alone();
        settings["Orleans:Name"] = name;
        settings.Remove("Orleans:Raft:DataDirectory");
        var refusal = await RefusalAsync(settings, static silo => silo.UseRaft());
        Assert.Contains($"{name} has no data directory", refusal, StringComparison.Ordinal);
        Assert.False(Directory.Exists(Path.Combine("raft-data", name)));
    }

    [Fact]
    public void The_voters_give_the_address_and_the_ports_that_the_application_leaves_open()
    {
        var settings = Five("s2");
        settings["Orleans:Clustering:Voters"] = "s1=127.0.0.1:11311,s2=127.0.0.2:12311";
        Assert.Equal("127.0.0.2 12111 12211", EndpointsOf(settings));
        settings["Orleans:Endpoints:GatewayPort"] = "30000";
        settings["Orleans:Endpoints:AdvertisedIPAddress"] = "127.0.0.3";
        Assert.Equal("127.0.0.3 12111 30000", EndpointsOf(settings));
        Assert.Equal("127.0.0.1 11111 11211", EndpointsOf(Five("worker")));

        static string EndpointsOf(Dictionary<string, string?> settings)
        {
            using var silo = Silo(settings);
            var found = silo.Services.GetRequiredService<IOptions<EndpointOptions>>().Value;
            return $"{found.AdvertisedIPAddress} {found.SiloPort} {found.GatewayPort}";
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Another_clustering_takes_the_place_of_the_voters_in_either_order(bool isFirst)
    {
        var silo = Silo(Alone(), Add);
        var grains = await StartAsync(silo);
        Assert.Equal(1, await grains.GetGrain<IOneCallGrain>("runs").CountAsync());
        Assert.Null(silo.Services.GetRequiredService<LocalRaft>().Vote);
        Assert.False(Directory.Exists(Path.Combine(_root.Path, "clustering")));
        Assert.Contains("another clustering", await RefusalAsync(Five("s1"), Add), StringComparison.Ordinal);

        void Add(ISiloBuilder one) =>
            _ = isFirst
                ? one.UseLocalhostClustering(_ports[0], 0).UseRaft()
                : one.UseRaft().UseLocalhostClustering(_ports[0], 0);
    }

    [Fact]
    public async Task An_earlier_default_storage_stays_and_a_later_one_is_refused()
    {
        using var silo = Silo(Alone(), static one => one.AddMemoryGrainStorageAsDefault().UseRaft());
        Assert.IsType<MemoryGrainStorage>(silo.Services.GetRequiredKeyedService<IGrainStorage>("Default"));
        Assert.Contains(
            "Move UseRaft behind",
            await RefusalAsync(Alone(), static one => one.UseRaft().AddMemoryGrainStorageAsDefault()),
            StringComparison.Ordinal
        );
    }

    private static IHost Silo(Dictionary<string, string?> settings, Action<ISiloBuilder>? configure = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Configuration.AddInMemoryCollection(settings);
        return builder.UseOrleans(configure ?? (static silo => silo.UseRaft())).Build();
    }

    private static async Task<string> RefusalAsync(
        Dictionary<string, string?> settings,
        Action<ISiloBuilder>? configure = null
    )
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        using var silo = Silo(settings, configure);
        return (await Assert.ThrowsAsync<OrleansConfigurationException>(() => silo.StartAsync(limit.Token))).Message;
    }

    private Dictionary<string, string?> Five(string name) =>
        new()
        {
            ["Orleans:Name"] = name,
            ["Orleans:Clustering:Voters"] = Voters,
            ["Orleans:Clustering:Secret"] = Secret,
            ["Orleans:Raft:DataDirectory"] = Path.Combine(_root.Path, name),
            ["Orleans:ServiceId"] = "shop",
        };

    private Dictionary<string, string?> Alone() =>
        new() { ["Orleans:Endpoints:SiloPort"] = $"{_ports[0]}", ["Orleans:Raft:DataDirectory"] = _root.Path };

    private async Task<IGrainFactory> StartAsync(IHost host)
    {
        _hosts.Add(host);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(90));
        await host.StartAsync(limit.Token);
        return host.Services.GetRequiredService<IGrainFactory>();
    }

    private async Task StopAllAsync()
    {
        await Task.WhenAll(_hosts.Select(static host => host.StopAsync()));
        _hosts.ForEach(static host => host.Dispose());
        _hosts.Clear();
    }
}

public interface IOneCallGrain : IGrainWithStringKey
{
    /// <summary>Counts the call, and checks that each earlier one has left a reminder.</summary>
    Task<int> CountAsync();
}

public sealed class OneCallGrain([PersistentState("count")] IPersistentState<int> count)
    : Grain,
        IOneCallGrain,
        IRemindable
{
    public async Task<int> CountAsync()
    {
        Assert.Equal(count.State++, (await this.GetReminders()).Count);
        await count.WriteStateAsync();
        await this.RegisterOrUpdateReminder($"r{count.State}", TimeSpan.FromDays(1), TimeSpan.FromDays(1));
        return count.State;
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
}
