using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>
/// Silos as the README sets them up, with Raft clustering and default options, and a caller that rewrites states of
/// random bytes.
/// </summary>
/// <param name="directories">One data directory for each silo.</param>
internal sealed class StoringSilos(params string[] directories) : IAsyncDisposable
{
    public const int StateBytes = 100_000;

    private readonly int[] _ports = LoopbackPorts.Take(2 * directories.Length);
    private readonly IHost?[] _hosts = new IHost?[directories.Length];
    private readonly Dictionary<int, GrainState<List<byte[]>>> _states = [];
    private int _seed;

    /// <summary>Changes the silos from their next start on.</summary>
    public Action<ISiloBuilder> Configure { get; set; } = static _ => { };

    private IGrainStorage Storage => _hosts[0]!.Services.GetRequiredKeyedService<IGrainStorage>("raft");

    public RaftHost this[int silo] => _hosts[silo]!.Services.GetRequiredService<RaftHost>();

    public static long SizeOf(string directory) =>
        new DirectoryInfo(directory)
            .EnumerateFiles("*", SearchOption.AllDirectories)
            .Sum(static file => file.Exists ? file.Length : 0);

    /// <summary>Starts the given silos, or all.</summary>
    public Task StartAsync(params int[] silos) =>
        Task.WhenAll(Chosen(silos).Select(silo => (_hosts[silo] = Build(silo)).StartAsync())).WaitAsync(Until.Limit);

    /// <summary>Stops the given silos, or all.</summary>
    public Task StopAsync(params int[] silos) => Task.WhenAll(Chosen(silos).Select(StopOneAsync));

    /// <summary>Gives the first states new contents, through the first silo.</summary>
    public Task WriteAsync(int count, int bytes = StateBytes) => ForEachAsync(count, (key, state) =>
        {
            state.State = [new byte[bytes]];
            new Random(Interlocked.Increment(ref _seed)).NextBytes(state.State[0]);
            return Storage.WriteStateAsync("s", IdOf(key), state);
        });

    /// <summary>Clears the first states.</summary>
    public Task ClearAsync(int count) =>
        ForEachAsync(count, (key, state) => Storage.ClearStateAsync("s", IdOf(key), state));

    /// <summary>True if a state has the contents that it was last given.</summary>
    public async Task<bool> IsIntactAsync(int key)
    {
        var read = new GrainState<List<byte[]>>();
        await Storage.ReadStateAsync("s", IdOf(key), read);
        return read.State![0].AsSpan().SequenceEqual(_states[key].State![0]);
    }

    public async ValueTask DisposeAsync() => await StopAsync();

    private static GrainId IdOf(int key) => GrainId.Create("blob", $"{key}");

    private IEnumerable<int> Chosen(int[] silos) => silos.Length > 0 ? silos : Enumerable.Range(0, _hosts.Length);

    private Task ForEachAsync(int count, Func<int, GrainState<List<byte[]>>, Task> call)
    {
        for (var key = 0; key < count; key++)
        {
            _states.TryAdd(key, new GrainState<List<byte[]>>());
        }

        var options = new ParallelOptions { MaxDegreeOfParallelism = 100 };
        return Parallel.ForAsync(0, count, options, async (key, _) => await call(key, _states[key]));
    }

    private async Task StopOneAsync(int silo)
    {
        using var host = _hosts[silo];
        _hosts[silo] = null;
        await (host?.StopAsync() ?? Task.CompletedTask);
    }

    private IHost Build(int number)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleans(silo =>
        {
            silo.Configure<SiloOptions>(options => options.SiloName = $"s{number + 1}")
                .ConfigureEndpoints(IPAddress.Loopback, _ports[2 * number], gatewayPort: 0)
                .AddRaft(options => options.DataDirectory = directories[number])
                .UseRaftClustering(options =>
                {
                    for (var voter = 0; voter < _hosts.Length; voter++)
                    {
                        options.Voters[$"s{voter + 1}"] = $"127.0.0.1:{_ports[(2 * voter) + 1]}";
                    }
                })
                .AddRaftGrainStorage("raft", options => options.DeleteStateOnClear = true);
            Configure(silo);
        });
        return builder.Build();
    }
}
