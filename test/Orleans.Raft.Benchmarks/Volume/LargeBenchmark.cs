using System.Globalization;
using System.Text;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Volume;

/// <summary>Bytes a second where states are large.</summary>
internal sealed class LargeBenchmark : IBenchmark
{
    private const string Peer = "redis-synced";
    private const int Writers = 16;
    private const int Keys = 128;

    public string Name => "large";

    public string Description => "States of 64 KiB and 1 MiB, written to Raft and to Redis in one run";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 3, arguments.Seconds ?? 3);
        await using var databases = await Databases.StartAsync(arguments.DataDirectory, name => name == Peer);
        if (databases.IsMissing(Peer))
        {
            throw new InvalidOperationException($"This benchmark needs {string.Join("; ", databases.Missing)}.");
        }

        await using var cluster = await BenchmarkCluster.StartAsync(
            arguments.DataDirectory,
            16,
            inMemory: false,
            databases.AddTo
        );
        var raft = new GrainStore("raft", "", "raft-state", cluster.Grains, Keys);
        var redis = new GrainStore(Peer, "", "redis-synced-state", cluster.Grains, Keys);
        var text = new StringBuilder(
            $"""
            ## Large states

            {Writers} writers over {Keys} grains with random bytes, each provider with its default serializer.
            Raft syncs three copies to one disk, Redis one. Medians of {rounds} rounds of {seconds} s, taking turns.

            | KiB a state | raft MB/s | redis-synced MB/s | ratio |
            | ---: | ---: | ---: | ---: |

            """
        );
        foreach (var bytes in new[] { 64 << 10, 1 << 20 })
        {
            await Task.WhenAll(raft.ResizeAsync(bytes), redis.ResizeAsync(bytes));
            var rates = new List<(double Raft, double Redis)>();
            for (var round = 0; round <= rounds; round++)
            {
                rates.Add((await MeasureAsync(raft, bytes, round), await MeasureAsync(redis, bytes, round)));
            }

            // The first round is the warm-up.
            rates.RemoveAt(0);
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {bytes >> 10:N0} | {Statistics.Median(rates.Select(rate => rate.Raft)):N0} "
                    + $"| {Statistics.Median(rates.Select(rate => rate.Redis)):N0} "
                    + $"| {Statistics.Median(rates.Select(rate => rate.Raft / rate.Redis)):0.00} |"
            );
        }

        return $"{text}\n{Report.Machine()}";

        async Task<double> MeasureAsync(GrainStore store, int bytes, int round)
        {
            var load = new Load(store, IsRead: false, Writers);
            var sample = await load.MeasureAsync(TimeSpan.FromSeconds(seconds));
            Console.Error.WriteLine($"round {round} {bytes >> 10} KiB {load}: {sample}");
            return sample.PerSecond * bytes / 1e6;
        }
    }
}
