using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>A silo's container, as an orchestrator would start it.</summary>
/// <param name="Host">Its DNS name.</param>
/// <param name="Variables">Its environment.</param>
/// <param name="Volume">Where its persistent volume is mounted.</param>
/// <param name="Application">The address of the application.</param>
/// <param name="Probes">The addresses that the orchestrator calls.</param>
/// <param name="HealthCommand">The command that the orchestrator runs in it; empty if there is none.</param>
internal sealed record Container(
    string Host,
    Dictionary<string, string> Variables,
    string Volume,
    string Application,
    string[] Probes,
    string[] HealthCommand
);

/// <summary>What the files for one orchestrator say: the containers, and how Prometheus scrapes them.</summary>
internal sealed partial record Deployment(Container[] Containers, string Job, string[] Targets, string ScrapeToken)
{
    /// <param name="secrets">The volume of that name, which this fills as Compose would.</param>
    public static async Task<Deployment> OfComposeAsync(string secrets)
    {
        var job = JobIn("prometheus-compose.yaml");
        var read = await ComposeSecrets.StartAsync(secrets);
        var containers =
            from service in DeployFiles.ReadYaml("compose.yaml")[0]["services"]!.AsObject()
            let silo = service.Value!
            where silo["healthcheck"] is not null
            select new Container(
                service.Key,
                silo["environment"]!
                    .AsObject()
                    .ToDictionary(
                        pair => pair.Key,
                        pair =>
                            Variable()
                                .Replace($"{pair.Value}", match =>
                                    match.Groups[2].Success ? match.Groups[2].Value : Secret(match.Groups[1].Value)
                                )
                    )
                    .Concat(read)
                    .ToDictionary(),
                $"{silo.Items("volumes")[0]}".Split(':')[1],
                $"http://{service.Key}:{$"{silo.Items("ports")[0]}".Split(':')[^1]}",
                [],
                [.. silo["healthcheck"].Items("test").Skip(1).Select(word => $"{word}")]
            );
        return new(
            [.. containers],
            job.Text("job_name"),
            [.. job.Items("static_configs")[0].Items("targets").Select(one => $"http://{one}{job["metrics_path"]}")],
            read[TokenFileOf(job)]
        );
    }

    public static Deployment OfKubernetes()
    {
        var objects = DeployFiles.ReadYaml("kubernetes.yaml");
        var set = objects.Single(one => one.Text("kind") == "StatefulSet");
        var (name, spec) = (set["metadata"]!.Text("name"), set["spec"]!);
        var services = objects.Where(one => one.Text("kind") == "Service").ToArray();
        var headless = services.Single(one => one["metadata"]!.Text("name") == spec.Text("serviceName"));
        var application = services.Single(one => one != headless)["spec"].Items("ports")[0].Text("targetPort");
        var silo = spec["template"]!["spec"].Items("containers").Single();
        var claim = spec.Items("volumeClaimTemplates").Single()["metadata"]!.Text("name");

        // Without these, the pods would wait for each other for ever.
        Assert.Equal("Parallel", spec.Text("podManagementPolicy"));
        Assert.Equal("true", headless["spec"]!.Text("publishNotReadyAddresses"));

        string[] probes = ["startupProbe", "readinessProbe", "livenessProbe"];
        var containers = (
            from ordinal in Enumerable.Range(0, int.Parse(spec.Text("replicas")))
            let pod = $"{name}-{ordinal}"
            let host = $"{pod}.{spec["serviceName"]}"
            select new Container(
                host,
                silo.Items("env").ToDictionary(one => one.Text("name"), one => ValueOf(one, pod)),
                silo.Items("volumeMounts").Single(mount => mount.Text("name") == claim).Text("mountPath"),
                Address(host, application),
                [.. probes.Select(probe => Probe(host, silo[probe]!["httpGet"]!))],
                []
            )
        ).ToArray();

        var job = JobIn("prometheus-kubernetes.yaml");
        var kept = job.Items("relabel_configs").Single(one => one.Text("action") == "keep").Text("regex").Split(';');
        var label = spec["template"]!["metadata"]!["labels"]!.Text("app.kubernetes.io/name");
        Assert.All([label, $"{label}-workers"], scraped => Assert.Matches($"^{kept[0]}$", scraped));
        return new(
            containers,
            job.Text("job_name"),
            [.. containers.Select(container => Address(container.Host, kept[1]) + job.Text("metrics_path"))],
            Secret(TokenFileOf(job))
        );

        string Probe(string host, JsonNode get) => Address(host, get.Text("port")) + get.Text("path");

        string Address(string host, string port) =>
            $"http://{host}:{silo.Items("ports").Single(one => one.Text("name") == port)["containerPort"]}";
    }

    /// <summary>The container of a silo's pod, as the API server has it.</summary>
    public static Container ContainerOf(JsonNode pod)
    {
        var (name, spec) = (pod["metadata"]!.Text("name"), pod["spec"]!);
        var silo = spec.Items("containers").Single();
        var host = spec["subdomain"] is { } service ? $"{name}.{service}" : name;
        var application =
            $"http://{host}:{silo.Items("ports").Single(one => one.Text("name") == "http")["containerPort"]}";
        string[] probes = ["startupProbe", "readinessProbe"];
        return new(
            host,
            VariablesOf(pod),
            silo.Items("volumeMounts").Single(one => one.Text("name") == "data").Text("mountPath"),
            application,
            [.. probes.Select(probe => application + silo[probe]!["httpGet"]!.Text("path"))],
            []
        );
    }

    /// <summary>The environment of a pod's only container.</summary>
    public static Dictionary<string, string> VariablesOf(JsonNode pod) =>
        pod["spec"]
            .Items("containers")
            .Single()
            .Items("env")
            .ToDictionary(one => one.Text("name"), one => ValueOf(one, pod["metadata"]!.Text("name")));

    private static string ValueOf(JsonNode variable, string pod) =>
        variable["valueFrom"] is not { } source ? variable.Text("value")
        : source["secretKeyRef"] is { } secret ? Secret(secret.Text("key"))
        : source["fieldRef"]!.Text("fieldPath") switch
        {
            "metadata.name" => pod,
            "status.podIP" => "127.0.0.1",
            "metadata.labels['topology.kubernetes.io/zone']" => $"zone-of-{pod}",
            var other => throw new NotSupportedException($"The test has no value for the pod's field {other}."),
        };

    private static JsonNode JobIn(string file) =>
        DeployFiles.ReadYaml($"monitoring/{file}")[0].Items("scrape_configs").Single();

    private static string TokenFileOf(JsonNode job) => Path.GetFileName(job["authorization"]!.Text("credentials_file"));

    private static string Secret(string name) => Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    // ${NAME:+TEXT} is the text, if the variable is set.
    [GeneratedRegex(@"\$\{(\w+)(?::\+([^}]*))?[^}]*\}")]
    private static partial Regex Variable();
}
