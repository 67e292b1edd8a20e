using ClusteringSilo;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Clustering;

[Trait("Pace", "Light")]
public sealed class ClusteringConfigurationTests : IDisposable
{
    private readonly TemporaryDirectory _data = new();
    private readonly int[] _ports = SiloSet.FreePorts(5);

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task Configuration_alone_makes_a_silo_a_voter_and_lets_a_client_with_the_same_settings_find_it()
    {
        using var silo = Build(Settings(), (host, settings) =>
        {
            host.Configuration.AddInMemoryCollection(settings);
            host.UseOrleans(_ => { });
        });
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(90));
        await silo.StartAsync(limit.Token);
        var options = silo.Services.GetRequiredService<IOptions<RaftClusteringOptions>>().Value;
        Assert.Equal(
            (TimeSpan.FromSeconds(7), Security.Ends.First, _data.Path),
            (options.OperationTimeout, options.Secret, options.DataDirectory)
        );

        using var client = Build(Settings(), (host, settings) =>
        {
            host.Configuration.AddInMemoryCollection(settings);
            host.UseOrleansClient(_ => { });
        });
        await client.StartAsync(limit.Token);
        Assert.Equal(
            "s1",
            await client.Services.GetRequiredService<IGrainFactory>().GetGrain<IPlaceGrain>("k").Where()
        );
        await client.StopAsync(limit.Token);
        await silo.StopAsync(limit.Token);
        Assert.True(Directory.Exists(Path.Combine(_data.Path, "clustering")));
    }

    [Theory]
    [InlineData(
        "ElectionTimeout",
        "soon",
        "Orleans:Clustering:ElectionTimeout is 'soon'; expected hours, minutes and seconds"
    )]
    [InlineData(
        "OperationTimeout",
        "10",
        "Orleans:Clustering:OperationTimeout is '10'; expected hours, minutes and seconds, such as 00:00:10"
    )]
    [InlineData("Voters", "127.0.0.1:5", "RaftClusteringOptions.Voters: found a voter named ''; expected a name")]
    [InlineData("EvictAfter", "00:00:02", "RaftClusteringOptions.EvictAfter: found 00:00:02; expected three seconds")]
    [InlineData("EvictAfter", "6", "Orleans:Clustering:EvictAfter is '6'; expected")]
    [InlineData("VoterCount", "3", "RaftClusteringOptions.VoterCount: found 3 with 1 silos in Voters; expected 1, 3")]
    [InlineData("VoterCount", "three", "Orleans:Clustering:VoterCount is 'three'; expected a whole number")]
    [InlineData("BindAddress", "home", "RaftClusteringOptions.BindAddress: found 'home'; expected an IP address")]
    public async Task A_setting_that_cannot_work_ends_the_start_and_is_named(string key, string value, string message)
    {
        using var silo = Build(Settings(), (host, settings) =>
        {
            settings[$"Orleans:Clustering:{key}"] = value;
            host.Configuration.AddInMemoryCollection(settings);
            host.UseOrleans(_ => { });
        });
        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
            silo.StartAsync(CancellationToken.None)
        );
        Assert.StartsWith(message, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Timers_of_Orleans_that_outlast_an_interrupted_start_log_no_failure()
    {
        var ticks = new WarningLines(LogLevel.Trace, "Orleans.Runtime.DeploymentLoadPublisher");
        var warnings = new WarningLines(category: "Orleans");
        var silo = Build(Settings(), (host, settings) =>
        {
            settings["Orleans:Clustering:Voters:s2"] = $"127.0.0.1:{_ports[3]}";
            settings["Orleans:Clustering:Voters:s3"] = $"127.0.0.1:{_ports[4]}";
            host.Configuration.AddInMemoryCollection(settings);
            host.Logging.SetMinimumLevel(LogLevel.Trace).AddProvider(ticks).AddProvider(warnings);
            host.UseOrleans(orleans =>
                orleans.Configure<DeploymentLoadPublisherOptions>(static load =>
                    load.DeploymentLoadPublisherRefreshTime = TimeSpan.FromSeconds(2)
                )
            );
            host.Services.AddSingleton(_ => new SlowToDispose(() => Count("PublishStatistics") >= 3));
        });
        var starting = silo.StartAsync(CancellationToken.None);
        await Until.TrueAsync(() => Count("Starting DeploymentLoadPublisher") > 0, static () => "no timer is started");
        silo.Services.GetRequiredService<SlowToDispose>();
        silo.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starting);
        await FailedStart.StopDirectoryAsync(silo);
        warnings.Lines.Clear();
        await ((IAsyncDisposable)silo).DisposeAsync();
        Assert.Empty(warnings.Lines);

        int Count(string line) => ticks.Lines.Count(one => one == line);
    }

    private static IHost Build(
        Dictionary<string, string?> settings,
        Action<HostApplicationBuilder, Dictionary<string, string?>> configure
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        configure(builder, settings);
        return builder.Build();
    }

    private Dictionary<string, string?> Settings() =>
        new()
        {
            ["Orleans:Name"] = "s1",
            ["Orleans:ClusterId"] = "configured",
            ["Orleans:ServiceId"] = "configured",
            ["Orleans:Endpoints:AdvertisedIPAddress"] = "127.0.0.1",
            ["Orleans:Endpoints:SiloPort"] = $"{_ports[0]}",
            ["Orleans:Endpoints:GatewayPort"] = $"{_ports[1]}",
            ["Orleans:Clustering:ProviderType"] = "Raft",
            ["Orleans:Clustering:Voters:s1"] = $"127.0.0.1:{_ports[2]}",
            ["Orleans:Clustering:Secret"] = Security.Ends.First,
            ["Orleans:Clustering:DataDirectory"] = _data.Path,
            ["Orleans:Clustering:OperationTimeout"] = "00:00:07",
            ["Orleans:GrainStorage:carts:ProviderType"] = "Raft",
            ["Orleans:GrainStorage:carts:Groups"] = "1",
            ["Orleans:Raft:DataDirectory"] = _data.Path,
        };

    private sealed class SlowToDispose(Func<bool> mayEnd) : IAsyncDisposable
    {
        public async ValueTask DisposeAsync() => await Until.TrueAsync(mayEnd, static () => "the timer does not tick");
    }
}
