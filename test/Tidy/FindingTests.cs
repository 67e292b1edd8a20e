using System.Text.RegularExpressions;
using Xunit;

namespace Orleans.Raft.Tidy;

/// <summary>Each kind of finding has an alert and a row in the manual, and alerts keep to one cluster.</summary>
public sealed class FindingTests
{
    private const string Page = "docs/troubleshooting.md";
    private const string Head =
        "| Kind | Meaning | Alert | Messages, and more about them |\n| --- | --- | --- | --- |\n";

    // Advice of alerts, plans and errors, which the status never lists.
    private static readonly string[] NoFindings =
    [
        "copy-irreplaceable",
        "dead-letters",
        "last-resort",
        "leaders-unstable",
        "not-scraped",
        "outbox-pending",
        "requests-fail",
        "see-status",
        "state-store-behind",
        "still-holder",
        "subscribers-lag",
    ];

    // These alerts read a gauge of their own, which has more details.
    private static readonly Dictionary<string, string> ByOwnGauge = new()
    {
        ["catalog-lost"] = "RaftCatalogLost",
        ["catalog-gone"] = "RaftCatalogLost",
        ["membership-lost"] = "RaftMembershipLost",
        ["copies-lacking"] = "RaftCopiesLacking",
        ["disputed"] = "RaftGroupDisputed",
        ["backup-damaged"] = "RaftBackupDamaged",
        ["increments-overdue"] = "RaftIncrementsOverdue",
        ["event-stuck"] = "RaftStreamDeliveryStuck",
        ["subscription-stuck"] = "RaftStreamDeliveryStuck",
        ["subscriber-unreachable"] = "RaftStreamDeliveryStuck",
        ["deliveries-stuck"] = "RaftStreamDeliveryStuck",
        ["queue-stalled"] = "RaftStreamQueueStalled",
        ["queues-full"] = "RaftStreamQueueFull",
    };

    private static readonly string Alerts = Read("deploy/monitoring/alerts.yaml");

    [Fact]
    public void The_table_of_findings_is_made_from_the_remedies_and_each_has_an_alert()
    {
        var page = Read(Page);
        var table = Regex.Match(page, $@"{Regex.Escape(Head)}(\|.*\n)*").Value;
        var notes = Regex
            .Matches(table, @"(?m)^\| `(.*?)` \|.*\|(.*)\|$")
            .ToDictionary(row => row.Groups[1].Value, row => row.Groups[2].Value);
        var source = Read("src/Orleans.Raft/Cluster/Health/Remedies.cs");
        var remedies = Regex.Matches(
            source,
            @"<summary>(.*)</summary>\n(?: *///.*\n)* *public static Remedy [^""]*""([a-z-]+)"""
        );
        Assert.Equal(Regex.Count(source, "public static Remedy "), remedies.Count);
        var made =
            Head
            + string.Concat(
                from remedy in remedies
                let kind = remedy.Groups[2].Value
                where !NoFindings.Contains(kind)
                select $"| `{kind}` | {remedy.Groups[1].Value} | `{AlertOf(kind)}` |{notes.GetValueOrDefault(kind, " ")}|\n"
            );
        if (Environment.GetEnvironmentVariable("UPDATE_FINDINGS") is null)
        {
            Assert.True(made == table, $"Run this test with UPDATE_FINDINGS=1, and fill in the last column in {Page}.");
        }
        else
        {
            File.WriteAllText(
                Path.Combine(Repository.Current.Root, Page),
                page.Replace(table, made, StringComparison.Ordinal)
            );
        }
    }

    [Fact]
    public void No_rule_and_no_panel_mixes_clusters()
    {
        Assert.DoesNotMatch(@"\b(by|on) \((?!job, raft_cluster)|\b(min|max|sum|count)\(", Alerts);
        Assert.DoesNotMatch(
            @"""expr"": .*\b(?>orleans_raft\w+|up(?=\{))(?!\{[^}]*raft_cluster=\\""\$cluster)",
            Read("deploy/monitoring/dashboard.json")
        );
    }

    private static string AlertOf(string kind)
    {
        var rules = Alerts
            .Split("- alert: ")[1..]
            .Select(rule => (Name: rule.Split('\n')[0], Text: rule.Split(" unless ")[0]));
        var firing = rules
            .Where(rule => rule.Name == ByOwnGauge.GetValueOrDefault(kind) || Selects(rule.Text))
            .ToArray();
        Assert.True(
            firing.Length == 1,
            $"{firing.Length} rules in alerts.yaml fire for the kind {kind}, and one should."
        );
        return firing[0].Name;

        bool Selects(string rule) =>
            Regex.Matches(rule, @"kind(=~?|!~)""(.*?)""") is { Count: > 0 } matchers
            && matchers.All(one => one.Groups[2].Value.Split('|').Contains(kind) == (one.Groups[1].Value != "!~"));
    }

    private static string Read(string path) => File.ReadAllText(Path.Combine(Repository.Current.Root, path));
}
