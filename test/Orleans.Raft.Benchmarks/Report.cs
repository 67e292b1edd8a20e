using System.Globalization;
using System.Reflection;
using Orleans.Raft.Benchmarks.Charts;
using Orleans.Raft.Benchmarks.Network;

namespace Orleans.Raft.Benchmarks;

/// <summary>
/// docs/benchmarks.md: one section per benchmark, between two marks, so that each can be written anew alone.
/// </summary>
internal static class Report
{
    /// <summary>
    /// The checkout that the program was built from; its disk is where data goes unless told otherwise.
    /// </summary>
    public static string RepositoryRoot { get; } =
        typeof(Report)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(attribute => attribute.Key == "RepositoryRoot")
            .Value!;

    public static string Page => Path.Combine(RepositoryRoot, "docs", "benchmarks.md");

    /// <summary>The product's version, and the commit that it was built from.</summary>
    public static string Release =>
        typeof(RaftGroupId)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+') switch
        {
            [var version, var commit] => $"{version} (`{commit[..8]}`)",
            var parts => $"{parts[0]} (commit unknown)",
        };

    /// <summary>The line under a section that says where its figures come from.</summary>
    public static string Machine() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"Measured at {Release} on {Environment.ProcessorCount} cores and .NET {Environment.Version} with "
                + $"`-- {string.Join(' ', Environment.GetCommandLineArgs().Skip(1).Where(word => word != "--write"))}`."
        ) + Links.Describe();

    /// <summary>Replaces the section, or appends it, and draws the charts again.</summary>
    public static void Write(string name, string section)
    {
        var (begin, end) = ($"<!-- {name} -->", $"<!-- end of {name} -->");
        var text = File.ReadAllText(Page);
        var from = text.IndexOf(begin, StringComparison.Ordinal);
        var to = text.IndexOf(end, StringComparison.Ordinal);
        var block = $"{begin}\n{section.Trim()}\n{end}";
        text =
            from >= 0 && to > from
                ? string.Concat(text.AsSpan(0, from), block, text.AsSpan(to + end.Length))
                : $"{text.TrimEnd()}\n\n{block}\n";
        File.WriteAllText(Page, text);
        HeadlineCharts.Write(Page);
        Console.WriteLine($"Written to {Page}");
    }
}
