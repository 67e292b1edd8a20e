using System.Globalization;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>The rounds of one run through several stores.</summary>
/// <param name="Loads">What was measured, in the order of a round.</param>
/// <param name="Samples">Each load's rounds.</param>
/// <param name="Method">A paragraph on how they were measured.</param>
/// <param name="Missing">The stores that could not be started.</param>
internal sealed record Comparison(
    Load[] Loads,
    Dictionary<Load, List<Sample>> Samples,
    string Method,
    List<string> Missing
)
{
    /// <summary>The end of a section.</summary>
    public string Footer =>
        (Missing.Count > 0 ? $"Not measured, because it was not there: {string.Join("; ", Missing)}.\n\n" : "")
        + Report.Machine();

    public static string Describe(int callers) => callers == 1 ? "1 caller" : $"{callers} callers";

    /// <summary>The median of a figure. If the peer was measured, the median of the rounds' ratios follows.</summary>
    public string Cell(Load load, Func<Sample, double> figure, string format, string? peer = null)
    {
        var own = Samples[load].Select(figure).ToArray();
        var median = Statistics.Median(own).ToString(format, CultureInfo.InvariantCulture);
        return Array.Find(Loads, one => one.Store.Name == peer && one with { Store = load.Store } == load) is { } other
            ? median
                + Statistics
                    .Median(own.Zip(Samples[other], (mine, theirs) => mine / figure(theirs)))
                    .ToString(" (0.00)", CultureInfo.InvariantCulture)
            : median;
    }
}
