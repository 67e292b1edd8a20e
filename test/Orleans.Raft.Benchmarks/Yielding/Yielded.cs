using System.Globalization;
using System.Text.Json;

namespace Orleans.Raft.Benchmarks.Yielding;

/// <summary>Background work beside callers that offer a fixed rate.</summary>
/// <param name="Rate">The calls per second.</param>
/// <param name="Seconds">How long the work took.</param>
/// <param name="Usual">The callers' 99th percentile without the work, in milliseconds.</param>
/// <param name="Meanwhile">The same during the work.</param>
/// <param name="Failed">The calls that failed meanwhile.</param>
internal sealed record Yielded(double Rate, double Seconds, double Usual, double Meanwhile, long Failed)
{
    public const string Options = "[--share 0.33 of the peak, or --rate N] [--against REV]";

    public static bool IsAskedFor(BenchmarkArguments arguments) =>
        (arguments.Option("--share") ?? arguments.Option("--rate") ?? arguments.Option("--against")) is not null;

    public static double RateOf(BenchmarkArguments arguments, double peak) =>
        Math.Round(arguments.Number("--rate", peak * arguments.Number("--share", 1.0 / 3)));

    /// <summary>Measures this revision, and then any other one at the same rate.</summary>
    public static async Task<string> ReportAsync(
        IBenchmark benchmark,
        BenchmarkArguments arguments,
        Func<Task<Yielded>> measure
    )
    {
        if (arguments.Rest.Contains("--json"))
        {
            return JsonSerializer.Serialize(await measure());
        }

        var revision = arguments.Option("--against");
        var program =
            revision is null || File.Exists(revision)
                ? revision
                : await Compare.Revision.BuildAsync(
                    revision,
                    "Compare/Revision.cs",
                    "Moves",
                    "Volume/SplitBenchmark.cs",
                    "Yielding"
                );
        var own = await measure();
        var rows = own.Row("This one");
        Console.Error.WriteLine(rows);
        if (program is not null)
        {
            string[] length = arguments.Seconds is { } seconds
                ? ["--seconds", seconds.ToString(CultureInfo.InvariantCulture)]
                : [];
            var data = Path.GetFullPath(Path.Combine(arguments.DataDirectory, "other"));
            var output = await Compare.Revision.RunAsync(
                ".",
                "dotnet",
                [
                    program,
                    benchmark.Name,
                    "--json",
                    "--rate",
                    $"{own.Rate}",
                    "--data",
                    data,
                    .. length,
                    .. arguments.Rest,
                ]
            );
            rows += $"\n{JsonSerializer.Deserialize<Yielded>(output)!.Row(revision!)}";
        }

        return "| Revision | Calls per second | Seconds | Usual p99 (ms) | p99 meanwhile (ms) | Failed |\n"
            + $"| --- | ---: | ---: | ---: | ---: | ---: |\n{rows}\n\n{Report.Machine()}";
    }

    private string Row(string revision) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"| {revision} | {Rate:N0} | {Seconds:0.0} | {Usual:0.0} | {Meanwhile:0.0} | {Failed:N0} |"
        );
}
