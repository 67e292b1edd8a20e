using System.Globalization;

namespace Orleans.Raft.Benchmarks.Charts;

/// <summary>
/// The charts at the top of docs/benchmarks.md. They are drawn from the page's own tables, so they always show the
/// figures that the page has, whichever benchmark has written last.
/// </summary>
internal static class HeadlineCharts
{
    /// <summary>The argument that draws the charts without measuring.</summary>
    public const string Command = "charts";

    public static void Write(string page)
    {
        var lines = File.ReadAllLines(page);
        BarChart.Row[] edits = [OfEdits(Table(lines, "| Call | Store | Per second | Ratio |"))];
        var (scale, streams) = (Table(lines, "| States | Phase |"), Table(lines, "| Events delivered per second |"));
        Save("providers.svg", LineChart.Draw("Writes that change one line, compared with other stores", edits));
        Save("scale.svg", BarChart.Draw("Random reads and updates of many states", OfScale(scale)));
        Save("streams.svg", BarChart.Draw("Events delivered per second", OfStreams(streams)));

        void Save(string file, string svg) => File.WriteAllText(Path.Combine(Path.GetDirectoryName(page)!, file), svg);
    }

    private static BarChart.Row OfEdits(string[][] table)
    {
        const string Edit = "Edit, ";
        var edits = Array.FindAll(table, static row => row[0].StartsWith(Edit, StringComparison.Ordinal));
        return new(
            "Writes per second that change one line",
            [.. edits.Select(static row => row[0][Edit.Length..]).Distinct()],
            [
                .. from row in edits
                group Rate(row[2]) by row[1] into store
                select new BarChart.Bar(store.Key, [.. store]),
            ]
        );
    }

    private static IEnumerable<BarChart.Row> OfScale(string[][] table)
    {
        foreach (var size in table.Skip(1).GroupBy(static row => row[0]))
        {
            var rates = size.ToDictionary(static row => row[1], static row => Rate(row[2]));
            string[] phases = [.. ((string[])["Random reads", "Random updates"]).Where(rates.ContainsKey)];
            if (phases.Length == 0)
            {
                continue;
            }

            List<BarChart.Bar> bars = [new("raft", [.. phases.Select(phase => rates[phase])])];
            if (phases.Select(OfPostgreSql).All(rates.ContainsKey))
            {
                bars.Add(new("postgresql", [.. phases.Select(phase => rates[OfPostgreSql(phase)])]));
            }

            yield return new($"Calls per second with {size.Key}", phases, [.. bars]);
        }

        static string OfPostgreSql(string phase) => $"{phase}, PostgreSQL";
    }

    // Here the stores are the columns. Those with a slash are ratios.
    private static BarChart.Row[] OfStreams(string[][] table) =>
        table is [var head, _, ..]
            ?
            [
                new(
                    head[0],
                    [.. table[1..].Select(static row => row[0])],
                    [
                        .. from column in Enumerable.Range(1, head.Length - 1)
                        where !head[column].Contains('/', StringComparison.Ordinal)
                        select new BarChart.Bar(head[column], [.. table[1..].Select(row => Rate(row[column]))]),
                    ]
                ),
            ]
            : [];

    // The head and the rows. A run with few arguments may have left the table out.
    private static string[][] Table(string[] lines, string head) =>
        [
            .. lines
                .SkipWhile(line => !line.StartsWith(head, StringComparison.Ordinal))
                .TakeWhile(static line => line.StartsWith('|'))
                .Where(static line => !line.StartsWith("| ---", StringComparison.Ordinal))
                .Select(static line => line.Trim('|').Split('|', StringSplitOptions.TrimEntries)),
        ];

    // A cell begins with the rate, which a ratio or a latency may follow.
    private static double Rate(string cell) =>
        double.Parse(cell.Split(' ')[0].TrimEnd(','), NumberStyles.Number, CultureInfo.InvariantCulture);
}
