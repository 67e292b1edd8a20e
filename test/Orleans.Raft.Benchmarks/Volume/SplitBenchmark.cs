using System.Diagnostics;
using System.Globalization;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;
using Orleans.Raft.Benchmarks.Yielding;

namespace Orleans.Raft.Benchmarks.Volume;

/// <summary>A large group is split while callers update its states.</summary>
internal sealed class SplitBenchmark : IBenchmark
{
    private const string Storage = "raft";

    // About as long as the state store compacts after the deletions.
    private static readonly TimeSpan Soon = TimeSpan.FromSeconds(15);

    public string Name => "split";

    public string Description =>
        "A group of 1 GiB splits under load [--megabytes 1024] [--bytes 4096] [--callers 64] [--warm-up 20] "
        + Yielded.Options;

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (megabytes, bytes) = (arguments.Number("--megabytes", 1024), (int)arguments.Number("--bytes", 4096));
        var states = (long)(megabytes * (1 << 20) / bytes);
        var callers = (int)arguments.Number("--callers", 64);
        var updates = new Order(Operation.Update, Storage, callers, states, bytes);

        // Long enough to include a compaction of level 0.
        var length = TimeSpan.FromSeconds(arguments.Seconds ?? 45);

        var warmUp = TimeSpan.FromSeconds(arguments.Number("--warm-up", 20));
        if (Yielded.IsAskedFor(arguments))
        {
            return await Yielded.ReportAsync(this, arguments, () => OfferAsync(arguments, updates, warmUp, length));
        }

        await using var silos = NewCluster(arguments);
        await FillAsync(silos, updates, warmUp);
        var before = await silos.MeasureAsync(updates with { Seed = 2 }, length);
        var (during, seconds) = await SplitAsync(silos, updates);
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

    private static async Task<Yielded> OfferAsync(
        BenchmarkArguments arguments,
        Order updates,
        TimeSpan warmUp,
        TimeSpan length
    )
    {
        await using var silos = NewCluster(arguments);
        await FillAsync(silos, updates, warmUp / 2);
        var rate = Yielded.RateOf(arguments, (await silos.MeasureAsync(updates, warmUp / 2)).PerSecond);
        var offered = updates with { Arrivals = rate, Seed = 2 };
        var before = await silos.MeasureAsync(offered, length);
        var (during, seconds) = await SplitAsync(silos, offered);
        return new(rate, seconds, before.P99, during.P99, during.Failed + during.Tally.Unknown);
    }

    // The autopilot would split a lone group of this size while it is being filled.
    private static SiloCluster NewCluster(BenchmarkArguments arguments) =>
        new(arguments.DataDirectory, hasProcessPerSilo: true, [new StorageSettings(StorageKind.Raft, Storage, "1")])
        {
            IsOnlyAdvised = true,
        };

    private static async Task FillAsync(SiloCluster silos, Order updates, TimeSpan warmUp)
    {
        await silos.StartAsync(SiloCluster.First);
        Console.Error.WriteLine($"Writing {updates.Keys:N0} states.");
        await silos.MeasureAsync(updates with { Operation = Operation.Insert, Calls = updates.Keys });
        await silos.MeasureAsync(updates with { Seed = 1 }, warmUp);
    }

    private static async Task<(Measurement Load, double Seconds)> SplitAsync(SiloCluster silos, Order updates)
    {
        Console.Error.WriteLine("Splitting.");
        var seconds = 0.0;
        var load = await silos.MeasureAsync(updates with { Seed = 3 }, async () =>
        {
            var began = Stopwatch.GetTimestamp();
            await silos.SplitAsync(Storage);
            seconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
        });
        return (load, seconds);
    }

    private static string Row(string name, Measurement load) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"| {name} | {load.PerSecond:N0} | {load.P50:0.0} | {load.P99:0.0} | {load.Tally.Longest:N0} | "
                + $"{load.Failed + load.Tally.Unknown:N0} |"
        );
}
