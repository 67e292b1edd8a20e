using System.Globalization;
using System.Net;
using System.Text;
using static Orleans.Raft.Benchmarks.Charts.Palette;

namespace Orleans.Raft.Benchmarks.Charts;

/// <summary>Draws rates as SVG, in rows of panels with horizontal bars. The bars of a row share one scale.</summary>
internal static class BarChart
{
    private const int Width = 880;
    private const int LabelWidth = 150;
    private const int ValueWidth = 60;
    private const int Line = 22;

    public static string Draw(string title, IEnumerable<Row> rows)
    {
        var (svg, y) = (new StringBuilder(), 0);
        foreach (var row in rows)
        {
            var panelWidth = (Width - LabelWidth) / row.Panels.Length;
            var scale = (panelWidth - ValueWidth) / Math.Max(1, row.Bars.Max(static bar => bar.Rates.Max()));
            Text(0, y += Line, row.Title, "font-weight=\"bold\"");
            y += Line;
            foreach (var (index, panel) in row.Panels.Index())
            {
                Text(LabelWidth + (index * panelWidth), y, panel);
            }

            foreach (var bar in row.Bars)
            {
                Text(LabelWidth - 10, y += Line, bar.Store, "text-anchor=\"end\"");
                var color = bar.Store.StartsWith("raft", StringComparison.Ordinal) ? Blue : Ink;
                foreach (var (index, rate) in bar.Rates.Index())
                {
                    var (x, length) = (LabelWidth + (index * panelWidth), (int)Math.Ceiling(rate * scale));
                    svg.Append($"""<rect x="{x}" y="{y - 13}" width="{length}" height="16" fill="{color}"/>""");
                    Text(x + length + 5, y, rate.ToString("N0", CultureInfo.InvariantCulture));
                }
            }

            y += Line;
        }

        return $"""
            <svg xmlns="http://www.w3.org/2000/svg" width="{Width}" height="{y}" viewBox="0 0 {Width} {y}" role="img"
                font-family="sans-serif" font-size="13" fill="{Ink}">
            <title>{title}</title>
            {svg}</svg>

            """;

        void Text(int x, int baseline, string text, string style = "text-anchor=\"start\"") =>
            svg.AppendLine($"""<text x="{x}" y="{baseline}" {style}>{WebUtility.HtmlEncode(text)}</text>""");
    }

    /// <summary>Panels that stand side by side.</summary>
    internal sealed record Row(string Title, string[] Panels, Bar[] Bars);

    /// <summary>A store's rate in each panel of a row.</summary>
    internal sealed record Bar(string Store, double[] Rates);
}
