using System.Runtime.Versioning;
using System.Text.RegularExpressions;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>The alerts under promtool: alone, and in a Prometheus that also watches a second cluster.</summary>
[Trait("Suite", "Nightly")]
[UnsupportedOSPlatform("windows")]
public sealed class AlertTests : IAsyncLifetime
{
    // Whatever could silence an alert of another cluster whose pods have the same names.
    private static readonly (string Metric, string Labels, int Value)[] Staging =
    [
        ("up", "instance='s1'", 1),
        ("up", "instance='s2'", 0),
        ("orleans_raft_in_majority", "of='catalog'", 1),
        ("orleans_raft_in_majority", "of='membership'", 1),
        ("orleans_raft_problems", "kind='link-cut'", 1),
        ("orleans_raft_backup_age", "silo='s1'", 60),
        ("orleans_raft_backup_increments_overdue", "silo='s1'", 0),
        ("orleans_raft_groups", "silo='s1'", 1000),
    ];

    private readonly KubernetesServer _server = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await _server.DisposeAsync();

    [SkippableFact]
    public Task Each_alert_has_a_test_and_passes_it()
    {
        var tests = DeployFiles.Read("monitoring/alerts.test.yaml");
        Assert.All(Queries.Rules.Where(rule => rule["alert"] is not null), rule =>
            Assert.Contains($"alertname=\"{rule["alert"]}\"", tests, StringComparison.Ordinal)
        );
        return _server.RunAsync("promtool test rules deploy/monitoring/alerts.test.yaml");
    }

    [SkippableFact]
    public Task Each_passes_beside_a_second_cluster() =>
        TestBesideStagingAsync(DeployFiles.Read("monitoring/alerts.yaml"));

    [SkippableFact]
    public async Task So_do_the_rules_of_two_releases_of_the_chart_and_each_names_only_its_own_cluster()
    {
        await TestBesideStagingAsync(await RenderAsync("production"), await RenderAsync("staging"));

        async Task<string> RenderAsync(string space)
        {
            var text = await _server.RunAsync(
                $"helm template shop deploy/chart -n {space} --set image=shop:1,monitoring.operator=true -s templates/monitoring.yaml"
            );

            // Helm first warns of the symbolic link in the chart.
            var objects = DeployFiles
                .ParseYaml(text[text.IndexOf("---", StringComparison.Ordinal)..])
                .ToDictionary(one => one.Text("kind"), one => one["spec"]!);
            Assert.Contains(objects["PodMonitor"].Items("podMetricsEndpoints")[0].Items("relabelings"), one =>
                $"{one["targetLabel"]}={one["replacement"]}" == $"raft_cluster={space}/shop"
            );
            foreach (var group in objects["PrometheusRule"].Items("groups"))
            {
                Assert.All(group.Items("rules"), rule =>
                    Assert.DoesNotMatch(
                        $@"\b(?>orleans_raft[\w:]+|up\b)(?!\{{raft_cluster=""{space}/shop"")",
                        rule.Text("expr")
                    )
                );

                // Unlike Prometheus, promtool needs names that differ between files.
                group["name"] = $"{group["name"]}-{space}";
            }

            return objects["PrometheusRule"].ToJsonString();
        }
    }

    private async Task TestBesideStagingAsync(params string[] rules)
    {
        const string Own = "{raft_cluster=\"production/shop\", ";
        var files = rules.Select((_, number) => _server.PathOf($"rules-{number}.yaml")).ToArray();
        await Task.WhenAll(files.Zip(rules, (file, text) => File.WriteAllTextAsync(file, text)));
        var second = Staging.Select(one =>
            $"\n      - series: {one.Metric}{{job='orleans-raft', raft_cluster='staging/shop', {one.Labels}}}\n        values: {one.Value}x90"
        );
        var tests = Regex.Replace(DeployFiles.Read("monitoring/alerts.test.yaml"), @"ALERTS(?!\{)", "ALERTS{}");
        tests = Regex
            .Replace(tests, @"(series: \w+|ALERTS)\{", $"$1{Own}")
            .Replace("input_series:", $"input_series:{string.Concat(second)}", StringComparison.Ordinal)
            .Replace("[alerts.yaml]", $"[{string.Join(", ", files)}]", StringComparison.Ordinal);
        await File.WriteAllTextAsync(_server.PathOf("tests.yaml"), tests);
        await _server.RunAsync($"promtool test rules {_server.PathOf("tests.yaml")}");
    }
}
