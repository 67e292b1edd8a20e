using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Provider;

/// <summary>Three silos in this process over loopback TCP, each with both providers; Raft's logs on disk.</summary>
internal sealed class BenchmarkCluster : IAsyncDisposable
{
    private static readonly string[] Names = ["b1", "b2", "b3"];

    private readonly List<IHost> _hosts = [];

    public IGrainFactory Grains => _hosts[0].Services.GetRequiredService<IGrainFactory>();

    public IReadOnlyList<IHost> Hosts => _hosts;

    /// <summary>
    /// Starts the silos with the memory provider and Raft's; <paramref name="more"/> adds further storages.
    /// </summary>
    public static Task<BenchmarkCluster> StartAsync(
        string data,
        int groups,
        bool inMemory,
        Action<ISiloBuilder>? more = null
    ) => StartAsync(data, (options, silo) =>
        {
            options.InMemory = inMemory;
            silo.AddMemoryGrainStorage("memory");
            silo.AddRaftGrainStorage("raft", storage => storage.Groups = groups);
            more?.Invoke(silo);
        });

    public static Task<BenchmarkCluster> StartAsync(string data, Action<RaftOptions, ISiloBuilder> configure) =>
        StartAsync(
            (name, silo) =>
            {
                var settings = new RaftOptions { InitialSilos = Names };
                configure(settings, silo);
                silo.AddRaft(options =>
                {
                    options.DataDirectory = settings.InMemory ? null : Path.Combine(data, name);
                    options.InMemory = settings.InMemory;
                    options.InitialSilos = Names;
                    options.Hibernation = settings.Hibernation;
                });
            }
        );

    /// <summary>Starts plain Orleans silos, with what is added to each by its name.</summary>
    public static async Task<BenchmarkCluster> StartAsync(Action<string, ISiloBuilder> configure)
    {
        var cluster = new BenchmarkCluster();
        int[] ports = [.. Names.SelectMany(_ => new[] { ServerProcess.FreePort(), ServerProcess.FreePort() })];
        for (var i = 0; i < Names.Length; i++)
        {
            cluster._hosts.Add(Build(i, ports, configure));
        }
        await Task.WhenAll(cluster._hosts.Select(host => host.StartAsync()));
        return cluster;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(host => host.StopAsync()));
        _hosts.ForEach(host => host.Dispose());
    }

    private static IHost Build(int index, int[] ports, Action<string, ISiloBuilder> configure)
    {
        // A host watches all files below its content root, and would get an event for each write of every store.
        var builder = Host.CreateApplicationBuilder(
            new HostApplicationBuilderSettings { ContentRootPath = AppContext.BaseDirectory }
        );
        builder
            .Logging.ClearProviders()
            .AddConsole(console => console.LogToStandardErrorThreshold = LogLevel.Trace)
            .SetMinimumLevel(LogLevel.Error);
        builder.UseOrleans(silo =>
        {
            silo.UseLocalhostClustering(
                ports[2 * index],
                ports[(2 * index) + 1],
                new IPEndPoint(IPAddress.Loopback, ports[0])
            );
            silo.Configure<SiloOptions>(options => options.SiloName = Names[index]);

            // Orleans' default goes by load, and would put one store's grains beside their caller and another's not.
            silo.Services.AddSingleton<PlacementStrategy, RandomPlacement>();
            configure(Names[index], silo);
        });
        return builder.Build();
    }
}
