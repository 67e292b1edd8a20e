using System.Globalization;
using System.Text;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Volume;

/// <summary>Whether rate, memory and disk stay as they are while writes go on.</summary>
internal sealed class LongBenchmark : IBenchmark
{
    private const int Writers = 256;

    public string Name => "long";

    public string Description => "Ten minutes of 256 writers: rate, memory and disk over time";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 5, arguments.Seconds ?? 120);
        await using var cluster = await BenchmarkCluster.StartAsync(arguments.DataDirectory, 16, inMemory: false);
        var load = new Load(new GrainStore("raft", "", "raft-state", cluster.Grains), IsRead: false, Writers);
        await load.MeasureAsync(TimeSpan.FromSeconds(15));
        var text = new StringBuilder(
            $"""
            ## Sustained load

            {Writers} writers without a pause. Memory and disk are those of all three silos.

            | until second | writes/s | p99 ms | live managed MB | resident MB | MB on disk |
            | ---: | ---: | ---: | ---: | ---: | ---: |

            """
        );
        for (var round = 1; round <= rounds; round++)
        {
            var sample = await load.MeasureAsync(TimeSpan.FromSeconds(seconds));
            var files = new DirectoryInfo(arguments.DataDirectory).EnumerateFiles("*", SearchOption.AllDirectories);
            var row = string.Create(
                CultureInfo.InvariantCulture,
                $"| {round * seconds} | {sample.PerSecond:N0} | {sample.P99:0.0} "
                    + $"| {GC.GetTotalMemory(forceFullCollection: true) / 1e6:N0} | {Environment.WorkingSet / 1e6:N0} "
                    + $"| {files.Sum(file => file.Exists ? file.Length : 0) / 1e6:N0} |"
            );
            Console.Error.WriteLine(row);
            text.AppendLine(row);
        }

        return $"{text}\n{Report.Machine()}";
    }
}
