using System.Globalization;
using System.Text;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Volume;

/// <summary>
/// Bytes per second with large states. Three replicas share the one disk, so the stores are also measured with their
/// files in memory, where only the processors limit them.
/// </summary>
internal sealed class LargeBenchmark : IBenchmark
{
    private const string Peer = "redis-synced";
    private const int Writers = 16;
    private const int Keys = 128;

    private const string Columns =
        "| Files on | State size (KiB) | raft (MB/s) | redis-synced (MB/s) | Ratio | Processor (ms per MB) "
        + "| Allocated bytes per byte |";

    public string Name => "large";

    public string Description =>
        "Large states, written to Raft and to Redis in one run "
        + "[--kib 64,1024] [--tmpfs /dev/shm] [--on disk,tmpfs] [--warm-up 10] [--types]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 3, arguments.Seconds ?? 3);
        var text = new StringBuilder(
            $"""
            ## Large states

            {Writers} callers write random bytes to {Keys} grains. Each provider uses its default serializer.
            Raft syncs three copies, and Redis syncs one. The figures are medians of {rounds} rounds of {seconds} s.
            Processor time and allocations are those of all three silos with Raft, and include the serializer's.

            {Columns}
            | --- | ---: | ---: | ---: | ---: | ---: | ---: |

            """
        );
        foreach (var volume in (arguments.Option("--on") ?? "disk,tmpfs").Split(','))
        {
            var parent = volume switch
            {
                "disk" => arguments.DataDirectory,
                "tmpfs" => arguments.Option("--tmpfs") ?? "/dev/shm",
                _ => throw new ArgumentException($"--on takes disk and tmpfs, not '{volume}'."),
            };
            var data = Directory.Exists(parent)
                ? Directory.CreateDirectory(Path.Combine(parent, $"orleans-raft-large-{Environment.ProcessId}"))
                : throw new ArgumentException($"There is no {parent}. Name a folder in memory with --tmpfs.");
            try
            {
                await foreach (var row in MeasureAsync(data.FullName, rounds, TimeSpan.FromSeconds(seconds), arguments))
                {
                    text.AppendLine($"| {volume} {row}");
                }
            }
            finally
            {
                data.Delete(recursive: true);
            }
        }

        return $"{text}\n{Report.Machine()}";
    }

    private static async IAsyncEnumerable<string> MeasureAsync(
        string data,
        int rounds,
        TimeSpan length,
        BenchmarkArguments arguments
    )
    {
        await using var databases = await Databases.StartAsync(data, static name => name == Peer);
        if (databases.IsMissing(Peer))
        {
            throw new InvalidOperationException($"This benchmark needs {string.Join("; ", databases.Missing)}.");
        }

        await using var cluster = await BenchmarkCluster.StartAsync(data, 16, inMemory: false, databases.AddTo);
        var raft = new GrainStore("raft", "", "raft-state", cluster.Grains, Keys);
        var redis = new GrainStore(Peer, "", "redis-synced-state", cluster.Grains, Keys);

        // Small states warm the code up sooner, and leave the stores nothing to catch up with.
        var warmUp = TimeSpan.FromSeconds(arguments.Number("--warm-up", 10));
        await new Load(raft, IsRead: false, Writers).MeasureAsync(warmUp);
        await new Load(redis, IsRead: false, Writers).MeasureAsync(warmUp / 3);
        foreach (var bytes in (arguments.Option("--kib") ?? "64,1024").Split(',').Select(one => int.Parse(one) << 10))
        {
            await Task.WhenAll(raft.ResizeAsync(bytes), redis.ResizeAsync(bytes));
            var samples = new List<(Sample Raft, Sample Redis)>();
            for (var round = 0; round <= rounds; round++)
            {
                samples.Add((await WriteAsync(raft, bytes, round), await WriteAsync(redis, bytes, round)));
            }

            // The first round replaces the smaller states.
            samples.RemoveAt(0);
            var megabytes = bytes / 1e6;
            yield return string.Create(
                CultureInfo.InvariantCulture,
                $"| {bytes >> 10:N0} | {Statistics.Median(samples.Select(one => one.Raft.PerSecond * megabytes)):N0} "
                    + $"| {Statistics.Median(samples.Select(one => one.Redis.PerSecond * megabytes)):N0} "
                    + $"| {Statistics.Median(samples.Select(one => one.Raft.PerSecond / one.Redis.PerSecond)):0.00} "
                    + $"| {Statistics.Median(samples.Select(one => one.Raft.Processor / megabytes)):0.0} "
                    + $"| {Statistics.Median(samples.Select(one => one.Raft.Kilobytes * 1024 / bytes)):0.0} |"
            );
        }

        async Task<Sample> WriteAsync(GrainStore store, int bytes, int round)
        {
            using var types = arguments.Rest.Contains("--types") ? new AllocationTypes() : null;
            var load = new Load(store, IsRead: false, Writers);
            var sample = await load.MeasureAsync(length);
            Console.Error.WriteLine(
                $"round {round} {bytes >> 10} KiB {load}: {sample}{types?.Describe(8).Insert(0, "\n")}"
            );
            return sample;
        }
    }
}
