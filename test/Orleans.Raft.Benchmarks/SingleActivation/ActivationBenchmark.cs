using System.Globalization;
using System.Text;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.SingleActivation;

/// <summary>
/// What single activation costs where nothing fails: calls of active grains, and first calls, which activate them. Three
/// silos with it and three with each of Orleans' directories take turns, each three in a process of their own.
/// </summary>
internal sealed class ActivationBenchmark : IBenchmark
{
    private const int WarmUpTurns = 50;

    // A turn is a number of calls and not a time, so that all processes have as many activations on their heaps.
    private static readonly (string Load, string Name, int Calls)[] Loads =
    [
        ("near", "calls within a silo", 20_000),
        ("any", "calls to any silo", 10_000),
        ("new", "activations", 3_000),
    ];

    public string Name => "activation";

    public string Description =>
        "grain calls and activations a second with and without UseRaftSingleActivation [--loads near,any,new]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        if (arguments.Option("--serve") is { } kind)
        {
            await ActivationProcess.ServeAsync(kind, arguments.Option("--redis"), arguments.DataDirectory);
            return "";
        }

        var rounds = arguments.Rounds ?? 60;
        var loads = arguments.Option("--loads")?.Split(',');
        await using var redis = await StartRedisAsync(arguments.DataDirectory);
        string[] kinds = redis is null
            ? ["default", "distributed", "single"]
            : ["default", "distributed", "single", "redis"];
        var processes = new List<ActivationProcess>();
        try
        {
            foreach (var name in kinds)
            {
                processes.Add(
                    await ActivationProcess.StartAsync(name, redis?.Port, Path.Combine(arguments.DataDirectory, name))
                );
            }

            var text = new StringBuilder(
                $"""
                ## Single activation

                Empty calls a second of {ActivationProcess.Callers} callers in {rounds} rounds: with Orleans'
                default directory, its distributed one, `UseRaftSingleActivation` (the distributed one and the lease),
                and its Redis directory (one server on the same machine, without a disk).

                | | {string.Join(" | ", kinds)} |
                | --- |{string.Concat(kinds.Select(static _ => " ---: |"))}

                """
            );

            // Activations come last, since they pile up.
            foreach (var (load, name, calls) in Loads.Where(load => loads?.Contains(load.Load) ?? true))
            {
                Console.Error.WriteLine($"Measuring {name}.");
                var rates = await MeasureAsync(processes, load, rounds, calls);
                text.AppendLine($"| {name} | {string.Join(" | ", rates.Select(own => Cell(own, rates[0])))} |");
            }

            return $"{text}\n{Report.Machine()}";
        }
        finally
        {
            foreach (var process in processes)
            {
                await process.DisposeAsync();
            }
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

    private static async Task<List<double>[]> MeasureAsync(
        List<ActivationProcess> processes,
        string load,
        int rounds,
        int calls
    )
    {
        var rates = processes.Select(static _ => new List<double>()).ToArray();

        var compiled = await Task.WhenAll(processes.Select(process => WarmUpAsync(process, load, calls)));

        // Each process has each place in a round as often.
        for (var round = 0; round < rounds; round++)
        {
            for (var place = 0; place < processes.Count; place++)
            {
                var turn = (round + place) % processes.Count;
                rates[turn].Add(await processes[turn].MeasureAsync(load, calls));
            }
        }

        foreach (var (process, own, before) in processes.Zip(rates, compiled))
        {
            var (seconds, compiling) = (own.Sum(rate => calls / rate), await process.SettleAsync() - before);
            Console.Error.WriteLine(
                $"  {process.Name}: {seconds:0.0} s for all turns, {compiling:0.0} s of compiling meanwhile"
            );
        }

        return rates;
    }

    // Under full load the compiler gets so little of two cores that it is not done after twenty seconds.
    private static async Task<double> WarmUpAsync(ActivationProcess process, string load, int calls)
    {
        var compiled = 0.0;
        for (var turn = 0; turn < WarmUpTurns; turn++)
        {
            await process.MeasureAsync(load, calls / 4);
            compiled = await process.SettleAsync();
        }

        return compiled;
    }

    private static string Cell(List<double> own, List<double> first) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Statistics.Median(own):N0} ({Statistics.Median(own.Zip(first, static (a, b) => a / b)):0.00})"
        );
}
