using System.Globalization;

namespace Orleans.Raft.Benchmarks.Charts;

/// <summary>
/// The chart at the top of docs/benchmarks.md. It is drawn from the page's own table, so it always shows the figures
/// that the page has.
/// </summary>
internal static class HeadlineCharts
{
    /// <summary>The argument that draws the chart without measuring.</summary>
    public const string Command = "charts";

    public static void Write(string page)
    {
        var calls = Table(File.ReadAllLines(page), "| Call | Callers |").Skip(1).GroupBy(static row => row[3]);
        var svg = BarChart.Draw(
            "The rate of each call on Raft, as a multiple of that on its peer",
            calls
                .Where(static peer => !peer.Key.StartsWith("Raft", StringComparison.Ordinal))
                .Select(static peer => new BarChart.Row(
                    $"Three copies in Orleans.Raft beside one in {peer.Key}, whose rate is 1",
                    [
                        .. peer.Select(static row =>
                            (
                                row[1] is "32" ? row[0] : $"{row[0]}, callers: {row[1]}",
                                double.Parse(row[5], CultureInfo.InvariantCulture)
                            )
                        ),
                    ]
                ))
        );
        File.WriteAllText(Path.Combine(Path.GetDirectoryName(page)!, "calls.svg"), svg);
    }

    // The head and the rows. A run with few arguments may have left the table out.
    private static string[][] Table(string[] lines, string head) =>
        [
            .. lines
                .SkipWhile(line => !line.StartsWith(head, StringComparison.Ordinal))
                .TakeWhile(static line => line.StartsWith('|'))
                .Where(static line => !line.StartsWith("| ---", StringComparison.Ordinal))
                .Select(static line => line.Trim('|').Split('|', StringSplitOptions.TrimEntries)),
        ];
}
