using System.Text;
using static Orleans.Raft.Benchmarks.Charts.Palette;

namespace Orleans.Raft.Benchmarks.Outages;

/// <summary>Draws the share of bad calls in each second as SVG, in one strip for each cluster.</summary>
internal static class OutageChart
{
    private const string Title = "Calls that fail or take over a second, after one of three silos falls silent";
    private const int Width = 880;
    private const int Left = 56;
    private const int Top = 24;
    private const int Strip = 96;
    private const int Full = 64;
    private const int SecondsBefore = 5;

    public static void Save(params (string Name, Outage Outage)[] strips)
    {
        var seconds = (int)strips.SelectMany(static strip => strip.Outage.BadCalls).DefaultIfEmpty().Max() + 10;
        var step = (Width - Left - 16) / (SecondsBefore + seconds);
        var (svg, bottom) = (new StringBuilder(), Top);
        Text(Left, 16, Title, "font-weight=\"bold\"");
        foreach (var (name, outage) in strips)
        {
            bottom += Strip;
            var color = name.StartsWith("Orleans.Raft", StringComparison.Ordinal) ? Blue : Orange;
            var bars = outage
                .BadCalls.CountBy(static due => (int)Math.Floor(due))
                .OrderBy(static second => second.Key)
                .Select(second =>
                    $"M{XOf(second.Key)} {bottom}v-{Math.Max(1, Full * second.Value / OutageScenes.Rate)}h{step - 1}V{bottom}z"
                );
            svg.AppendLine($"""<path d="{string.Concat(bars)}" fill="{color}"/>""");
            Text(Left, bottom - Full - 6, $"{name}: {outage.Text}", $"fill=\"{color}\"");
            foreach (var (y, label) in new[] { (bottom, "0 %"), (bottom - Full, "100 %") })
            {
                svg.AppendLine($"""<path d="M{Left} {y}H{XOf(seconds)}" stroke="{Ink}" stroke-opacity="0.25"/>""");
                Text(Left - 6, y + 4, label, "text-anchor=\"end\"");
            }
        }

        for (var second = 0; second <= seconds; second += 10)
        {
            Text(XOf(second), bottom + 18, $"{second} s", "text-anchor=\"middle\"");
        }

        var height = bottom + 28;
        File.WriteAllText(
            Path.Combine(Path.GetDirectoryName(Report.Page)!, "outages.svg"),
            $"""
            <svg xmlns="http://www.w3.org/2000/svg" width="{Width}" height="{height}" viewBox="0 0 {Width} {height}"
                role="img" font-family="sans-serif" font-size="13" fill="{Ink}">
            <title>{Title}</title>
            {svg}</svg>

            """
        );

        int XOf(int second) => Left + ((SecondsBefore + second) * step);

        void Text(int x, int y, string text, string style) =>
            svg.AppendLine($"""<text x="{x}" y="{y}" {style}>{text}</text>""");
    }
}
