using System.Globalization;

namespace Orleans.Raft.Benchmarks;

/// <summary>
/// One benchmark of the console program; found by the program itself, so a folder with a class is all that a new one
/// needs.
/// </summary>
internal interface IBenchmark
{
    /// <summary>Behind a benchmark's name, makes the process call <see cref="RunChildAsync"/>.</summary>
    const string ChildFlag = "--child";

    /// <summary>What comes after <c>--</c> on the command line.</summary>
    string Name { get; }

    /// <summary>One line for the list.</summary>
    string Description { get; }

    /// <summary>How many values <c>--rtt</c> may have. 0 if the benchmark's connections would bypass the proxy.</summary>
    int MostRoundTrips => 1;

    /// <summary>Runs and returns the section for docs/benchmarks.md, as markdown without its heading.</summary>
    Task<string> RunAsync(BenchmarkArguments arguments);

    /// <summary>Runs a process that the benchmark has started.</summary>
    Task RunChildAsync() => throw new NotSupportedException($"The benchmark '{Name}' starts no such process.");
}

/// <summary>
/// What all benchmarks understand: <c>--rounds N</c>, <c>--seconds N</c> per measurement, <c>--data DIR</c>.
/// </summary>
internal sealed record BenchmarkArguments(
    int? Rounds,
    double? Seconds,
    string DataDirectory,
    IReadOnlyList<string> Rest
)
{
    /// <summary>The word behind an option of the benchmark's own; null if it was not given.</summary>
    public string? Option(string name) =>
        Rest.SkipWhile(word => !string.Equals(word, name, StringComparison.Ordinal)).Skip(1).FirstOrDefault();

    /// <summary>The number behind an option of the benchmark's own, or its default.</summary>
    public double Number(string name, double otherwise) =>
        Option(name) is { } word ? double.Parse(word, CultureInfo.InvariantCulture) : otherwise;
}
