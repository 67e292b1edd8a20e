using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Orleans.Raft.Cluster.Tests.Advice;
using Orleans.Raft.Tool;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>Compares the names in the alerts and in the dashboard with what silos give to Prometheus.</summary>
internal sealed partial class Queries
{
    private static readonly string[] Documented = DeployFiles.Read("../docs/monitoring.md").Split('\n');

    // For each metric, its labels with the values that were seen.
    private readonly Dictionary<string, HashSet<(string Label, string Value)>> _metrics = [];

    /// <param name="job">The value that Prometheus gives the label <c>job</c>.</param>
    /// <param name="scraped">What the silos answered.</param>
    public Queries(string job, string scraped)
    {
        foreach (Match series in Series().Matches(scraped + "\nup{} 1"))
        {
            _metrics.TryAdd(series.Groups[1].Value, [("job", job), ("instance", ""), ("raft_cluster", "$cluster")]);
            _metrics[series.Groups[1].Value].UnionWith(LabelsIn(series.Groups[2].Value));
        }

        foreach (var rule in Rules.Where(rule => rule["record"] is not null))
        {
            _metrics[rule.Text("record")] = _metrics.GetValueOrDefault(
                Selector().Match(rule.Text("expr")).Groups[1].Value
            ) ?? [];
        }
    }

    /// <summary>The alerts and the recording rules.</summary>
    public static JsonNode[] Rules { get; } =
    [.. DeployFiles.ReadYaml("monitoring/alerts.yaml")[0].Items("groups").SelectMany(group => group.Items("rules"))];

    /// <summary>Each query, with the text in which the labels of its result are shown.</summary>
    public static (string Query, string Text)[] All { get; } =
    [
        .. Rules.Select(rule =>
            (rule.Text("expr"), $"{rule["annotations"]?["summary"]} {rule["annotations"]?["remedy"]}")
        ),
        .. JsonNode
            .Parse(DeployFiles.Read("monitoring/dashboard.json"))
            .Items("panels")
            .SelectMany(panel => panel.Items("targets"))
            .Select(target => (target.Text("expr"), target.Text("legendFormat"))),
    ];

    /// <summary>Those of them whose metrics only silos with streams have.</summary>
    public static (string Query, string Text)[] OfStreams { get; } =
    [.. All.Where(one => Selector().Match(one.Query).Value.Split('_') is [_, _, "stream" or "outbox", ..])];

    /// <summary>What a query or its text names, and the silos do not have.</summary>
    public IEnumerable<string> FindUnknown(string query, string text) =>
        query.Split(" unless on ") is [var shown, var excepted]
            // What is excepted needs only the labels that it is matched on.
            ? FindUnknownIn(shown, text).Concat(FindUnknownIn($"on {excepted}", ""))
            : FindUnknownIn(query, text);

    private IEnumerable<string> FindUnknownIn(string query, string text)
    {
        var grouped = Grouping()
            .Matches(query)
            .SelectMany(match => match.Groups[1].Value.Split(',', StringSplitOptions.TrimEntries))
            .ToArray();
        var shown = Placeholder().Matches(text).Select(match => match.Groups[1].Value).ToArray();
        foreach (var label in shown.Where(label => grouped.Length > 0 && !grouped.Contains(label)))
        {
            yield return $"the label {label} is aggregated away in {query}";
        }

        foreach (Match selector in Selector().Matches(query))
        {
            var (metric, matchers) = (selector.Groups[1].Value, LabelsIn(selector.Groups[2].Value));
            if (!_metrics.TryGetValue(metric, out var seen))
            {
                yield return $"there is no metric {metric}";
                continue;
            }

            var named = grouped.Concat(shown).Concat(matchers.Select(matcher => matcher.Label));
            foreach (var label in named.Except(seen.Select(pair => pair.Label)))
            {
                yield return $"{metric} has no label {label}";
            }

            foreach (var (label, value) in matchers.Where(matcher => !seen.Contains(matcher) && !IsDocumented(matcher)))
            {
                yield return $"{metric} never has {label}={value}";
            }
        }
    }

    // A healthy cluster has no series for most outcomes. The page lists them as in "`outcome`: done, unknown".
    private static bool IsDocumented((string Label, string Value) matcher) =>
        matcher.Label == "kind" && Array.Exists(RemedyTests.All, one => one.Kind == matcher.Value)
        || Documented.Any(line => Regex.IsMatch(line, $@"`{matcher.Label}`: [^|;]*\b{Regex.Escape(matcher.Value)}\b"));

    private static (string Label, string Value)[] LabelsIn(string text) =>
        [
            .. Matcher()
                .Matches(text)
                .SelectMany(match => match.Groups[2].Value.Split('|').Select(value => (match.Groups[1].Value, value))),
        ];

    [GeneratedRegex(@"^(\w+)\{(.*)\} ", RegexOptions.Multiline)]
    private static partial Regex Series();

    [GeneratedRegex(@"\b(orleans[\w:]+|up\b)(?:\{([^}]*)\})?")]
    private static partial Regex Selector();

    [GeneratedRegex("(\\w+)(?:=~|!~|!=|=)\"([^\"]*)\"")]
    private static partial Regex Matcher();

    [GeneratedRegex(@"\b(?:by|on) \(([^)]*)\)")]
    private static partial Regex Grouping();

    // {{ $labels.silo }} in an alert, and {{silo}} in a legend. {{ end }} closes a condition.
    [GeneratedRegex(@"\{\{ ?(?:\$labels\.)?(?!end\b)(\w+) ?\}\}")]
    private static partial Regex Placeholder();
}
