using System.Diagnostics;
using System.Globalization;
using System.Runtime;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Raft.Storage.Transactions;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.SingleActivation;

/// <summary>
/// What single activation costs where nothing fails: calls of active grains, and first calls, which activate them.
/// Three silos with it and three without it take turns. All are in one process: the code that
/// two processes compile differs by more than the cost. A second cluster without it shows the noise.
/// </summary>
internal sealed class ActivationBenchmark : IBenchmark
{
    private const int WarmUpTurns = 8;

    // Two clusters of the same kind differ by some percent for as long as they run, which is more than the cost. So
    // they are started anew until this time is over.
    private const double DefaultSeconds = 360;

    // Longer than the runtime waits before it optimizes what was called often.
    private static readonly TimeSpan Quiet = TimeSpan.FromMilliseconds(150);

    // A turn is a number of calls and not a time, so that all clusters have as many activations. Turns are short, since
    // the speed of a virtual machine changes by half within a second.
    private static readonly (string Load, string Name, int Calls, int Rounds)[] Loads =
    [
        ("client", "calls from a client", 1_500, 36),
        ("any", "calls to any silo", 2_000, 42),
        ("near", "calls within a silo", 2_000, 42),
        ("yield", "the same, method yields once", 2_000, 12),
        ("new", "activations", 1_000, 4),
    ];

    public string Name => "activation";

    public int MostRoundTrips => 0;

    public string Description =>
        "grain calls and activations a second with and without single activation "
        + "[--loads client,any,near,yield,new]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var wanted = arguments.Option("--loads")?.Split(',');
        var loads = Array.FindAll(Loads, load => wanted?.Contains(load.Load) ?? true);
        string[] kinds = ["none", "again", "directory", "default", "single"];
        var rates = Array.ConvertAll(loads, _ => Array.ConvertAll(kinds, static _ => new List<double[]>()));
        var (time, start) = (Stopwatch.StartNew(), 0);
        for (; start < 2 || time.Elapsed.TotalSeconds < (arguments.Seconds ?? DefaultSeconds); start++)
        {
            Console.Error.WriteLine($"Start {start + 1}, after {time.Elapsed.TotalSeconds:0} s.");

            // All at once, so that no kind is always the oldest in the heap.
            var clusters = await Task.WhenAll(
                kinds.Select(kind =>
                    ActivationCluster.StartAsync(arguments.DataDirectory, $"{kind}{start}", silo =>
                        Configure(silo, kind)
                    )
                )
            );
            try
            {
                // Activations come last, since they pile up.
                foreach (var ((load, _, calls, rounds), into) in loads.Zip(rates))
                {
                    await WarmUpAsync(clusters, load, calls, start == 0 ? WarmUpTurns : 1);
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

            Empty calls a second of {ActivationCluster.Callers} callers: without leases or the gateway's filter, and with
            Orleans' default directory; the same again; the same with Orleans' distributed directory; with the defaults
            of Raft clustering; and with `UseRaftSingleActivation`. Ratios are means
            of {start} starts of the clusters, ± their standard error. Garbage collection is charged by the byte.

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

    // Each kind has the filter of a Raft grain storage, which the lease's filter calls if there is one.
    private static void Configure(ISiloBuilder silo, string kind)
    {
        var ofStorage = new FailedWriteFilter(new TransactionFilter());
        silo.Services.AddSingleton(new LeaseFilter.Next(ofStorage));
        if (kind is "single")
        {
            silo.UseRaftSingleActivation();
        }
        else if (kind is "directory")
        {
            silo.Services.Where(one => !one.IsKeyedService && IsOfLeaseOrFilter(one))
                .ToList()
                .ForEach(part => silo.Services.Remove(part));
            silo.AddIncomingGrainCallFilter(ofStorage);
        }
        else if (kind is "none" or "again")
        {
            silo.Services.Where(IsOfLeaseOrFilter).ToList().ForEach(part => silo.Services.Remove(part));
            silo.AddIncomingGrainCallFilter(ofStorage);
        }
    }

    private static bool IsOfLeaseOrFilter(ServiceDescriptor service)
    {
        if (service.IsKeyedService)
        {
            return service.ServiceType == typeof(IGrainDirectory)
                && service.ServiceKey is GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY;
        }

        return service.ServiceType == typeof(IIncomingGrainCallFilter)
            || (
                service.ServiceType == typeof(IConfigureGrainContextProvider)
                && service.ImplementationFactory?.Method.Module == typeof(LeaseFilter).Module
            );
    }

    private static async Task WarmUpAsync(ActivationCluster[] clusters, string load, int calls, int turns)
    {
        for (var turn = 0; turn < turns; turn++)
        {
            for (var silo = 0; silo < ActivationCluster.Silos; silo++)
            {
                await Task.WhenAll(
                    clusters.Select(cluster => cluster.MeasureAsync(load, load == "new" ? calls / 4 : calls, silo))
                );
            }

            await SettleAsync();
        }
    }

    private static async Task MeasureAsync(
        ActivationCluster[] clusters,
        string load,
        int rounds,
        int calls,
        List<double[]>[] rates
    )
    {
        var turns = Array.ConvertAll(clusters, _ => new ActivationCluster.Turn[rounds]);
        var order = Enumerable.Range(0, clusters.Length).ToArray();
        for (var round = 0; round < rounds; round++)
        {
            // In a rotation each cluster would always follow the same one.
            Random.Shared.Shuffle(order);
            foreach (var kind in order)
            {
                turns[kind][round] = await clusters[kind].MeasureAsync(load, calls, round);
            }
        }

        // A collection hits one turn in several, so a median would leave out what a kind allocates more than another.
        var all = turns.SelectMany(static own => own).ToList();
        var pauseOfByte = all.Sum(static turn => turn.PausedSeconds) / all.Sum(static turn => turn.Bytes);
        foreach (var (own, into) in turns.Zip(rates))
        {
            into.Add(
                Array.ConvertAll(own, turn => calls / (turn.Seconds - turn.PausedSeconds + (turn.Bytes * pauseOfByte)))
            );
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

    // The rounds of one start are not independent, so the error is that of the starts' medians.
    private static string Cell(List<double[]> own, List<double[]> first)
    {
        var rate = Statistics.Median(own.SelectMany(static rounds => rounds));
        var ratios = own.Zip(first, static (a, b) => Statistics.Median(a.Zip(b, static (x, y) => x / y))).ToList();
        var mean = ratios.Average();
        var error = Math.Sqrt(ratios.Sum(ratio => Math.Pow(ratio - mean, 2)) / (ratios.Count - 1) / ratios.Count);
        return own == first
            ? string.Create(CultureInfo.InvariantCulture, $"{rate:N0}")
            : string.Create(CultureInfo.InvariantCulture, $"{rate:N0} ({mean:0.000} ± {error:0.000})");
    }
}
