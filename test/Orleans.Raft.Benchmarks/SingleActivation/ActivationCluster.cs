using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Runtime;
using Orleans.Runtime.Placement;

namespace Orleans.Raft.Benchmarks.SingleActivation;

/// <summary>Three silos in this process over loopback TCP, all of them clustering voters, and a client.</summary>
internal sealed class ActivationCluster : IAsyncDisposable
{
    public const int Callers = 64;
    public const int Silos = 3;
    private const int Grains = 999;

    private static readonly string[] Names = ["a1", "a2", "a3"];

    private readonly List<IHost> _hosts = [];
    private IHost _client = null!;
    private long _newest = Grains;

    public static async Task<ActivationCluster> StartAsync(string data, string id, Action<ISiloBuilder> configure)
    {
        var cluster = new ActivationCluster();
        var voters = Names.ToDictionary(static name => name, static _ => $"127.0.0.1:{ServerProcess.FreePort()}");
        cluster._hosts.AddRange(Names.Select(name => Build(name, id, voters, Path.Combine(data, id, name), configure)));
        await Task.WhenAll(cluster._hosts.Select(static host => host.StartAsync()));
        cluster._client = NewHost(id)
            .UseOrleansClient(client => client.UseRaftClustering(options => options.Voters = voters))
            .Build();
        await cluster._client.StartAsync();
        await cluster.SpreadAsync();
        await cluster.CallAllAsync();
        return cluster;
    }

    /// <summary>Makes so many calls of a kind; the silos take turns in making them, by the round.</summary>
    public async Task<Turn> MeasureAsync(string load, int calls, int round)
    {
        var silos = _hosts.ConvertAll(static host => host.Services.GetRequiredService<IGrainFactory>());
        var client = _client.Services.GetRequiredService<IGrainFactory>();
        var (silo, near) = (silos[round % Silos], round % Silos * Grains);
        var (paused, bytes) = (GC.GetTotalPauseDuration(), GC.GetTotalAllocatedBytes());
        var (began, left) = (Stopwatch.GetTimestamp(), calls);
        await Task.WhenAll(
            Enumerable.Range(0, Callers).Select(caller => Task.Run(() => CallAsync(new Random(caller))))
        );
        return new Turn(
            Stopwatch.GetElapsedTime(began).TotalSeconds,
            (GC.GetTotalPauseDuration() - paused).TotalSeconds,
            GC.GetTotalAllocatedBytes() - bytes
        );

        async Task CallAsync(Random random)
        {
            while (Interlocked.Decrement(ref left) >= 0)
            {
                // New grains are called from all silos: one silo has any share of the directory.
                await (
                    load switch
                    {
                        "client" => client.GetGrain<IAnyGrain>(random.Next(Grains)).Call(),
                        "near" => silo.GetGrain<INearGrain>(near + random.Next(Grains)).Call(),
                        "yield" => silo.GetGrain<INearGrain>(near + random.Next(Grains)).Yield(),
                        "any" => silo.GetGrain<IAnyGrain>(random.Next(Grains)).Call(),
                        _ => silos[random.Next(Silos)].GetGrain<IAnyGrain>(Interlocked.Increment(ref _newest)).Call(),
                    }
                );
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _client.StopAsync();
        _client.Dispose();

        // A stop in order would deactivate all grains, which takes as long as the measurement.
        await Task.WhenAll(_hosts.Select(static host => host.StopAsync(new CancellationToken(canceled: true))));
        _hosts.ForEach(static host => host.Dispose());
    }

    // A third of the grains on each silo: left to chance, the share of local calls differs more than what is measured.
    private async Task SpreadAsync()
    {
        var grains = _hosts[0].Services.GetRequiredService<IGrainFactory>();
        await _hosts[0].Services.GetRequiredService<IClusterMembershipService>().Refresh();
        for (var key = 0; key < Grains; key++)
        {
            var silo = _hosts[key % _hosts.Count].Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
            RequestContext.Set(IPlacementDirector.PlacementHintKey, silo);
            await grains.GetGrain<IAnyGrain>(key).Call();
        }
    }

    // Random calls miss some grains for many turns, and a turn with a first call measures the directory.
    private async Task CallAllAsync()
    {
        for (var silo = 0; silo < Silos; silo++)
        {
            var grains = _hosts[silo].Services.GetRequiredService<IGrainFactory>();
            await Task.WhenAll(Enumerable.Range(0, Grains).Select(key => grains.GetGrain<IAnyGrain>(key).Call()));
            await Task.WhenAll(
                Enumerable.Range(silo * Grains, Grains).Select(key => grains.GetGrain<INearGrain>(key).Call())
            );
        }
    }

    private static HostApplicationBuilder NewHost(string id)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.ClearProviders().AddConsole().SetMinimumLevel(LogLevel.Critical);
        builder.Services.Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = (id, id));
        return builder;
    }

    private static IHost Build(
        string name,
        string id,
        Dictionary<string, string> voters,
        string data,
        Action<ISiloBuilder> configure
    )
    {
        var builder = NewHost(id);
        builder.UseOrleans(silo =>
        {
            silo.UseRaftClustering(options =>
            {
                options.Voters = new Dictionary<string, string>(voters);
                options.DataDirectory = data;
            });
            silo.Configure<SiloOptions>(options => options.SiloName = name);
            silo.ConfigureEndpoints(IPAddress.Loopback, ServerProcess.FreePort(), ServerProcess.FreePort());
            configure(silo);
        });
        return builder.Build();
    }

    /// <summary>How long a turn took, how long of that the garbage collector ran, and what was allocated.</summary>
    public readonly record struct Turn(double Seconds, double PausedSeconds, long Bytes);
}
