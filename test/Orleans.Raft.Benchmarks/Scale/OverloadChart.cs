using System.Text;
using static Orleans.Raft.Benchmarks.Charts.Palette;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>Draws the steps of <c>overload</c> as SVG: latency on the left, completed calls on the right.</summary>
internal sealed class OverloadChart
{
    private const int PanelWidth = 350;
    private const int Top = 62;
    private const int Bottom = 322;

    private readonly StringBuilder _svg = new();
    private readonly List<OverloadStep> _steps;
    private readonly double _mostFactor;
    private int _left;
    private int _legend;
    private Func<double, double> _height = static value => value;

    private OverloadChart(List<OverloadStep> steps) =>
        (_steps, _mostFactor) = (steps, Math.Ceiling(2 * steps.Max(static step => step.Factor)) / 2);

    public static string Draw(List<OverloadStep> steps)
    {
        var chart = new OverloadChart(steps);
        chart.DrawLatency();
        chart.DrawRate();
        return $"""
            <svg xmlns="http://www.w3.org/2000/svg" width="880" height="375" viewBox="0 0 880 375" role="img"
                font-family="sans-serif" font-size="13" fill="{Ink}">
            <title>Latency and completed calls against the offered load</title>
            {chart._svg}</svg>

            """;
    }

    private void DrawLatency()
    {
        var shown = _steps
            .SelectMany(static step => (double[])[step.Load.P50, step.Load.P99, step.Load.Tally.Busy.Percentile(0.99)])
            .Where(static value => value > 0)
            .DefaultIfEmpty(1)
            .ToList();
        var least = (int)Math.Floor(Math.Log10(shown.Min()));
        var decades = (int)Math.Floor(Math.Log10(shown.Max())) + 1 - least;
        DrawAxes(
            70,
            "Latency (ms, logarithmic)",
            Enumerable.Range(least, decades + 1).Select(static power => Math.Pow(10, power)),
            value => (Math.Log10(value) - least) / decades
        );
        DrawLine("p50", Blue, "none", static step => step.Load.P50);
        DrawLine("p99", Orange, "8 3", static step => step.Load.P99);
        DrawLine("p99 of rejections", Purple, "2 3", static step => step.Load.Tally.Busy.Percentile(0.99));
    }

    private void DrawRate()
    {
        var most = Math.Max(1, _steps.Max(static step => step.Share));
        var unit = Math.Pow(10, Math.Floor(Math.Log10(most / 5)));
        var tick = unit * ((int[])[1, 2, 5, 10]).First(factor => factor * unit * 5 >= most);
        var ticks = (int)(most / tick) + 1;
        DrawAxes(
            510,
            "Completed calls (multiple of the peak rate)",
            Enumerable.Range(0, ticks + 1).Select(index => index * tick),
            value => value / (ticks * tick)
        );
        DrawLine("Completed", Green, "none", static step => step.Share);
        DrawLine("Peak of a closed loop", Ink, "4 4", static _ => 1, hasMarks: false);
    }

    private void DrawAxes(int left, string title, IEnumerable<double> ticks, Func<double, double> height)
    {
        (_left, _legend, _height) = (left, left, height);
        DrawText(left, 20, "start", $"""<tspan font-weight="bold">{title}</tspan>""");
        foreach (var tick in ticks)
        {
            _svg.AppendLine($"""<path d="M{left} {Y(tick)}h{PanelWidth}" stroke="{Ink}" stroke-opacity="0.3"/>""");
            DrawText(left - 8, Y(tick) + 4, "end", $"{tick:#,0.##}");
        }

        for (var factor = 0.0; factor <= _mostFactor; factor += Math.Ceiling(_mostFactor / 4) / 2)
        {
            _svg.AppendLine($"""<path d="M{X(factor)} {Bottom}v5" stroke="{Ink}"/>""");
            DrawText(X(factor), Bottom + 20, "middle", $"{factor}");
        }

        _svg.AppendLine($"""<path d="M{left} {Top}V{Bottom}h{PanelWidth}" stroke="{Ink}" fill="none"/>""");
        DrawText(left + (PanelWidth / 2), Bottom + 42, "middle", "Offered load (multiple of the peak rate)");
    }

    // A step without such calls has no point, and a line without points is not in the legend.
    private void DrawLine(
        string name,
        string color,
        string dashes,
        Func<OverloadStep, double> value,
        bool hasMarks = true
    )
    {
        var points = _steps
            .Where(step => value(step) > 0)
            .Select(step => (X: X(step.Factor), Y: Y(value(step))))
            .ToList();
        if (points.Count == 0)
        {
            return;
        }

        var stroke = $"fill=\"none\" stroke=\"{color}\" stroke-width=\"2\" stroke-dasharray=\"{dashes}\"";
        _svg.AppendLine(
            $"""<polyline points="{string.Join(' ', points.Select(static point => $"{point.X},{point.Y}"))}" {stroke}/>"""
        );
        foreach (var (x, y) in hasMarks ? points : [])
        {
            _svg.AppendLine($"""<circle cx="{x}" cy="{y}" r="3.5" fill="{color}"/>""");
        }

        _svg.AppendLine($"""<path d="M{_legend} 40h24" {stroke}/>""");
        DrawText(_legend + 30, 44, "start", name);
        _legend += 50 + (8 * name.Length);
    }

    private void DrawText(double x, double y, string anchor, string text) =>
        _svg.AppendLine($"""<text x="{x}" y="{y}" text-anchor="{anchor}">{text}</text>""");

    private double X(double factor) => Math.Round(_left + (PanelWidth * factor / _mostFactor));

    private double Y(double value) => Math.Round(Bottom - ((Bottom - Top) * _height(value)));
}
