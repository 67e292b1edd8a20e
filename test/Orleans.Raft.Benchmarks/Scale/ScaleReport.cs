using System.Text;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>The section of <c>scale</c>: its results, and whether they meet the targets.</summary>
internal static class ScaleReport
{
    private const string Columns =
        "| States | Phase | Per second | p50 (ms) | p99 (ms) | Maximum (ms) | Failed | Unknown "
        + "| Processor per call (ms) | Resident (MB) | Disk (MB) |";

    private static readonly string[] Compared = [SizeResults.Tenth(10), SizeResults.Reads, SizeResults.Updates];
    private static readonly string[] Shared = [SizeResults.Reads, SizeResults.Updates];

    private static readonly string[] Rows =
    [
        .. Compared,
        .. Shared.Select(SizeResults.OfPostgreSql),
        SizeResults.Away,
        SizeResults.Grow,
    ];

    public static string Print(ScaleSettings settings, SizeResults[] all, DateTime began)
    {
        var hasPeer = all.Any(static size => size[SizeResults.OfPostgreSql(SizeResults.Reads)] is not null);
        var text = new StringBuilder(
            $"""
            ## Many states

            {settings.Callers} callers use `IGrainStorage` directly. An update reads a state and writes it.
            {settings}
            Memory is that of all silos. In PostgreSQL's rows, processor time includes the server's, and memory does not.
            {(hasPeer ? PostgreSqlPhases.Method + "\n" : "")}
            {Columns}
            | --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |

            """
        );
        foreach (var size in all)
        {
            foreach (var result in Rows.Select(row => size[row]).OfType<PhaseResult>())
            {
                var load = result.Load;
                text.AppendLine(
                    $"| {size.Size} | {result.Phase}{(result.At < began ? " †" : "")} | {load.PerSecond:N0} "
                        + $"| {load.P50:N1} | {load.P99:N1} | {load.Tally.Longest:N0} | {load.Failed:N0} "
                        + $"| {load.Tally.Unknown:N0} | {load.ProcessorPerCall:0.00} | {load.Used.Resident / 1e6:N0} "
                        + $"| {result.Disk / 1e6:N0} |"
                );
            }
        }

        if (all.SelectMany(static size => size.All).Any(result => result.At < began))
        {
            text.AppendLine("\n† Measured by an earlier run on the same directory.");
        }

        text.AppendLine("\n| States | New states per second in each tenth |\n| --- | --- |");
        foreach (var size in all)
        {
            var rates = Enumerable.Range(1, 10).Select(tenth => size[SizeResults.Tenth(tenth)]?.Load.PerSecond);
            text.AppendLine(
                $"| {size.Size} | {string.Join("; ", rates.Select(static rate => rate?.ToString("N0") ?? "–"))} |"
            );
        }

        text.AppendLine("\n| States | What is checked | Target | Result | Met |\n| --- | --- | --- | ---: | --- |");
        foreach (var size in all)
        {
            foreach (var (what, target, result, isMet) in RatiosOf(size, all).Concat(LimitsOf(size, all[0])))
            {
                text.AppendLine($"| {size.Size} | {what} | {target} | {result} | {(isMet ? "Yes" : "**No**")} |");
            }
        }

        return $"{text}\n{Report.Machine()}";
    }

    // The stricter targets apply up to ten times the smallest size.
    private static bool IsLarge(SizeResults size, SizeResults smallest) => size.Size.States > 10 * smallest.Size.States;

    private static IEnumerable<Target> RatiosOf(SizeResults size, SizeResults[] all)
    {
        var (smallest, isLarge) = (all[0], IsLarge(size, all[0]));
        foreach (var phase in Compared)
        {
            if (size != smallest && size[phase]?.Load is { } own && smallest[phase]?.Load is { } first)
            {
                var basis = $"to that with {smallest.Size.States:N0} states";
                yield return AtLeast($"{phase}: rate {basis}", isLarge ? 0.5 : 0.7, own.PerSecond / first.PerSecond);
                if (!isLarge)
                {
                    yield return AtMost($"{phase}: p99 {basis}", 2, own.P99 / first.P99, "0.00");
                }
            }
        }

        foreach (var phase in isLarge || (size == smallest && all.Length > 1) ? [] : Shared)
        {
            if (size[phase]?.Load is { } own && size[SizeResults.OfPostgreSql(phase)]?.Load is { } peer)
            {
                yield return AtLeast($"{phase}: rate to PostgreSQL's", 1.5, own.PerSecond / peer.PerSecond);
            }
        }
    }

    private static IEnumerable<Target> LimitsOf(SizeResults size, SizeResults smallest)
    {
        var steady = size.All.Where(static result => result.MemoryBudget is not null).ToList();
        if (steady.Count > 0)
        {
            yield return NoErrors("New states, reads and updates", steady);
        }

        if (steady.Count > 0 && !IsLarge(size, smallest))
        {
            var fullest = steady.MaxBy(static result => result.Load.Used.Resident - result.MemoryBudget)!;
            yield return AtMost("Longest call (ms)", 2000, steady.Max(static result => result.Load.Tally.Longest));
            yield return AtMost(
                "Resident memory (MB), against that at the start plus the configured budgets",
                fullest.MemoryBudget!.Value / 1e6,
                fullest.Load.Used.Resident / 1e6
            );
        }

        if (size[SizeResults.Restart] is { } restart)
        {
            yield return AtMost("Seconds from SIGKILL until reads are served", 15, restart.Seconds, "0.0");
        }

        if (size[SizeResults.Away] is { } away)
        {
            var snapshots = away.Seconds is null ? (double?)null : away.Load.Used.Snapshots;
            yield return AtMost("Snapshots for a silo that was away", 0, snapshots);
            yield return NoErrors(SizeResults.Away, [away]);
        }

        if (size[SizeResults.Grow] is { } grow)
        {
            yield return AtMost("Seconds to grow from three silos to five", 180, grow.Seconds);
            yield return NoErrors(SizeResults.Grow, [grow]);
        }
    }

    private static Target NoErrors(string what, List<PhaseResult> results) =>
        AtMost(
            $"{what}: failed or unknown calls",
            0,
            results.Sum(static result => result.Load.Failed + result.Load.Tally.Unknown)
        );

    private static Target AtLeast(string what, double least, double value) =>
        new(what, $"At least {least}", $"{value:0.00}", value >= least);

    private static Target AtMost(string what, double most, double? value, string format = "N0") =>
        new(what, most == 0 ? "None" : $"At most {most:N0}", value?.ToString(format) ?? "Not finished", value <= most);

    private sealed record Target(string What, string Goal, string Result, bool IsMet);
}
