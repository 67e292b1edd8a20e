using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Network;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Provider;

/// <summary>Silos in this process over loopback TCP, three unless a benchmark asks for more.</summary>
internal sealed class BenchmarkCluster : IAsyncDisposable
{
    private const int DefaultCount = 3;

    private readonly List<IHost> _hosts = [];
    private Func<string, IHost>? _buildAnother;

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

    public static Task<BenchmarkCluster> StartAsync(
        string data,
        Action<RaftOptions, ISiloBuilder> configure,
        int count = DefaultCount
    ) =>
        StartAsync(
            (name, silo) =>
            {
                var settings = new RaftOptions { InitialSilos = NamesOf(count) };
                configure(settings, silo);
                silo.AddRaft(options =>
                {
                    options.DataDirectory = settings.InMemory ? null : Path.Combine(data, name);
                    options.InMemory = settings.InMemory;
                    options.InitialSilos = NamesOf(count);
                    options.Hibernation = settings.Hibernation;
                });
            },
            count
        );

    /// <summary>Starts plain Orleans silos, with what is added to each by its name.</summary>
    public static async Task<BenchmarkCluster> StartAsync(
        Action<string, ISiloBuilder> configure,
        int count = DefaultCount
    )
    {
        var cluster = new BenchmarkCluster();
        var ports = LoopbackPorts.Take(2 * count);
        cluster._buildAnother = name => Build(1, name, [ports[0], ports[1], .. LoopbackPorts.Take(2)], configure);
        foreach (var (index, name) in NamesOf(count).Index())
        {
            cluster._hosts.Add(Build(index, name, ports, configure));
        }
        await Task.WhenAll(cluster._hosts.Select(host => host.StartAsync()));
        return cluster;
    }

    /// <summary>A further silo, which the caller starts and stops.</summary>
    public IHost BuildAnother(string name) => _buildAnother!(name);

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(host => host.StopAsync()));
        _hosts.ForEach(host => host.Dispose());
    }

    private static string[] NamesOf(int count) => [.. Enumerable.Range(1, count).Select(static one => $"b{one}")];

    private static IHost Build(int index, string name, int[] ports, Action<string, ISiloBuilder> configure)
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
            var listening = new IPEndPoint(Links.Behind(ports[2 * index]), ports[2 * index]);
            silo.Configure<EndpointOptions>(options => options.SiloListeningEndpoint = listening);
            silo.Configure<SiloOptions>(options => options.SiloName = name);

            // Orleans' default goes by load, and would put one store's grains beside their caller and another's not.
            silo.Services.AddSingleton<PlacementStrategy, RandomPlacement>();
            configure(name, silo);
        });
        return builder.Build();
    }
}
