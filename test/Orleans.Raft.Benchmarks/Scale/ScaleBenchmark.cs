using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>Whether rates, latencies and memory stay as they are when the number of states grows.</summary>
internal sealed class ScaleBenchmark : IBenchmark
{
    private const string DefaultSizes = "200k,2M,10Mx256";
    private const string DefaultPhases = "fill,reads,updates,skewed,restart,postgresql";

    private static readonly string[] Phases =
    [
        "fill",
        "reads",
        "updates",
        "skewed",
        "steady",
        "away",
        "restart",
        "grow",
        "postgresql",
    ];

    public string Name => "scale";

    public string Description =>
        $"Millions of states, beside PostgreSQL [--sizes {DefaultSizes}] [--phases {string.Join(',', Phases)}|none] "
        + $"[--away 60] [--limit 300] {ScaleSettings.Usage}";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (settings, began) = (new ScaleSettings(arguments), DateTime.UtcNow);
        var phases = (arguments.Option("--phases") ?? DefaultPhases).Split(',').Except(["none"]).ToHashSet();
        if (phases.Except(Phases).FirstOrDefault() is { } unknown)
        {
            throw new ArgumentException($"There is no phase '{unknown}'. Choose from {string.Join(", ", Phases)}.");
        }

        if (phases.Contains("postgresql") && !PostgreSqlServer.CanStart)
        {
            throw new InvalidOperationException(
                $"The phase postgresql needs: {PostgreSqlServer.Needs}. To leave it out, pass --phases."
            );
        }

        var length = TimeSpan.FromSeconds(arguments.Seconds ?? 30);
        var sizes = (arguments.Option("--sizes") ?? DefaultSizes).Split(',').Select(DataSize.Parse);
        SizeResults[] all =
        [
            .. sizes.OrderBy(static size => size.States).Select(size => new SizeResults(settings, size)),
        ];
        foreach (var results in all)
        {
            if (phases.Any(static phase => phase != "postgresql"))
            {
                await RunRaftAsync(settings, results, phases, length, arguments);
            }

            if (phases.Contains("postgresql"))
            {
                await PostgreSqlPhases.RunAsync(settings, results, length);
            }

            if (!settings.IsKept)
            {
                Directory.Delete(settings.DirectoryOf(results.Size), recursive: true);
            }
        }

        return ScaleReport.Print(settings, all, began);
    }

    private static async Task RunRaftAsync(
        ScaleSettings settings,
        SizeResults results,
        HashSet<string> phases,
        TimeSpan length,
        BenchmarkArguments arguments
    )
    {
        await using var cluster = await FilledCluster.CreateAsync(settings, results.Size);
        var raft = new RaftPhases(cluster, results, TimeSpan.FromSeconds(arguments.Number("--limit", 300)));
        await raft.StartAndFillAsync();
        (string Name, Func<Task> Run)[] steps =
        [
            ("reads", () => raft.MeasureAsync(SizeResults.Reads, Operation.Read, length)),
            ("updates", () => raft.MeasureAsync(SizeResults.Updates, Operation.Update, length)),
            ("skewed", () => raft.MeasureAsync(SizeResults.Skewed, Operation.Update, length, isSkewed: true)),
            ("steady", () => raft.OverwriteAsync(length)),
            ("away", () => raft.AwayAsync(TimeSpan.FromSeconds(arguments.Number("--away", 60)))),
            ("restart", raft.RestartAsync),
            ("grow", raft.GrowAsync),
        ];
        foreach (var step in steps.Where(step => phases.Contains(step.Name)))
        {
            await step.Run();
        }
    }
}
