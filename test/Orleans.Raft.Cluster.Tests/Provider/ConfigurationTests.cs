using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Clustering;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

[Trait("Pace", "Light")]
public sealed class ConfigurationTests : IDisposable
{
    private static readonly GrainId Grain = GrainId.Create("cart", "42");
    private readonly WarningLines _warnings = new();
    private readonly string _data = Directory.CreateTempSubdirectory("configuration-").FullName;

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task Configuration_alone_adds_a_provider_that_keeps_its_states_over_a_restart()
    {
        var settings = new Dictionary<string, string?>
        {
            ["Orleans:Name"] = "s1",
            ["Orleans:GrainStorage:carts:ProviderType"] = "Raft",
            ["Orleans:GrainStorage:carts:Groups"] = "3",
            ["Orleans:GrainStorage:carts:DeleteStateOnClear"] = "true",
            ["Orleans:GrainStorage:orders:ProviderType"] = "Raft",
            ["Orleans:Raft:InitialSilos:0"] = "s1",
            ["Orleans:Raft:DataDirectory"] = _data,
        };
        await RunAsync(settings, async storage =>
        {
            var state = new GrainState<Cart>(new Cart("apples"));
            await storage.WriteStateAsync("s", Grain, state);
        });

        // The states stay where they are until the autopilot splits groups, which waits for SettleTime.
        settings["Orleans:GrainStorage:carts:Groups"] = "7";
        await RunAsync(settings, async storage =>
        {
            var state = new GrainState<Cart>();
            await storage.ReadStateAsync("s", Grain, state);
            Assert.Equal("apples", state.State!.Text);
            await storage.ClearStateAsync("s", Grain, state);
            Assert.Null(state.ETag);

            // A state can be used before the catalog is looked at.
            await Until.AsyncTrue(
                () => Task.FromResult(_warnings.Lines.Count(SaysThatNumbersDiffer)),
                count => count > 0
            );
        });
        Assert.Single(_warnings.Lines, SaysThatNumbersDiffer);
        Assert.NotEmpty(Directory.GetFileSystemEntries(_data));

        static bool SaysThatNumbersDiffer(string line) =>
            line.Contains("7 groups of 3 replicas", StringComparison.Ordinal)
            && line.Contains("created with 3 of 1", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_silo_without_a_name_or_an_option_is_called_silo_and_finds_its_data_in_raft_data_silo_again()
    {
        await using var rig = new SiloRig();
        for (var start = 1; start <= 2; start++)
        {
            var ports = SiloSet.FreePorts(2);
            var silo = rig["lone"].LaunchClustering($"lone {ports[0]} {ports[1]}", folder: _data);
            Assert.Equal($"silo {start}", await silo.WaitForAsync(_ => true));
            await silo.StopAsync();
            var directory = Assert.Single(Directory.GetDirectories(Path.Combine(_data, "raft-data")));
            Assert.Equal("silo", Path.GetFileName(directory));
            Assert.NotEmpty(Directory.GetFileSystemEntries(directory));
        }
    }

    [Fact]
    public async Task An_option_out_of_range_stops_the_start_and_is_named()
    {
        var settings = new Dictionary<string, string?>
        {
            ["Orleans:Name"] = "s1",
            ["Orleans:GrainStorage:carts:ProviderType"] = "Raft",
            ["Orleans:GrainStorage:carts:Groups"] = "0",
        };
        var error = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
            RunAsync(settings, _ => Task.CompletedTask)
        );
        Assert.Contains("Groups is 0", error.Message, StringComparison.Ordinal);
        Assert.Contains("'carts'", error.Message, StringComparison.Ordinal);
    }

    private async Task RunAsync(Dictionary<string, string?> settings, Func<IGrainStorage, Task> use)
    {
        var ports = SiloSet.FreePorts(2);
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.AddProvider(_warnings);
        builder.Configuration.AddInMemoryCollection(settings);
        builder.UseOrleans(orleans => orleans.UseLocalhostClustering(ports[0], ports[1]));
        using var host = builder.Build();
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await host.StartAsync(timeout.Token);
        Assert.Equal(
            int.Parse(
                settings["Orleans:GrainStorage:carts:Groups"]!,
                System.Globalization.CultureInfo.InvariantCulture
            ),
            host.Services.GetRequiredService<IOptionsMonitor<RaftGrainStorageOptions>>().Get("carts").Groups
        );
        await use(host.Services.GetRequiredKeyedService<IGrainStorage>("carts"));
        await host.StopAsync(timeout.Token);
    }
}
