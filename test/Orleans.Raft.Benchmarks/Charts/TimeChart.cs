using System.Text;
using static Orleans.Raft.Benchmarks.Charts.Palette;

namespace Orleans.Raft.Benchmarks.Charts;

/// <summary>Draws values against time as SVG, each in a panel whose scale begins at zero.</summary>
internal static class TimeChart
{
    private const int Width = 360;
    private const int Height = 100;

    public static string Draw(string title, string[] curves, List<(double Minute, double[] Values)> rows)
    {
        var svg = new StringBuilder();
        foreach (var (index, curve) in curves.Index())
        {
            var known = rows.FindAll(row => double.IsFinite(row.Values[index]));
            var most = Math.Ceiling(known.Select(row => row.Values[index]).Append(1).Max());
            var points = known.Select(row =>
                $"{Width * row.Minute / rows[^1].Minute:0},{Height * (1 - (row.Values[index] / most)):0}"
            );
            var (left, top) = (56 + (index % 2 * 440), 30 + (index / 2 * 160));
            svg.AppendLine(
                $"""
                <g transform="translate({left} {top})" text-anchor="end">
                <text y="-12" text-anchor="start" font-weight="bold">{curve}</text>
                <text x="-6" y="4">{most}</text><text x="-6" y="{Height + 4}">0</text>
                <text x="{Width}" y="{Height + 18}">{rows[^1].Minute:0} minutes</text>
                <path d="M0 0h{Width}M0 {Height}h{Width}" stroke="{Ink}" stroke-opacity="0.25"/>
                <polyline points="{string.Join(' ', points)}" fill="none" stroke="{Blue}" stroke-width="2"/>
                </g>
                """
            );
        }

        var height = (curves.Length + 1) / 2 * 160;
        return $"""
            <svg xmlns="http://www.w3.org/2000/svg" width="880" height="{height}" viewBox="0 0 880 {height}"
                role="img" font-family="sans-serif" font-size="13" fill="{Ink}">
            <title>{title}</title>
            {svg}</svg>

            """;
    }
}
