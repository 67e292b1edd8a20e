namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>
/// Runs a load until its rate is flat. The runtime compiles busy methods a second time, and under load it needs about
/// half a minute for that. The rate can stand still in between, so a flat rate counts only after a minimum time.
/// </summary>
internal static class WarmUp
{
    private const int LeastWindows = 10;
    private const int MostWindows = 30;
    private const int Compared = 3;
    private const double Rise = 1.05;

    /// <summary>The minimum time that <c>--warm-up</c> gives in seconds. With 0, there is no warm-up.</summary>
    public static TimeSpan LeastOf(BenchmarkArguments arguments) =>
        TimeSpan.FromSeconds(arguments.Number("--warm-up", 30));

    /// <param name="name">What is warmed up, for the output.</param>
    /// <param name="least">The minimum time. The warm-up takes at most three times as long.</param>
    /// <param name="measure">Runs the load for a time, and returns its rate.</param>
    public static async Task UntilFlatAsync(string name, TimeSpan least, Func<TimeSpan, Task<double>> measure)
    {
        if (least <= TimeSpan.Zero)
        {
            return;
        }

        var (rates, window) = (new List<double>(), least / LeastWindows);
        while (rates.Count < MostWindows && !IsFlat(rates))
        {
            rates.Add(await measure(window));
        }

        Console.Error.WriteLine(
            $"{name}: {(IsFlat(rates) ? "flat" : "still rising")} after {(window * rates.Count).TotalSeconds:N0} s of "
                + $"warm-up ({string.Join(' ', rates.Select(static rate => $"{rate:0}"))} per second)"
        );
    }

    private static bool IsFlat(List<double> rates) =>
        rates.Count >= LeastWindows
        && Statistics.Median(rates[^Compared..]) <= Rise * Statistics.Median(rates[^(2 * Compared)..^Compared]);
}
