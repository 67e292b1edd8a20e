using System.Net.Http.Headers;
using System.Text.Json.Nodes;
using Orleans.Raft.Tool;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>The files in the folder <c>deploy</c>, as far as they can be tried without a container engine.</summary>
public sealed class DeploymentTests(ITestOutputHelper output) : IDisposable
{
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly TemporaryDirectory _secrets = new();

    public void Dispose()
    {
        _http.Dispose();
        _secrets.Dispose();
    }

    [SkippableTheory]
    [InlineData("compose.yaml")]
    [InlineData("kubernetes.yaml")]
    public async Task Silos_with_the_settings_of_a_file_pass_its_probes_and_have_all_metrics_that_are_named(string file)
    {
        var deployment =
            file == "compose.yaml" ? await Deployment.OfComposeAsync(_secrets.Path) : Deployment.OfKubernetes();
        await using var store = await S3Server.StartAsync();
        await using var local = new LocalContainers(deployment.Containers, store);
        try
        {
            await BecomeReadyAsync(deployment.Containers, local);
            await OperateAsync(deployment, local);
            Assert.DoesNotContain(local.Processes.SelectMany(process => process.Lines), line =>
                line.Contains("The configuration key", StringComparison.Ordinal)
            );
        }
        finally
        {
            Array.ForEach(local.Processes, process => output.WriteLine($"{process}\n"));
        }
    }

