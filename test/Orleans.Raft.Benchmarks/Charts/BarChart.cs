using System.Globalization;
using System.Net;
using System.Text;
using static Orleans.Raft.Benchmarks.Charts.Palette;

namespace Orleans.Raft.Benchmarks.Charts;

/// <summary>Draws ratios as SVG, in groups of horizontal bars with a line at 1.</summary>
internal static class BarChart
{
    private const int Width = 880;
    private const int LabelWidth = 260;
    private const int One = 300;
    private const int Line = 22;

    public static string Draw(string title, IEnumerable<Row> rows)
    {
        var svg = new StringBuilder();
        var y = 0;
        foreach (var row in rows)
        {
            Text(0, y += Line, row.Title, "font-weight=\"bold\"");
            var top = y + 6;
            foreach (var (label, ratio) in row.Bars)
            {
                Text(LabelWidth - 10, y += Line, label, "text-anchor=\"end\"");
                var length = (int)Math.Min(ratio * One, Width - LabelWidth - 40);
                svg.Append($"""<rect x="{LabelWidth}" y="{y - 13}" width="{length}" height="16" fill="{Blue}"/>""");
                Text(LabelWidth + Math.Max(length, One) + 5, y, ratio.ToString("0.00", CultureInfo.InvariantCulture));
            }

            svg.AppendLine($"""<path d="M{LabelWidth + One} {top}V{y + 6}" stroke="{Ink}"/>""");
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

    /// <summary>A group of bars.</summary>
    internal sealed record Row(string Title, (string Label, double Ratio)[] Bars);
}
