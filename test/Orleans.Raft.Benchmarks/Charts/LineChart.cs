using System.Globalization;
using System.Net;
using System.Text;
using static Orleans.Raft.Benchmarks.Charts.Palette;

namespace Orleans.Raft.Benchmarks.Charts;

/// <summary>
/// Draws the stores' rates against the size of a state as SVG, in panels side by side. All panels share one
/// logarithmic scale, so that the lowest rates can be told apart, and equal ratios have equal distances.
/// </summary>
internal static class LineChart
{
    private const int Width = 880;
    private const int Left = 56;
    private const int Gap = 24;
    private const int Top = 34;
    private const int Bottom = 300;
    private const int LegendColumns = 5;
    private const int Line = 22;

    private static readonly string[] PeerColors = [Orange, Purple, Green, Ink];
    private static readonly string[] Dashes = ["none", "7 4", "2 4", "10 3 2 3"];

    /// <param name="title">What the chart shows.</param>
    /// <param name="panels">Each has the sizes as its columns, and a line for each store.</param>
    public static string Draw(string title, BarChart.Row[] panels)
    {
        var svg = new StringBuilder();
        BarChart.Bar[] lines = [.. panels.SelectMany(static panel => panel.Bars)];
        string[] stores = [.. lines.Select(static line => line.Store).Distinct()];
        var marks = MarksOf([.. lines.SelectMany(static line => line.Rates).DefaultIfEmpty(1)]);
        foreach (var (index, panel) in panels.Index())
        {
            DrawPanel(svg, panel, (index * Width / panels.Length) + Left, (Width / panels.Length) - Left - Gap);
        }

        var y = 0;
        foreach (var (index, store) in stores.Index())
        {
            var x = Left + (index % LegendColumns * (Width - Left) / LegendColumns);
            y = Bottom + (Line * (3 + (index / LegendColumns)));
            svg.AppendLine($"""<path d="M{x} {y - 4}h28" {StrokeOf(store, stores)}/>""");
            Text(svg, x + 34, y, store, "start");
        }

        return $"""
            <svg xmlns="http://www.w3.org/2000/svg" width="{Width}" height="{y + 12}" viewBox="0 0 {Width} {y
                + 12}" role="img"
                font-family="sans-serif" font-size="13" fill="{Ink}">
            <title>{title}</title>
            {svg}</svg>

            """;

        void DrawPanel(StringBuilder svg, BarChart.Row panel, int left, int width)
        {
            Text(svg, left, Top - 16, panel.Title, "start", " font-weight=\"bold\"");
            foreach (var mark in marks)
            {
                svg.AppendLine($"""<path d="M{left} {YOf(mark)}h{width}" stroke="{Ink}" stroke-opacity="0.25"/>""");
                Text(svg, left - 6, YOf(mark) + 4, mark.ToString("N0", CultureInfo.InvariantCulture), "end");
            }

            var step = width / Math.Max(1, panel.Panels.Length - 1);
            int[] xs = [.. panel.Panels.Select((_, place) => left + (place * step))];
            foreach (var (x, size) in xs.Zip(panel.Panels))
            {
                Text(svg, x, Bottom + 18, size, "middle");
            }

            Text(svg, left + (width / 2), Bottom + 38, "Size of the state", "middle");
            foreach (var line in panel.Bars)
            {
                var points = xs.Zip(line.Rates, (x, rate) => $"{x} {YOf(rate)}").ToArray();
                svg.AppendLine($"""<path d="M{string.Join('L', points)}" {StrokeOf(line.Store, stores)}/>""");
                svg.AppendLine(
                    $"""<path d="M{string.Join("h0M", points)}h0" stroke="{ColorOf(line.Store, stores)}" stroke-width="7" stroke-linecap="round"/>"""
                );
            }
        }

        int YOf(double rate) =>
            Bottom - (int)((Bottom - Top) * Math.Log(Math.Max(1, rate) / marks[0]) / Math.Log(marks[^1] / marks[0]));
    }

    // The steps 1, 2, 5, 10 and so on, from the last one below the rates to the first one above them.
    private static double[] MarksOf(double[] rates)
    {
        double[] steps =
        [
            .. from power in Enumerable.Range(0, 9) from digit in (int[])[1, 2, 5] select digit * Math.Pow(10, power),
        ];
        var first = Math.Max(0, Array.FindLastIndex(steps, step => step <= rates.Min()));
        return steps[first..(Math.Max(first + 1, Array.FindIndex(steps, step => step > rates.Max())) + 1)];
    }

    private static bool IsRaft(string store) => store.StartsWith("raft", StringComparison.Ordinal);

    private static int PlaceOf(string store, string[] stores) =>
        stores.TakeWhile(other => other != store).Count(other => IsRaft(other) == IsRaft(store));

    private static string ColorOf(string store, string[] stores) =>
        IsRaft(store) ? Blue : PeerColors[PlaceOf(store, stores) % PeerColors.Length];

    private static string StrokeOf(string store, string[] stores) =>
        $"fill=\"none\" stroke=\"{ColorOf(store, stores)}\" stroke-width=\"{(IsRaft(store) ? 3 : 2)}\" stroke-dasharray=\""
        + $"{Dashes[PlaceOf(store, stores) / (IsRaft(store) ? 1 : PeerColors.Length) % Dashes.Length]}\"";

    private static void Text(StringBuilder svg, int x, int y, string text, string anchor, string style = "") =>
        svg.AppendLine($"""<text x="{x}" y="{y}" text-anchor="{anchor}"{style}>{WebUtility.HtmlEncode(text)}</text>""");
}
