using System.Globalization;
using System.Text;
using Orleans.Raft.Benchmarks.Network;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Compare;

/// <summary>
/// Another revision of the product beside this one: each has its silos in a process of its own, and they measure in
/// turns, so that both have the same machine. Rates need a quiet one; processor time, work items and bytes of an
/// operation don't.
/// </summary>
internal sealed class CompareBenchmark : IBenchmark
{
    public string Name => "compare";

    public string Description =>
        "This revision beside another one: compare REV [options of providers; --only raft unless given]";

    public async Task<string> RunAsync(BenchmarkArguments arguments)
    {
        if (arguments.Rest.FirstOrDefault() is not { } revision || revision.StartsWith('-'))
        {
            throw new ArgumentException("Which revision? For instance: compare HEAD~1 --calls writes --callers 1,64");
        }

        List<string> options = [.. arguments.Rest.Skip(1)];
        if (arguments.Option("--only") is null)
        {
            options.AddRange(["--only", "raft"]);
        }

        options.AddRange(Links.RoundTrips.SelectMany(static one => new[] { "--rtt", $"{one}" }));

        // The first round only warms up.
        var rounds = 1 + (arguments.Rounds ?? 5);
        options.AddRange(["--rounds", $"{rounds}"]);
        options.AddRange(["--seconds", (arguments.Seconds ?? 2).ToString(CultureInfo.InvariantCulture)]);
        Console.Error.WriteLine($"building {revision}");
        var other = await Revision.BuildAsync(revision);

        // Together, so that both are as warm when they begin: what is compiled for good goes on for a while.
        var starts = new[]
        {
            StartAsync(other, "before"),
            StartAsync(typeof(CompareBenchmark).Assembly.Location, "after"),
        };
        await using var before = await starts[0];
        await using var after = await starts[1];
        return Print(revision, await MeasureAsync(before, after, rounds));

        Task<Contender> StartAsync(string program, string name) =>
            Contender.StartAsync(program, Path.Combine(arguments.DataDirectory, name), options);
    }

    // Who begins changes with each pair, and for each load with each round: what the first leaves behind the second
    // would always have.
    private static async Task<List<(Turn Before, Turn After)>> MeasureAsync(
        Contender before,
        Contender after,
        int rounds
    )
    {
        var loads = before.Turns / rounds;
        var pairs = new List<(Turn Before, Turn After)>();
        for (var turn = 0; turn < before.Turns; turn++)
        {
            if ((turn + (turn / loads * (loads + 1))) % 2 == 0)
            {
                var first = await before.TakeTurnAsync();
                pairs.Add((first, await after.TakeTurnAsync()));
            }
            else
            {
                var first = await after.TakeTurnAsync();
                pairs.Add((await before.TakeTurnAsync(), first));
            }
        }

        return pairs[loads..];
    }

    private static string Print(string revision, List<(Turn Before, Turn After)> pairs)
    {
        var text = new StringBuilder();
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"{revision} → this one, medians; in brackets the median ratio of neighbours."
        );
        text.AppendLine();
        text.AppendLine("| calls | callers | per second | p99 ms | processor ms | work items | KB allocated |");
        text.AppendLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach (var load in pairs.GroupBy(pair => (pair.Before.Call, pair.Before.Callers)))
        {
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {load.Key.Call} | {load.Key.Callers} | {Cell(load, sample => sample.PerSecond, "N0")} "
                    + $"| {Cell(load, sample => sample.P99, "0.0")} "
                    + $"| {Cell(load, sample => sample.Processor, "0.000")} "
                    + $"| {Cell(load, sample => sample.Items, "0.0")} "
                    + $"| {Cell(load, sample => sample.Kilobytes, "0.0")} |"
            );
        }

        return text.ToString();
    }

    private static string Cell(IEnumerable<(Turn Before, Turn After)> pairs, Func<Sample, double> value, string format)
    {
        var (before, after) = (Median(pair => value(pair.Before.Sample)), Median(pair => value(pair.After.Sample)));
        var ratio = Median(pair => value(pair.After.Sample) / value(pair.Before.Sample));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{before.ToString(format, CultureInfo.InvariantCulture)} → "
                + $"{after.ToString(format, CultureInfo.InvariantCulture)} (**{ratio:0.00}**)"
        );

        double Median(Func<(Turn Before, Turn After), double> each) => Statistics.Median(pairs.Select(each));
    }
}
