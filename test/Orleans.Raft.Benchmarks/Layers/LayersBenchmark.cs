using System.Diagnostics;
using System.Text;
using Orleans.Raft.Benchmarks.Callers;
using Orleans.Raft.Benchmarks.Hosting;

namespace Orleans.Raft.Benchmarks.Layers;

/// <summary>
/// What each layer of the product adds to a write. The same silos have several storages, of which each has one layer
/// more than the one before, from a <see cref="Floor"/> to the provider. A profile can't show this, because most of a
/// layer's cost is in the threads that it wakes.
/// </summary>
internal sealed class LayersBenchmark : IBenchmark
{
    private const int Active = 1024;

    private static readonly (string Storage, string Title)[] Layers =
    [
        (LayerSilos.Nothing, "A grain call that stores nothing"),
        (LayerSilos.Bare, "The floor: one-way calls and syncs"),
        (LayerSilos.Log, "With the log"),
        (LayerSilos.Channels, "With the channels"),
        (LayerSilos.Replica, "With the replica"),
        (LayerSilos.Sessions, "With sessions"),
        (LayerSilos.Store, "With the state store"),
        (LayerSilos.Provider, "With the provider"),
    ];

    public string Name => "layers";

    public string Description => "what each layer adds to a write [--callers N] [--warm-up SECONDS]";

    public int MostRoundTrips => 0;

    public Task RunChildAsync() => CallerSilos.ServeAsync(LayerSilos.Configure);

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var callers = (int)arguments.Number("--callers", 32);
        var rounds = arguments.Rounds ?? 7;
        var seconds = arguments.Seconds ?? 1;
        await using var rig = CallerSilos.Prepare(arguments, [], [], Name);
        rig.Settings.Remove("Orleans:Clustering:Secret");
        rig.Settings.Remove("Orleans:GrainStorage:raft:ProviderType");
        await CallerSilos.StartAsync(rig);
        await rig.Client.GetGrain<ILayerSilosGrain>(0).OpenAsync();
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed.TotalSeconds < arguments.Number("--warm-up", 100))
        {
            Console.Error.WriteLine($"Warming up: {clock.Elapsed.TotalSeconds:N0} s");
            await MeasureAllAsync(rig.Client, callers, seconds: 1);
        }

        var measured = new List<Round[]>();
        while (measured.Count < rounds)
        {
            Console.Error.WriteLine($"Round {measured.Count + 1} of {rounds}");
            measured.Add(await MeasureAllAsync(rig.Client, callers, seconds));
        }

        return $"{TableOf(measured)}\n{callers} callers, {rounds} rounds of {seconds} s. {Report.Machine()}";
    }

    private static string TableOf(List<Round[]> measured)
    {
        var table = new StringBuilder(
            "| Storage | Per second | Processor (µs) | Added (µs) | KB | Work items | Entries | Syncs |\n"
                + "| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n"
        );
        var before = 0.0;
        for (var layer = 0; layer < Layers.Length; layer++)
        {
            var rounds = measured.ConvertAll(round => round[layer]);
            var rate = Statistics.Median(rounds.Select(static round => round.Writes / round.Seconds));
            var processor = PerWrite(rounds, static work => work.Microseconds);
            table.AppendLine(
                $"| {Layers[layer].Title} | {rate:N0} | {processor:0} | {processor - before:0} "
                    + $"| {PerWrite(rounds, static work => work.Bytes) / 1024:0.0} "
                    + $"| {PerWrite(rounds, static work => work.Items):0.0} "
                    + $"| {PerWrite(rounds, static work => work.Entries):0.00} "
                    + $"| {PerWrite(rounds, static work => work.Syncs):0.00} |"
            );
            before = processor;
        }

        return table.ToString();
    }

    private static double PerWrite(List<Round> rounds, Func<Work, long> count) =>
        Statistics.Median(
            rounds.Select(round => (double)(round.After.Sum(count) - round.Before.Sum(count)) / round.Writes)
        );

    private static async Task<Round[]> MeasureAllAsync(IGrainFactory grains, int callers, double seconds)
    {
        var rounds = new List<Round>();
        foreach (var (storage, _) in Layers)
        {
            rounds.Add(await MeasureAsync(grains, storage, callers, seconds));
        }

        return [.. rounds];
    }

    private static async Task<Round> MeasureAsync(IGrainFactory grains, string storage, int callers, double seconds)
    {
        var silos = grains.GetGrain<ILayerSilosGrain>(0);
        var targets = Enumerable.Range(0, Active).Select(key => grains.GetGrain<ILayerGrain>(key, storage)).ToArray();
        var writes = 0;
        var before = await silos.CountAsync();
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => CallAsync()));
        var elapsed = clock.Elapsed.TotalSeconds;

        // The work that the writes leave behind, such as their way into RocksDB, is theirs too.
        await Pause.ForAsync(TimeSpan.FromMilliseconds(300));
        return new Round(writes, elapsed, before, await silos.CountAsync());

        async Task CallAsync()
        {
            while (clock.Elapsed.TotalSeconds < seconds)
            {
                await targets[Interlocked.Increment(ref writes) % Active].WriteAsync();
            }
        }
    }

    private sealed record Round(int Writes, double Seconds, Work[] Before, Work[] After);
}
