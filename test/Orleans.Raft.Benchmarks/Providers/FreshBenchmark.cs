using System.Diagnostics;
using System.Globalization;
using System.Text;
using Orleans.Raft.Benchmarks.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>
/// What new grains cost: each operation activates one that was never there, whose state is read and then written once.
/// </summary>
internal sealed class FreshBenchmark : IBenchmark
{
    private const string Peer = "redis-synced";

    private static readonly (string Name, string GrainType)[] Storages =
    [
        ("memory", "memory-state"),
        ("raft", "raft-state"),
        (Peer, "redis-synced-state"),
        ("postgresql", "postgresql-state"),
    ];

    private long _last;

    public string Name => "fresh";

    public string Description =>
        "New grains, each activated, read and written once, in Redis, PostgreSQL and Raft in one run "
        + "[--only raft,redis-synced] [--callers 1,16,64] [--groups 16] [--counts]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (rounds, seconds) = (arguments.Rounds ?? 3, arguments.Seconds ?? 2);
        var only = arguments.Option("--only")?.Split(',');
        int[] callers = [.. (arguments.Option("--callers") ?? "1,16,64").Split(',').Select(int.Parse)];
        var groups = int.Parse(arguments.Option("--groups") ?? "16", CultureInfo.InvariantCulture);
        await using var databases = await Databases.StartAsync(arguments.DataDirectory, name =>
            name is Peer or "postgresql" && IsWanted(name)
        );
        await using var cluster = await BenchmarkCluster.StartAsync(
            arguments.DataDirectory,
            groups,
            inMemory: false,
            databases.AddTo
        );
        var storages = Storages
            .Where(storage => IsWanted(storage.Name) && !databases.IsMissing(storage.Name))
            .ToArray();
        foreach (var (_, type) in storages)
        {
            await MeasureAsync(cluster.Grains, type, 64, TimeSpan.FromSeconds(10));
        }

        var measured = new Dictionary<(int Callers, string Name), List<double>>();
        for (var round = 1; round <= rounds; round++)
        {
            foreach (var count in callers)
            {
                foreach (var (name, type) in storages)
                {
                    using var counts = arguments.Rest.Contains("--counts") ? new RaftCounts() : null;
                    var rate = await MeasureAsync(cluster.Grains, type, count, TimeSpan.FromSeconds(seconds));
                    (measured.TryGetValue((count, name), out var rates) ? rates : measured[(count, name)] = []).Add(
                        rate
                    );
                    Console.Error.WriteLine(
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"round {round} {name, -12} {count, 3} callers: {rate:N0} new grains/s "
                        ) + counts?.Describe(Math.Max(1, (int)(rate * seconds)))
                    );
                }
            }
        }

        return Print(measured, databases.Missing, groups, rounds, seconds);

        bool IsWanted(string name) => only is null || only.Contains(name, StringComparer.Ordinal);
    }

    private async Task<double> MeasureAsync(IGrainFactory grains, string type, int callers, TimeSpan duration)
    {
        var began = Stopwatch.GetTimestamp();
        var counts = await Task.WhenAll(
            Enumerable
                .Range(0, callers)
                .Select(_ =>
                    Task.Run(async () =>
                    {
                        var count = 0;
                        for (; Stopwatch.GetElapsedTime(began) < duration; count++)
                        {
                            var key = GrainIdKeyExtensions.CreateIntegerKey(Interlocked.Increment(ref _last));
                            await grains.GetGrain<IStateGrain>(GrainId.Create(type, key.ToString()!)).WriteAsync();
                        }

                        return count;
                    })
                )
        );
        return counts.Sum() / Stopwatch.GetElapsedTime(began).TotalSeconds;
    }

    private static string Print(
        Dictionary<(int Callers, string Name), List<double>> measured,
        List<string> missing,
        int groups,
        int rounds,
        double seconds
    )
    {
        var text = new StringBuilder();
        text.AppendLine("## New grains").AppendLine();
        text.AppendLine(
                CultureInfo.InvariantCulture,
                $"Each operation calls a grain that was never there: it is activated in one of three silos, its state is read, "
                    + $"and {ProvidersBenchmark.ValueBytes} bytes are written. Raft with {groups} groups, Redis with "
                    + $"`appendfsync always`. Medians of {rounds} rounds of {seconds} s, storages taking turns."
            )
            .AppendLine();
        text.AppendLine("| storage | callers | new grains a second | rate ÷ redis-synced's |");
        text.AppendLine("| --- | ---: | ---: | ---: |");
        foreach (var ((callers, name), rates) in measured.OrderBy(pair => (pair.Key.Name, pair.Key.Callers)))
        {
            var ratio = measured.TryGetValue((callers, Peer), out var others)
                ? Statistics.Median(rates.Zip(others, (own, other) => own / other))
                : double.NaN;
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {name} | {callers} | {Statistics.Median(rates):N0} | {ratio:0.00} |"
            );
        }

        text.AppendLine();
        if (missing.Count > 0)
        {
            text.AppendLine($"Not measured, because it was not there: {string.Join("; ", missing)}.").AppendLine();
        }

        text.AppendLine(Report.Machine());
        return text.ToString();
    }
}
