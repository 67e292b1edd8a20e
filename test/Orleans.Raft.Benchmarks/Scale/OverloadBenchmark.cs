using System.Globalization;
using System.Text;
using Orleans.Raft.Benchmarks.Hosting;
using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>One step of <c>overload</c>: a multiple of the peak rate of its round, and what offering it showed.</summary>
internal sealed record OverloadStep(double Factor, double Peak, Measurement Load)
{
    public double Share => Load.PerSecond / Peak;
}

/// <summary>
/// What happens when calls arrive at a fixed rate, below and above what the cluster can do. Each round measures the peak
/// again, because compactions and a machine's other users change it within a minute.
/// </summary>
internal sealed class OverloadBenchmark : IBenchmark
{
    private const string Chart = "overload.svg";
    private const string DefaultSteps = "0.5,1,2";
    private const string Columns =
        "| Offered (× peak) | Done per second (× peak) | p50 (ms) | p99 (ms) | `RaftBusyException`s | Their p50 (ms) "
        + "| Their p99 (ms) | Other failures | Unknown | Resident (MB) | Done in the second half (× peak) |";

    public string Name => "overload";

    public string Description =>
        "An open loop up to twice the peak rate, with a chart [--calls inserts|updates|reads] [--size 20k] "
        + $"[--steps {DefaultSteps}] [--peak RATE] [--chart FILE] {ScaleSettings.Usage}";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        var (settings, length) = (new ScaleSettings(arguments), TimeSpan.FromSeconds(arguments.Seconds ?? 90));
        var size = DataSize.Parse(arguments.Option("--size") ?? "20k");
        var (operation, calls) = (arguments.Option("--calls") ?? "inserts") switch
        {
            "inserts" => (Operation.Insert, "writes a new state"),
            "updates" => (Operation.Update, "reads and writes a random state"),
            "reads" => (Operation.Read, "reads a random state"),
            var other => throw new ArgumentException($"--calls is inserts, updates or reads, not '{other}'."),
        };

        // The highest step comes first, and so is nearest to the measurement of the peak.
        var factors = (arguments.Option("--steps") ?? DefaultSteps)
            .Split(',')
            .Select(static factor => double.Parse(factor, CultureInfo.InvariantCulture))
            .OrderDescending()
            .ToList();
        await using var cluster = await FilledCluster.CreateAsync(settings, size);
        await cluster.StartAsync();
        await cluster.FillAsync((tenth, load) => Console.Error.WriteLine($"{SizeResults.Tenth(tenth)}: {load}"));
        await cluster.WarmUpAsync();
        var (stream, rounds, all) = (20, arguments.Rounds ?? 1, new List<OverloadStep>());
        for (var round = 0; round < rounds; round++)
        {
            var peak = arguments.Option("--peak") is null ? await FindPeakAsync() : arguments.Number("--peak", 0);
            foreach (var factor in factors)
            {
                var load = await cluster.Silos.MeasureAsync(NextOrder() with { Arrivals = factor * peak }, length);
                all.Add(new OverloadStep(factor, peak, load));
                Show(all[^1]);
                await Pause.ForAsync(length / 10);
            }
        }

        var steps = MediansOf(all);
        var folder = Environment.GetCommandLineArgs().Contains("--write") ? "docs" : "artifacts";
        var chart = Path.GetFullPath(arguments.Option("--chart") ?? Path.Combine(Report.RepositoryRoot, folder, Chart));
        Directory.CreateDirectory(Path.GetDirectoryName(chart)!);
        await File.WriteAllTextAsync(chart, OverloadChart.Draw(steps));
        Console.Error.WriteLine($"The chart is in {chart}");
        return Print(
            $"Each call {calls} of {size.Bytes:N0} bytes, starting with {size.States:N0} states.\n{settings}",
            rounds,
            length,
            steps
        );

        // The clock's ticks rise faster than any load writes, so new keys are new in a reused directory as well.
        Order NextOrder() =>
            cluster.OrderOf(operation, stream++) with
            {
                FirstKey = operation == Operation.Insert ? DateTime.UtcNow.Ticks : 0,
            };

        // More callers make larger batches, so the usual number may not reach the peak.
        async Task<double> FindPeakAsync()
        {
            var (best, time) = (0.0, TimeSpan.FromSeconds(Math.Min(length.TotalSeconds, 10)));
            foreach (var callers in (int[])[settings.Callers, 4 * settings.Callers])
            {
                var load = await cluster.Silos.MeasureAsync(NextOrder() with { Callers = callers }, time);
                Console.Error.WriteLine($"Closed loop of {callers:N0} callers: {load}");
                best = Math.Max(best, load.PerSecond);
            }

            return best;
        }
    }

    private static List<OverloadStep> MediansOf(List<OverloadStep> all) =>
        [
            .. all.GroupBy(static step => step.Factor)
                .Select(static same => same.OrderBy(static step => step.Share).ElementAt(same.Count() / 2))
                .OrderBy(static step => step.Factor),
        ];

    private static void Show(OverloadStep step)
    {
        var tally = step.Load.Tally;
        Console.Error.WriteLine(
            $"{step.Factor:0.00} × peak: {step.Share:0.00} × peak done, {step.Load}; "
                + $"busy p50 {tally.Busy.Percentile(0.5):0.0} "
                + $"p99 {tally.Busy.Percentile(0.99):0.0} ms, {tally.Unsent:N0} not sent"
                + (tally.FirstError is { } error ? $"\n    first error: {error}" : "")
        );
    }

    private static string Print(string setup, int rounds, TimeSpan length, List<OverloadStep> steps)
    {
        var text = new StringBuilder(
            $"""
            ## Overload

            {setup}
            A round measures the peak rate, and then offers multiples of it
            for {length.TotalSeconds} s each, at fixed arrival times.
            {(
                rounds == 1 ? "There was one round" : $"Each row is the median of {rounds} rounds"
            )}. Latency is counted from the
            time at which a call was due.

            ![Latency and completed calls against the offered load]({Chart})

            {Columns}
            | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |

            """
        );
        foreach (var (factor, peak, load) in steps)
        {
            var busy = load.Tally.Busy;
            text.AppendLine(
                $"| {factor:0.00} | {load.PerSecond:N0} ({load.PerSecond / peak:0.00}) | {load.P50:N1} | {load.P99:N1} "
                    + $"| {busy.Count:N0} "
                    + (busy.Count == 0 ? "| – | – " : $"| {busy.Percentile(0.5):N1} | {busy.Percentile(0.99):N1} ")
                    + $"| {load.Tally.Failed:N0} | {load.Tally.Unknown:N0} | {load.Used.Resident / 1e6:N0} "
                    + $"| {load.LatePerSecond / peak:0.00} |"
            );
        }

        foreach (var (factor, _, load) in steps.Where(static step => step.Load.Tally.Unsent > 0))
        {
            text.AppendLine(
                $"\nAt {factor} × peak, {load.Tally.Unsent:N0} calls were not sent, because too many were pending."
            );
        }

        return $"{text}\n{Report.Machine()}";
    }
}
