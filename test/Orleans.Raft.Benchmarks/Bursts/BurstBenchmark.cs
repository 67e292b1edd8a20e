using System.Text;
using RigApplication;

namespace Orleans.Raft.Benchmarks.Bursts;

/// <summary>
/// The work that an application gets done in a burst, beside the same provider behind a semaphore. Each measurement
/// has a new cluster of silo processes with default options.
/// </summary>
internal sealed class BurstBenchmark : IBenchmark
{
    private static readonly Burst[] All =
    [
        new("reminders", 40_000, static (scenes, count) => scenes.RemindAsync(count), BurstScenes.RemindersSetting),
        new("start", 30_000, static (scenes, count) => scenes.ActivateAsync(count)),
        new("stop", 6_000, static (scenes, count) => scenes.StopAsync(count)),
        new("collection", 20_000, static (scenes, count) => scenes.CollectAsync(count)),
        new("jobs", 20_000, static (scenes, count) => scenes.RunJobsAsync(count), BurstScenes.JobsSetting),
        new("fan-out", 20_000, static (scenes, count) => scenes.FanOutAsync(count), BurstScenes.StreamsSetting),
        new("large", 256, static (scenes, count) => scenes.ActivateAsync(count, bytes: 1 << 20)),
        new("crash", 20_000, static (scenes, count) => scenes.CrashAsync(count)),
    ];

    public string Name => "bursts";

    public string Description =>
        "work done in a burst, beside a semaphore [--only NAME,...] [--count N] [--silos N] [--processors N] [--log FILE]";

    public int MostRoundTrips => 0;

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var table = new StringBuilder()
            .AppendLine("## Bursts\n")
            .AppendLine(
                "Each burst meets new silo processes with default options, and no caller retries. The semaphore"
            )
            .AppendLine(
                "stands before the same provider on each silo, as a pool of connections does before a database.\n"
            )
            .AppendLine(
                $"| Burst | Grains | Done | Time | Done behind a semaphore of {LimitedStorage.Limit} | Time | Ratio of times |"
            )
            .AppendLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: |");
        var bursts = arguments.Option("--only")?.Split(',').Select(Find).ToArray() ?? All;

        // Otherwise the first measurement alone would pay for compiling the client, and for a virtual machine's first
        // use of its memory.
        await MeasureAsync(bursts[0], LimitedStorage.Name, arguments);
        foreach (var burst in bursts)
        {
            List<BurstResult> plain = [];
            List<BurstResult> limited = [];
            for (var round = 0; round < (arguments.Rounds ?? 1); round++)
            {
                plain.Add(await MeasureAsync(burst, WorkStore.Raft, arguments));
                limited.Add(await MeasureAsync(burst, LimitedStorage.Name, arguments));
            }

            table.AppendLine(
                $"| {burst.Name} | {plain[0].Count:n0} | {Cells(plain)} | {Cells(limited)} | "
                    + $"{Seconds(plain) / Seconds(limited):f2} |"
            );
        }

        return $"{table}\n{Report.Machine()}";
    }

    private static Burst Find(string name) =>
        Array.Find(All, burst => burst.Name == name)
        ?? throw new ArgumentException($"'{name}' is none of {string.Join(", ", All.Select(static one => one.Name))}.");

    private static double Seconds(List<BurstResult> rounds) =>
        Statistics.Median(rounds.Select(static round => round.Time.TotalSeconds));

    private static string Cells(List<BurstResult> rounds) =>
        rounds.MinBy(static round => round.Stored) is { Skipped: > 0 } worst
            ? $"{worst.Stored:n0}, and {worst.Skipped:n0} registered too late | {Seconds(rounds):f1} s"
            : $"{rounds.Min(static round => round.Stored):n0} | {Seconds(rounds):f1} s";

    private static async Task<BurstResult> MeasureAsync(Burst burst, string storage, BenchmarkArguments arguments)
    {
        await using var log = TextWriter.Synchronized(
            arguments.Option("--log") is { } file ? File.AppendText(file) : TextWriter.Null
        );
        await using var rig = new SiloRig(log.WriteLine, arguments.DataDirectory)
        {
            Voters = [.. Enumerable.Range(1, (int)arguments.Number("--silos", 3))],
            Processors = (int)arguments.Number("--processors", 16),
            Settings = { [WorkStore.StorageSetting] = storage },
        };
        if (burst.Feature is not null)
        {
            rig.Settings[burst.Feature] = "Raft";
        }

        var count = (int)arguments.Number("--count", burst.Count);
        var result = await burst.RunAsync(new BurstScenes(rig, WorkGrain.Type), count);
        Console.Error.WriteLine($"{burst.Name}, {storage}: {result}");
        return result;
    }

    private sealed record Burst(
        string Name,
        int Count,
        Func<BurstScenes, int, Task<BurstResult>> RunAsync,
        string? Feature = null
    );
}
