using System.Diagnostics;
using System.Globalization;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Volume;

/// <summary>A large group is split while callers update its states.</summary>
internal sealed class SplitBenchmark : IBenchmark
{
    private const string Storage = "raft";

    // About as long as the state store compacts after the deletions.
    private static readonly TimeSpan Soon = TimeSpan.FromSeconds(15);

    public string Name => "split";

    public string Description =>
        "A group of 1 GiB splits under load [--megabytes 1024] [--bytes 4096] [--callers 64] [--warm-up 20]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (megabytes, bytes) = (arguments.Number("--megabytes", 1024), (int)arguments.Number("--bytes", 4096));
        var states = (long)(megabytes * (1 << 20) / bytes);
        var callers = (int)arguments.Number("--callers", 64);
        var updates = new Order(Operation.Update, Storage, callers, states, bytes);

        // Long enough to include a compaction of level 0.
        var length = TimeSpan.FromSeconds(arguments.Seconds ?? 45);

        // The autopilot would split a lone group of this size while it is being filled.
        await using var silos = new SiloCluster(
            arguments.DataDirectory,
            hasProcessPerSilo: true,
            [new StorageSettings(StorageKind.Raft, Storage, "1")]
        )
        {
            IsOnlyAdvised = true,
        };
        await silos.StartAsync(SiloCluster.First);
        Console.Error.WriteLine($"Writing {states:N0} states.");
        await silos.MeasureAsync(updates with { Operation = Operation.Insert, Calls = states });
        await silos.MeasureAsync(updates with { Seed = 1 }, TimeSpan.FromSeconds(arguments.Number("--warm-up", 20)));
        var before = await silos.MeasureAsync(updates with { Seed = 2 }, length);

        Console.Error.WriteLine("Splitting.");
        var seconds = 0.0;
        var during = await silos.MeasureAsync(updates with { Seed = 3 }, async () =>
        {
            var began = Stopwatch.GetTimestamp();
            await silos.SplitAsync(Storage);
            seconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
        });
        var soon = await silos.MeasureAsync(updates with { Seed = 4 }, Soon);
        var after = await silos.MeasureAsync(updates with { Seed = 5 }, length);
        var rate = states * bytes / 2e6 / seconds;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"""
            ## A split under load

            Three silos, each in a process of its own, have one group with {megabytes:N0} MiB of random
            states of {bytes:N0} bytes. {callers} callers each read a random state of that group and write it
            again. The group is split in {seconds:0.0} s, from the request until the source has deleted the
            half that has moved. That is {rate:0.0} MB/s of moved states.

            | | updates/s | p50 ms | p99 ms | longest ms | failed or unknown |
            | --- | ---: | ---: | ---: | ---: | ---: |
            {Row($"the {length.TotalSeconds} s before", before)}
            {Row("meanwhile", during)}
            {Row($"the first {Soon.TotalSeconds} s after", soon)}
            {Row($"the next {length.TotalSeconds} s", after)}

            {Report.Machine()}
            """
        );
    }

    private static string Row(string name, Measurement load) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"| {name} | {load.PerSecond:N0} | {load.P50:0.0} | {load.P99:0.0} | {load.Tally.Longest:N0} | "
                + $"{load.Failed + load.Tally.Unknown:N0} |"
        );
}