    [SkippableFact]
    public async Task Compose_generates_its_secrets_once_and_takes_those_that_are_given()
    {
        const string Secret = "Orleans__Clustering__Secret";
        var first = await ComposeSecrets.StartAsync(_secrets.Path);
        Assert.Equal(3, first.Values.Distinct().Count(value => value.Length == 64));
        Assert.Equal(first, await ComposeSecrets.StartAsync(_secrets.Path));

        first[Secret] = "from an $earlier release";
        Assert.Equal(first, await ComposeSecrets.StartAsync(_secrets.Path, first[Secret]));
        Assert.Equal(first, await ComposeSecrets.StartAsync(_secrets.Path));
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public void The_image_runs_the_tested_program_and_every_alert_has_a_remedy()
    {
        var program = Path.GetFileName(SiloPrograms.Web);
        Assert.Contains($"\"dotnet\", \"{program}\"]", DeployFiles.Read("Dockerfile"), StringComparison.Ordinal);
        Assert.Contains($"[dotnet, {program}]", DeployFiles.Read("compose.yaml"), StringComparison.Ordinal);
        Assert.All(Queries.Rules.Where(rule => rule["alert"] is not null), alert =>
        {
            Assert.NotEmpty(alert["annotations"]!.Text("remedy"));
            Assert.Contains($"`{alert["alert"]}`", DeployFiles.Read("../docs/deployment.md"), StringComparison.Ordinal);

            // That would miss the first event of a series. The recording rules show how to include it.
            Assert.DoesNotMatch(@"(increase|rate)\(.*\)\s*> 0\b(?!\.)", alert.Text("expr"));
        });
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public void Only_the_application_is_open_to_all_and_the_maintenance_pod_sees_a_volume_as_its_silo_does()
    {
        var objects = DeployFiles.ReadYaml("kubernetes.yaml").ToLookup(one => one.Text("kind"), one => one["spec"]!);
        var open = objects["NetworkPolicy"].Single().Items("ingress").Where(rule => rule["from"] is null);
        Assert.Equal(["http"], open.SelectMany(rule => rule.Items("ports")).Select(port => port.Text("port")));

        var (silo, tool) = (
            objects["StatefulSet"].Single()["template"]!["spec"]!,
            DeployFiles.ReadYaml("maintenance.yaml")[0]["spec"]!
        );
        Assert.True(JsonNode.DeepEquals(silo["securityContext"], tool["securityContext"]));
        Assert.All((string[])["image", "volumeMounts"], key =>
            Assert.True(JsonNode.DeepEquals(silo.Items("containers")[0][key], tool.Items("containers")[0][key]))
        );
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public void A_misspelled_metric_label_or_value_is_found()
    {
        var queries = new Queries("j", "orleans_raft_x{silo=\"s1\",outcome=\"done\"} 1\n");
        Assert.Empty(queries.FindUnknown("sum by (silo) (orleans_raft_x{job=\"j\", outcome=\"busy\"})", "{{silo}}"));
        Assert.Single(queries.FindUnknown("orleans_raft_y > 0", ""));
        Assert.Single(queries.FindUnknown("sum by (peer) (orleans_raft_x)", ""));
        Assert.Single(queries.FindUnknown("orleans_raft_x{outcome=~\"done|bussy\"}", ""));
        Assert.Single(queries.FindUnknown("max by (job) (orleans_raft_x)", "{{ $labels.silo }}"));
    }

    private async Task BecomeReadyAsync(Container[] containers, LocalContainers local)
    {
        Assert.Equal(3, containers.Length);
        foreach (var container in containers)
        {
            Assert.NotEmpty(container.Probes.Concat(container.HealthCommand));
            foreach (var probe in container.Probes)
            {
                await SucceedAsync(HttpMethod.Get, local.Map(probe, container));
            }

            if (container.HealthCommand.Length > 0)
            {
                await Until.AsyncTrue(() => local.RunHealthCommandAsync(container), code => code == 0);
            }
        }
    }

    private async Task OperateAsync(Deployment deployment, LocalContainers local)
    {
        var (first, last) = (deployment.Containers[0], deployment.Containers[^1]);

        // A silo counts from its first scrape on.
        await ScrapeAsync(deployment.Targets);
        var status = JsonNode.Parse(await RunToolAsync("status --wait 50 --json"));
        Assert.Equal(
            deployment.Containers.Select(one => $"{one.Variables["Orleans__Name"]} {ZoneOf(one)} True True"),
            status.Items("silos").Select(one => $"{one["name"]} {one["zone"]} {one.Is("isHolder")} {one.Is("isVoter")}")
        );

        await Until.AsyncTrue(
            async () => JsonNode.Parse(await RunToolAsync("backup list --json"))!,
            all => all["lastGood"] is not null && all.Items("places")[0].Text("place") == $"s3://{S3Server.Bucket}"
        );

        // More than 1 if an attempt with an unknown outcome has counted too.
        var count = await SucceedAsync(HttpMethod.Post, CounterAt(last, "before"));
        Assert.Matches("^[1-9]$", count);

        // A silo that leads a group is stopped as an orchestrator does it. The others keep serving, and report the loss.
        await RunToolAsync($"group transfer raft/0 --to {last.Variables["Orleans__Name"]}");
        Assert.Equal(0, await local.Processes[^1].TerminateAsync());
        Assert.Equal(count, await SucceedAsync(HttpMethod.Get, CounterAt(first, "before")));
        await SucceedAsync(HttpMethod.Post, CounterAt(first, "after"));
        await Until.AsyncTrue(
            async () => FindUnknown(deployment.Job, await ScrapeAsync(deployment.Targets[..^1])),
            unknown => unknown.Length == 0
        );

        string CounterAt(Container container, string name) =>
            $"{local.Map(container.Application, container)}/counters/{name}";

        async Task<string> ScrapeAsync(string[] targets)
        {
            var addresses = Array.ConvertAll(targets, target => local.Map(target, first));
            return string.Concat(
                await Task.WhenAll(addresses.Select(one => SucceedAsync(HttpMethod.Get, one, deployment.ScrapeToken)))
            );
        }

        // With the variables that the tool finds in a container.
        Task<string> RunToolAsync(string line) =>
            SucceedWithToolAsync(
                $"{line} --url {local.Map(first.Variables[RemoteCommands.UrlVariable], first)} "
                    + (
                        first.Variables.TryGetValue(ComposeSecrets.TokenFileVariable, out var file)
                            ? $"--token-file {ComposeSecrets.Map(file, _secrets.Path)}"
                            : $"--token {first.Variables[RemoteCommands.TokenVariable]}"
                    )
            );
    }

    private static string? ZoneOf(Container container) => container.Variables.GetValueOrDefault("Orleans__Raft__Zone");

    private static string[] FindUnknown(string job, string scraped)
    {
        var queries = new Queries(job, scraped);
        var unknown = Queries
            .All.Except(Queries.OfStreams)
            .SelectMany(one => queries.FindUnknown(one.Query, one.Text))
            .Distinct();
        var isLossReported = scraped
            .Split('\n')
            .Any(line =>
                line.StartsWith("orleans_raft_under_replicated{", StringComparison.Ordinal) && line[^2..] != " 0"
            );
        return [.. isLossReported ? unknown : unknown.Append("no group is reported to lack a copy")];
    }

    private static async Task<string> SucceedWithToolAsync(string line)
    {
        var run = await Until.AsyncTrue(
            async () =>
            {
                using var text = new StringWriter();
                using var errors = new StringWriter();
                var code = await CommandLine.RunAsync(line.Split(' '), TextReader.Null, text, errors);
                return (Code: code, Output: $"{text}", Errors: $"{errors}");
            },
            ended => ended.Code == ExitCode.Done
        );
        return run.Output;
    }

    /// <summary>Repeats a request until it succeeds, and returns the answer's body.</summary>
    private async Task<string> SucceedAsync(HttpMethod method, string address, string? token = null)
    {
        return (await Until.AsyncTrue(SendAsync, answer => answer.IsSuccess)).Text;

        async Task<(bool IsSuccess, string Text)> SendAsync()
        {
            using var request = new HttpRequestMessage(method, address);
            request.Headers.Authorization = token is null ? null : new AuthenticationHeaderValue("Bearer", token);
            try
            {
                using var response = await _http.SendAsync(request);
                var body = await response.Content.ReadAsStringAsync();
                return response.IsSuccessStatusCode
                    ? (true, body)
                    : (false, $"{address}: {response.StatusCode} {body}");
            }
            catch (HttpRequestException exception)
            {
                return (false, exception.Message);
            }
        }
    }
}
