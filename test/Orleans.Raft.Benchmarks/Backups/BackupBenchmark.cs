using System.Diagnostics;
using System.Globalization;
using Orleans.Raft.Benchmarks.Hosting;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Scale;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Backups;

/// <summary>What a full backup, an increment and a restore cost, and how much increments slow writes down.</summary>
internal sealed class BackupBenchmark : IBenchmark
{
    private const string Storage = "raft";
    private const int Callers = 256;

    // The groups delete their notes within this time after they are no longer needed.
    private static readonly TimeSpan Sweep = TimeSpan.FromSeconds(3);

    public string Name => "backup";

    public string Description =>
        "A full backup, increments and a restore [--size 2M] [--rounds 4] [--seconds 10], or beside another revision: "
        + "--against REV [--size 1M] [--increments 500]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        if (arguments.Option("--against") is { } revision)
        {
            return await BackupComparison.RunAsync(revision, arguments);
        }

        var size = DataSize.Parse(arguments.Option("--size") ?? "2M");
        var (rounds, length) = (arguments.Rounds ?? 4, TimeSpan.FromSeconds(arguments.Seconds ?? 10));
        var updates = new Order(Operation.Update, Storage, Callers, size.States, size.Bytes);
        string[] rows;
        (List<Measurement> Without, List<Measurement> With) writes;
        await using (var silos = await StartAsync(arguments, "source"))
        {
            var fill = await TimeAsync("Writing all states", async () =>
                new(
                    (await silos.MeasureAsync(updates with { Operation = Operation.Insert, Calls = size.States }))
                        .Tally
                        .Done
                        .Count,
                    0
                )
            );
            var full = await TimeAsync("A full backup", () => BackupSteps.RunAsync(silos, BackupStep.Full));
            await silos.MeasureAsync(updates with { Calls = size.States / 100 });
            rows =
            [
                fill,
                full,
                await TimeAsync("An increment after updates of 1 %", () =>
                    BackupSteps.RunAsync(silos, BackupStep.Increment)
                ),
            ];
            writes = await CompareWritesAsync(silos, updates, rounds, length);
        }

        Directory.Delete(Path.Combine(arguments.DataDirectory, "source"), recursive: true);
        await using var empty = await StartAsync(arguments, "target");
        var restore = await TimeAsync("Restoring the backup with that increment", () =>
            BackupSteps.RunAsync(empty, BackupStep.Restore)
        );
        return string.Create(
            CultureInfo.InvariantCulture,
            $"""
            ## Backups

            Three silos in one process have {size} in 16 groups. The backups are encrypted, go to a directory on the same
            disk, and are read back as the schedule does it. {Callers} callers write the states. That and the restore, which
            includes its verification, each begin in a new process.

            | | Seconds | Records | MB |
            | --- | ---: | ---: | ---: |
            {string.Join('\n', rows)}
            {restore}

            The same callers then update random states, in {rounds} rounds of {length.TotalSeconds} s with and without increments.
            Each window with increments includes one that saves the updates of an equal time before it, and the
            deletion of their notes.

            | | Updates per second | Processor per update (ms) | Longest (ms) | Failed or unknown |
            | --- | ---: | ---: | ---: | ---: |
            {Row("Without increments", writes.Without)}
            {Row("With increments", writes.With)}

            {Report.Machine()}
            """
        );
    }

    private static async Task<SiloCluster> StartAsync(BenchmarkArguments arguments, string name)
    {
        var silos = new SiloCluster(
            Path.Combine(arguments.DataDirectory, name),
            hasProcessPerSilo: false,
            [new StorageSettings(StorageKind.Raft, Storage, "16")]
        )
        {
            Configuration =
            {
                ["Orleans:Raft:Backup:Directory"] = Path.Combine(arguments.DataDirectory, "backups"),
                ["Orleans:Raft:Backup:Keys:dummy"] = new string('0', 64),
                ["Orleans:Raft:Backup:EncryptWith"] = "dummy",
            },
        };
        await silos.StartAsync(SiloCluster.First);
        return silos;
    }

    // In turns, because compactions come in waves that are longer than a window.
    private static async Task<(List<Measurement> Without, List<Measurement> With)> CompareWritesAsync(
        SiloCluster silos,
        Order updates,
        int rounds,
        TimeSpan length
    )
    {
        var (without, with, seed) = (new List<Measurement>(), new List<Measurement>(), 0);
        for (var round = 0; round < rounds; round++)
        {
            await BackupSteps.RunAsync(silos, BackupStep.StopRecording);
            await silos.MeasureAsync(updates with { Seed = ++seed }, Sweep);
            without.Add(await silos.MeasureAsync(updates with { Seed = ++seed }, length));
            await BackupSteps.RunAsync(silos, BackupStep.ResumeRecording);
            await silos.MeasureAsync(updates with { Seed = ++seed }, length);
            with.Add(
                await silos.MeasureAsync(updates with { Seed = ++seed }, () =>
                    Task.WhenAll(BackupSteps.RunAsync(silos, BackupStep.Increment), Pause.ForAsync(length))
                )
            );
            Console.Error.WriteLine($"without increments: {without[^1]}\nwith increments: {with[^1]}");
        }

        return (without, with);
    }

    private static async Task<string> TimeAsync(string name, Func<Task<BackupSize?>> step)
    {
        Console.Error.WriteLine($"{name} ...");
        var began = Stopwatch.GetTimestamp();
        var (records, bytes) = (await step())!;
        var row = string.Create(
            CultureInfo.InvariantCulture,
            $"| {name} | {Stopwatch.GetElapsedTime(began).TotalSeconds:N1} | {records:N0} | {(bytes == 0 ? "–" : $"{bytes / 1e6:N1}")} |"
        );
        Console.Error.WriteLine(row);
        return row;
    }

    private static string Row(string name, List<Measurement> windows) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"| {name} | {windows.Average(static one => one.PerSecond):N0} | {windows.Average(static one => one.ProcessorPerCall):0.000} | "
                + $"{windows.Max(static one => one.Tally.Longest):N0} | {windows.Sum(static one => one.Failed + one.Tally.Unknown):N0} |"
        );
}
