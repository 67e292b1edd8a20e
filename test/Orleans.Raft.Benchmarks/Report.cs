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

    /// <summary>Whether the page has a section. It has none for the benchmarks that serve profiles.</summary>
    public static bool Has(string name) => File.ReadLines(Page).Contains($"<!-- {name} -->");

    /// <summary>Replaces the section, and draws the charts again.</summary>
    public static void Write(string name, string section)
    {
        var (begin, text) = ($"<!-- {name} -->", File.ReadAllText(Page));
        var from = text.IndexOf(begin, StringComparison.Ordinal);
        var to = text.IndexOf($"<!-- end of {name} -->", from, StringComparison.Ordinal);
        File.WriteAllText(Page, $"{text[..from]}{begin}\n{section.Trim()}\n{text[to..]}");
        HeadlineCharts.Write(Page);
        Console.WriteLine($"Written to {Page}");
    }
}
