using Microsoft.Extensions.DependencyInjection;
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

    private readonly int[] _voterPorts = LoopbackPorts.Take(directories.Length);
    private readonly LocalSilos _silos = new(directories.Length) { HasOwnClustering = true };
    private readonly Dictionary<int, GrainState<List<byte[]>>> _states = [];
    private int _seed;

    /// <summary>Changes the silos from their next start on.</summary>
    public Action<ISiloBuilder> Configure { get; set; } = static _ => { };

    private IGrainStorage Storage => _silos[0].GetRequiredKeyedService<IGrainStorage>("raft");

    public LocalRaft this[int silo] => _silos[silo].GetRequiredService<LocalRaft>();

    public static long SizeOf(string directory) =>
        new DirectoryInfo(directory)
            .EnumerateFiles("*", SearchOption.AllDirectories)
            .Sum(static file => file.Exists ? file.Length : 0);

    /// <summary>Starts the given silos, or all.</summary>
    public Task StartAsync(params int[] silos) => _silos.StartAsync([.. Chosen(silos)], AddStorage);

    /// <summary>Stops the given silos, or all.</summary>
    public Task StopAsync(params int[] silos) => Task.WhenAll(Chosen(silos).Select(_silos.StopAsync));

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

    private IEnumerable<int> Chosen(int[] silos) => silos.Length > 0 ? silos : Enumerable.Range(0, directories.Length);

    private Task ForEachAsync(int count, Func<int, GrainState<List<byte[]>>, Task> call)
    {
        for (var key = 0; key < count; key++)
        {
            _states.TryAdd(key, new GrainState<List<byte[]>>());
        }

        var options = new ParallelOptions { MaxDegreeOfParallelism = 100 };
        return Parallel.ForAsync(0, count, options, async (key, _) => await call(key, _states[key]));
    }

    private void AddStorage(ISiloBuilder silo, int number)
    {
        silo.AddRaft(options => options.DataDirectory = directories[number])
            .UseRaftClustering(options =>
            {
                for (var voter = 0; voter < directories.Length; voter++)
                {
                    options.Voters[$"s{voter + 1}"] = $"127.0.0.1:{_voterPorts[voter]}";
                }
            })
            .AddRaftGrainStorage("raft", options => options.DeleteStateOnClear = true);
        Configure(silo);
    }
}
