using System.Globalization;
using System.Runtime;
using System.Text;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Providers;
using StackExchange.Redis;

namespace Orleans.Raft.Benchmarks.SingleActivation;

/// <summary>
/// What single activation costs where nothing fails: calls of active grains, and first calls, which activate them. Three
/// silos with it and three with each of Orleans' directories take turns. All are in one process: the code that
/// two processes compile differs by more than the cost.
/// </summary>
internal sealed class ActivationBenchmark : IBenchmark
{
    private const int WarmUpTurns = 30;

    // Two clusters of the same kind differ by some percent for as long as they run, which is more than the cost.
    private const int Starts = 10;

    // Longer than the runtime waits before it optimizes what was called often.
    private static readonly TimeSpan Quiet = TimeSpan.FromMilliseconds(150);

    // A turn is a number of calls and not a time, so that all clusters have as many activations.
    private static readonly (string Load, string Name, int Calls, int Rounds)[] Loads =
    [
        ("client", "calls from a client", 3_000, 32),
        ("any", "calls to any silo", 5_000, 32),
        ("near", "calls within a silo", 10_000, 16),
        ("new", "activations", 2_000, 4),
    ];

    public string Name => "activation";

    public string Description =>
        "grain calls and activations a second with and without UseRaftSingleActivation [--loads client,any,near,new]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var wanted = arguments.Option("--loads")?.Split(',');
        var loads = Array.FindAll(Loads, load => wanted?.Contains(load.Load) ?? true);
        await using var redis = await StartRedisAsync(arguments.DataDirectory);
        string[] kinds = ["default", "filter", "single", .. redis is null ? [] : (string[])["redis"]];
        var rates = Array.ConvertAll(loads, _ => Array.ConvertAll(kinds, static _ => new List<double>()));
        for (var start = 0; start < Starts; start++)
        {
            Console.Error.WriteLine($"Start {start + 1} of {Starts}.");
            var clusters = new List<ActivationCluster>();
            try
            {
                foreach (var kind in kinds)
                {
                    clusters.Add(
                        await ActivationCluster.StartAsync(arguments.DataDirectory, $"{kind}{start}", silo =>
                            Configure(silo, kind, redis?.Port)
                        )
                    );
                }

                // Activations come last, since they pile up.
                foreach (var ((load, _, calls, rounds), into) in loads.Zip(rates))
                {
                    await WarmUpAsync(clusters, load, calls, start == 0 ? WarmUpTurns : 2);
                    await MeasureAsync(clusters, load, arguments.Rounds ?? rounds, calls, into);
                }
            }
            finally
            {
                await Task.WhenAll(clusters.Select(static cluster => cluster.DisposeAsync().AsTask()));
            }
        }

        var text = new StringBuilder(
            $"""
            ## Single activation

            Empty calls a second of {ActivationCluster.Callers} callers, with Orleans' defaults, a call filter that does
            nothing, `UseRaftSingleActivation`, and Orleans' Redis directory (one server, without a disk); over
            {Starts} starts of the clusters.

            | | {string.Join(" | ", kinds)} |
            | --- |{string.Concat(kinds.Select(static _ => " ---: |"))}

            """
        );
        foreach (var (load, row) in loads.Zip(rates))
        {
            text.AppendLine($"| {load.Name} | {string.Join(" | ", row.Select(own => Cell(own, row[0])))} |");
        }

        return $"{text}\n{Report.Machine()}";
    }

    private static void Configure(ISiloBuilder silo, string kind, int? redis)
    {
        switch (kind)
        {
            case "single":
                silo.UseRaftSingleActivation();
                break;
            case "filter":
                silo.AddIncomingGrainCallFilter(static call => call.Invoke());
                break;
            case "redis":
                silo.UseRedisGrainDirectoryAsDefault(options =>
                    options.ConfigurationOptions = ConfigurationOptions.Parse($"127.0.0.1:{redis}")
                );
                break;
        }
    }

    private static async Task<ServerProcess?> StartRedisAsync(string data)
    {
        if (ServerProcess.Find("redis-server") is not { } command)
        {
            Console.Error.WriteLine(
                "The Redis directory is left out: there is no redis-server (package redis-server)."
            );
            return null;
        }

        var port = ServerProcess.FreePort();
        return await ServerProcess.StartAsync(
            port,
            command,
            "--port",
            port.ToString(CultureInfo.InvariantCulture),
            "--bind",
            "127.0.0.1",
            "--save",
            "",
            "--dir",
            data
        );
    }

    private static async Task WarmUpAsync(List<ActivationCluster> clusters, string load, int calls, int turns)
    {
        for (var turn = 0; turn < turns; turn++)
        {
            await Task.WhenAll(clusters.Select(cluster => cluster.MeasureAsync(load, calls / 4)));
            await SettleAsync();
        }
    }

    private static async Task MeasureAsync(
        List<ActivationCluster> clusters,
        string load,
        int rounds,
        int calls,
        List<double>[] rates
    )
    {
        // Each cluster has each place in a round as often.
        for (var round = 0; round < rounds; round++)
        {
            for (var place = 0; place < clusters.Count; place++)
            {
                var turn = (round + place) % clusters.Count;
                rates[turn].Add(await clusters[turn].MeasureAsync(load, calls));
            }
        }
    }

    // Under full load the compiler gets so little of two cores that it is not done after twenty seconds.
    private static async Task SettleAsync()
    {
        using var pace = new PeriodicTimer(Quiet);
        TimeSpan before;
        do
        {
            before = JitInfo.GetCompilationTime();
            await pace.WaitForNextTickAsync();
        } while (JitInfo.GetCompilationTime() - before > Quiet / 10);
    }

    private static string Cell(List<double> own, List<double> first) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Statistics.Median(own):N0} ({Statistics.Median(own.Zip(first, static (a, b) => a / b)):0.000})"
        );
}
