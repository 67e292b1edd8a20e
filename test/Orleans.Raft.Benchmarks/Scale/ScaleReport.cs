using System.Text;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>The section of <c>scale</c>.</summary>
internal static class ScaleReport
{
    private const string Columns =
        "| States | Phase | Per second | p50 (ms) | p99 (ms) | Maximum (ms) | Failed | Unknown "
        + "| Processor per call (ms) | Resident (MB) | Disk (MB) | File reads per call | Written per call (KB) |";

    private static readonly string[] Compared = [SizeResults.Tenth(10), SizeResults.Reads, SizeResults.Updates];
    private static readonly string[] Shared = [SizeResults.Reads, SizeResults.Updates];

    private static readonly string[] Rows =
    [
        .. Compared,
        SizeResults.Skewed,
        SizeResults.Steady,
        SizeResults.Active,
        .. Shared.Select(SizeResults.OfPostgreSql),
        SizeResults.Away,
        SizeResults.Grow,
    ];

    private static readonly (string Phase, string Situation)[] Waits =
    [
        (SizeResults.Away, "A silo that was away catches up."),
        (SizeResults.Restart, "Reads are served after all silos were killed."),
        (SizeResults.Grow, "The cluster grows from three silos to five."),
    ];

    public static string Print(ScaleSettings settings, SizeResults[] all, DateTime began)
    {
        var hasPeer = all.Any(static size => size[SizeResults.OfPostgreSql(SizeResults.Reads)] is not null);
        var text = new StringBuilder(
            $"""
            ## Many states

            {settings.Callers} callers use `IGrainStorage` directly. An update reads a state and writes it.
            Skewed updates choose their states by Zipf's law with the exponent 0.99, and leave out those that are in use.
            {settings}
            Memory is that of all silos. In PostgreSQL's rows, processor time includes the server's, and memory does not.
            {(hasPeer ? PostgreSqlPhases.Method + "\n" : "")}
            {Columns}
            | --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |

            """
        );
        foreach (var size in all)
        {
            foreach (var result in Rows.Select(row => size[row]).OfType<PhaseResult>())
            {
                var load = result.Load;
                text.AppendLine(
                    $"| {size.Size} | {TitleOf(result)}{(result.At < began ? " †" : "")} | {load.PerSecond:N0} "
                        + $"| {load.P50:N1} | {load.P99:N1} | {load.Tally.Longest:N0} | {load.Failed:N0} "
                        + $"| {load.Tally.Unknown:N0} | {load.ProcessorPerCall:0.00} | {load.Used.Resident / 1e6:N0} "
                        + $"| {result.Disk / 1e6:N0} | {load.PerCall(load.Used.FileReads):0.00} "
                        + $"| {load.PerCall(load.Used.Written / 1e3):0.0} |"
                );
            }
        }

        if (all.SelectMany(static size => size.All).Any(result => result.At < began))
        {
            text.AppendLine("\n† Measured by an earlier run on the same directory.");
        }

        var waits = all.SelectMany(WaitsOf).ToList();
        if (waits.Count > 0)
        {
            text.AppendLine("\n| States | Situation | Seconds | Snapshots |\n| --- | --- | ---: | ---: |");
            waits.ForEach(row => text.AppendLine(row));
        }

        return $"{text}\n{Report.Machine()}";
    }

    private static string TitleOf(PhaseResult result) =>
        result.Phase == SizeResults.Tenth(10) ? "New states" : result.Phase;

    private static IEnumerable<string> WaitsOf(SizeResults size) =>
        from wait in Waits
        let result = size[wait.Phase]
        where result is not null
        select $"| {size.Size} | {wait.Situation} | {result.Seconds?.ToString("0.0") ?? "Not finished"} "
            + $"| {result.Load.Used.Snapshots} |";
}
