using System.Diagnostics;
using System.Runtime.Versioning;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Orleans.Raft.Cluster.Tests.Security;
using Orleans.Raft.Tool;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>The Helm chart, with Helm and a real API server. Processes stand in for the containers.</summary>
[Trait("Suite", "Nightly")]
[UnsupportedOSPlatform("windows")]
public sealed class ChartTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const string Chart = "shop deploy/chart --set image=shop:1";
    private const string Everything =
        "silos=11,voters=5,workers.enabled=true,workers.replicas=1,tls.certManager.issuer=ours,tls.authorityConfigMap=trusted,"
        + "backups.secret=backups,monitoring.operator=true,monitoring.labels.release=prometheus,clients.app=web,"
        + "volume.storageClassName=ssd,zones.spread=false,zones.onePerNode=false,env[0].name=A,env[0].value=b,"
        + "nodeSelector.disk=ssd,tolerations[0].operator=Exists,imagePullSecrets[0].name=registry";

    private readonly KubernetesServer _server = new();

    private delegate Dictionary<string, string> ToLocal(Dictionary<string, string> variables);

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await _server.DisposeAsync();

    [SkippableFact]
    public async Task The_chart_passes_its_lint_refuses_wrong_values_and_renders_the_manifest()
    {
        await _server.RunAsync("helm lint --strict deploy/chart --set image=shop:1");
        await _server.RunAsync($"helm lint --strict deploy/chart --set image=shop:1,{Everything}");
        await AssertRefusedAsync("helm template shop deploy/chart", "image");
        await AssertRefusedAsync($"helm template {Chart},silo=4", "'silo' not allowed");
        await AssertRefusedAsync($"helm template {Chart},voters=2", "voters");
        await AssertRefusedAsync($"helm template {Chart},voters=5", "voters is more than silos");
        await AssertRefusedAsync($"helm template {Chart},backups.interval=1d", "interval");
        await AssertRefusedAsync($"helm template {Chart},tls.dnsName=silos", "TLS needs");
        await AssertRefusedAsync($"helm template {Chart},tls.secret=a,tls.certManager.issuer=b", "only one");
        await AssertRefusedAsync(
            $"helm template {Chart},workers.enabled=true,env[0].name=Orleans__Raft__HoldsReplicas,env[0].value=yes",
            "a worker has no volume"
        );

        var rendered = await Child.RunAsync(_server.Command("bash eng/render-kubernetes.sh"));
        Assert.Equal(
            DeployFiles.Read("kubernetes.yaml").Split('\n'),
            rendered.Split('\n').Where(line => !line.Contains("found symbolic link", StringComparison.Ordinal))
        );
    }

    [SkippableFact]
    public async Task The_manifest_applies_over_that_of_the_last_release_and_the_chart_takes_it_over_with_a_larger_volume()
    {
        await _server.StartAsync();
        await _server.ApplyAsync(
            await Child.RunAsync(
                new ProcessStartInfo("git", ["-C", Programs.Repository, "show", "b679f127:deploy/kubernetes.yaml"])
            )
        );
        await _server.AwaitPodsAsync(3);
        await _server.ApplyAsync(DeployFiles.Read("kubernetes.yaml"));
        await _server.RunAsync("kubectl apply --dry-run=server -f deploy/maintenance.yaml");
        await AssertRefusedAsync("kubectl run root --image=shop:1", "violates PodSecurity");

        const string Same = $"{Chart},existingSecret=shop,backups.secret=shop-backups";
        await _server.RunAsync($"helm install {Same} --take-ownership --force-conflicts");
        await AssertRefusedAsync($"helm upgrade {Same},volume.size=40Gi --no-hooks", "Forbidden");
        var before = await ReadIdAsync("pod shop-0");
        await _server.RunAsync("kubectl delete statefulset shop --cascade=orphan");
        await _server.RunAsync($"helm upgrade {Same},volume.size=40Gi --no-hooks");
        Assert.Contains("40Gi", $"{(await _server.GetAsync("statefulset shop"))["spec"]}", StringComparison.Ordinal);
        var owner = await ReadIdAsync("statefulset shop");
        await Until.AsyncTrue(
            () => _server.GetAsync("pod shop-0"),
            pod => pod["metadata"].Items("ownerReferences").Any(one => one.Text("uid") == owner)
        );
        Assert.Equal(before, await ReadIdAsync("pod shop-0"));

        async Task<string> ReadIdAsync(string what) => (await _server.GetAsync(what))["metadata"]!.Text("uid");
    }

    [SkippableFact]
    public async Task With_all_values_the_pods_are_admitted_and_certificates_go_only_while_the_cluster_is_stopped()
    {
        await _server.StartAsync();
        await DefineAsync("cert-manager.io", "Certificate");
        await DefineAsync("monitoring.coreos.com", "PodMonitor");
        await DefineAsync("monitoring.coreos.com", "PrometheusRule");
        await _server.RunAsync($"helm install {Chart},{Everything}");
        var silo = Deployment.ContainerOf((await _server.AwaitPodsAsync(12))[0]).Variables;
        Assert.Equal(
            (9, "5"),
            (silo["Orleans__Clustering__Voters"].Split(',').Length, silo["Orleans__Clustering__VoterCount"])
        );
        var rules = (await _server.GetAsync("prometheusrule shop"))["spec"]
            .Items("groups")
            .SelectMany(group => group.Items("rules"));
        Assert.Equal(Queries.Rules.Length, rules.Count());

        var secrets = (await _server.GetAsync("secret shop"))["data"]!;
        const string Plain = $"helm upgrade {Chart},{Everything},tls.certManager.issuer=,tls.authorityConfigMap=";
        await AssertRefusedAsync(Plain, "Upgrade with stopped=true first");
        await _server.RunAsync($"helm upgrade {Chart},{Everything},stopped=true");
        await Until.AsyncTrue(() => _server.GetAsync("statefulset shop"), set => set["status"].Number("replicas") == 0);
        await _server.AwaitPodsAsync(0);
        await AssertRefusedAsync($"{Plain},silos=10", "The cluster is stopped");
        await _server.RunAsync(Plain);
        await _server.AwaitPodsAsync(12);
        Assert.True(JsonNode.DeepEquals(secrets, (await _server.GetAsync("secret shop"))["data"]));

        // A rollback keeps a rotated secret.
        await _server.RunAsync("""kubectl patch secret shop -p {"data":{"clustering-secret":"bmV3"}}""");
        await AssertGuardedAsync("helm rollback shop 1", refusal: null);
        await AssertGuardedAsync("helm rollback shop 3", "reject those without");
        await AssertGuardedAsync("helm rollback shop 2", refusal: null);
        Assert.Equal("bmV3", (await _server.GetAsync("secret shop"))["data"]!.Text("clustering-secret"));
    }

    [SkippableFact]
    public async Task Silos_run_with_the_settings_of_the_pods_and_an_upgrade_that_would_harm_them_is_refused()
    {
        const string Values = $"{Chart},tls.secret=tls,workers.enabled=true,workers.replicas=1";
        await _server.StartAsync();
        await _server.RunAsync($"helm install {Values}");
        await _server.RunAsync($"helm upgrade {Values},silos=4,guard.canStop=false");

        // Without nodes, no rolling update gives the first pods the longer list of voters.
        await _server.AwaitPodsAsync(6);
        await _server.RunAsync("kubectl delete replicasets,pods --all");
        var pods = Array.ConvertAll(await _server.AwaitPodsAsync(5), Deployment.ContainerOf);
        var authority = Issuer.NewAuthority("shop");
        authority.Issue("shop-silos").Mount(_server.PathOf("tls"), authority);
        await using var local = new LocalContainers(pods, store: null, tlsFolder: _server.PathOf("tls"));
        try
        {
            foreach (var probe in pods.SelectMany(pod => pod.Probes.Select(probe => local.Map(probe, pod))))
            {
                await Until.TrueAsync(() => AnswersAsync(probe), probe);
            }

            var status = await ExecAsync(
                "status --wait 60",
                "(?s)^HEALTHY.*5 live.*\nTLS .*shop-3 +live +holder .*shop-workers-\\S+ +live +worker "
            );
            output.WriteLine(status);
            const string RemoveFirst = "run 'orleans-raft silo remove shop-3' first";
            await AssertGuardedAsync("helm rollback shop 1", RemoveFirst, Map);
            await AssertGuardedAsync("helm rollback shop 2", refusal: null, Map);
            await AssertGuardedAsync($"helm upgrade {Values},silos=3", RemoveFirst, Map);
            Assert.Matches(RemoveFirst, (await SyncAsync($"{Values},silos=3", Map)).Text);
            await ExecAsync("silo remove shop-3 --yes", "");
            await ExecAsync("silo can-remove shop-3", "");
            await ExecAsync("status --wait 60", "^HEALTHY");
            await AssertGuardedAsync($"helm upgrade {Values},silos=3", refusal: null, Map);
            Assert.Equal(3, (await _server.GetAsync("statefulset shop"))["spec"].Number("replicas"));

            await local.Processes[1].KillAsync();
            await AssertGuardedAsync($"helm upgrade {Values},image=shop:2", "shop-0 can't be stopped now", Map);
            await _server.RunAsync($"helm upgrade {Values},image=shop:2,guard.canStop=false");
            Assert.Contains("shop:2", await ReadSpecAsync(), StringComparison.Ordinal);
            await AssertGuardedAsync("helm rollback shop 1", refusal: null, Map);
        }
        finally
        {
            Array.ForEach(local.Processes, process => output.WriteLine($"{process}\n"));
        }

        Dictionary<string, string> Map(Dictionary<string, string> variables) =>
            local.VariablesOf(pods[0] with { Variables = variables });

        async Task<string> ExecAsync(string line, string pattern) =>
            (
                await Until.AsyncTrue(
                    () => RunInAsync(local.VariablesOf(pods[0]), ["sh", "-c", $"orleans-raft {line}"]),
                    run => run.Code == 0 && Regex.IsMatch(run.Text, pattern)
                )
            ).Text;
    }

    [SkippableFact]
    public async Task Rendered_without_a_cluster_the_guard_passes_the_first_sync_and_the_start_of_a_stopped_cluster()
    {
        const string Values = $"{Chart},existingSecret=ours";
        await _server.StartAsync();
        Assert.Equal(0, (await SyncAsync(Values)).Code);
        await _server.RunAsync($"helm install {Values},silos=4");
        Assert.Matches("refused: the cluster does not answer", (await SyncAsync($"{Values},silos=4")).Text);
        Assert.Equal(0, (await SyncAsync($"{Values},silos=4,stopped=true")).Code);
        await _server.RunAsync($"helm upgrade {Values},silos=4,stopped=true");
        Assert.Equal(0, (await SyncAsync($"{Values},silos=4,tls.secret=tls")).Code);
        Assert.Matches("refused: the cluster is stopped", (await SyncAsync(Values)).Text);
    }

    [SkippableFact]
    public async Task The_guard_passes_a_revert_while_only_the_pod_that_is_replaced_first_is_down()
    {
        const string Values = $"{Chart},existingSecret=ours";
        await _server.StartAsync();
        await _server.RunAsync($"helm install {Values}");
        var revert = await SyncWithAsync("live", "live", "dead");
        Assert.Equal(0, revert.Code);
        Assert.Contains("delete pod shop-2", revert.Text, StringComparison.Ordinal);
        Assert.Equal(0, (await SyncWithAsync("live", "live", "joining")).Code);
        Assert.Matches("can't be stopped now", (await SyncWithAsync("live", "dead", "live")).Text);
        Assert.Matches("can't be stopped now", (await SyncWithAsync("dead", "live", "dead")).Text);

        // The tool lists silos in these states, and says that none can be stopped.
        async Task<(int Code, string Text)> SyncWithAsync(params string[] states)
        {
            var list = string.Concat(states.Select(static (state, number) => $"shop-{number}  {state}  holder\n"));
            await WriteToolAsync($"[ $2 = list ] && printf '{list}'");
            return await SyncAsync(Values);
        }
    }

    [SkippableFact]
    public async Task The_guard_lets_certificates_come_and_go_again_only_while_a_console_answers_without_them()
    {
        const string Values = $"{Chart},existingSecret=ours";
        const string Answer = "printf 'shop-0  live\\nshop-1  live\\nshop-2  live\\n'";
        await _server.StartAsync();
        await _server.RunAsync($"helm install {Values}");
        await WriteToolAsync($"case $ORLEANS_RAFT_URL in *https:*) exit 3;; esac; {Answer}");
        Assert.Equal(0, (await SyncAsync($"{Values},tls.secret=tls", static same => same)).Code);
        await AssertGuardedAsync($"helm upgrade {Values},tls.secret=tls", refusal: null, static same => same);

        // Without nodes, the update stops at its first pod.
        Assert.Equal(0, (await SyncAsync(Values, static same => same)).Code);
        await WriteToolAsync($"case $ORLEANS_RAFT_URL in *http:*) exit 3;; esac; {Answer}");
        Assert.Matches("reject those without", (await SyncAsync(Values, static same => same)).Text);
        Assert.Equal(0, (await SyncAsync($"{Values},tls.secret=tls", static same => same)).Code);
    }

    [SkippableFact]
    public async Task A_second_rendering_does_not_replace_the_generated_secret_and_neither_does_Helm()
    {
        var render = $"helm template {Chart} --output-dir {_server.PathOf("once")}";
        var apply = $"kubectl apply -f {_server.PathOf("once/orleans-raft/templates/secrets.yaml")}";
        await _server.StartAsync();
        await _server.RunAsync(render);
        await _server.RunAsync(apply);
        var secrets = (await _server.GetAsync("secret shop"))["data"]!;
        Assert.Equal(64, secrets.Text("clustering-secret").Length);

        await _server.RunAsync(render);
        await AssertRefusedAsync(apply, "immutable");
        await _server.RunAsync($"helm install {Chart}");
        Assert.True(JsonNode.DeepEquals(secrets, (await _server.GetAsync("secret shop"))["data"]));
    }

    [SkippableFact]
    public async Task As_a_subchart_with_the_usual_values_of_a_team_the_pods_are_admitted_and_keep_their_name()
    {
        var parent = _server.PathOf("parent");
        var release = $"shop {parent} -f test/Orleans.Raft.Cluster.Tests/Deploy/team-values.yaml";
        await _server.StartAsync();
        await DefineAsync("cert-manager.io", "Certificate");
        await _server.RunAsync("kubectl create priorityclass high --value 1");
        await _server.RunAsync($"helm package deploy/chart -d {parent}/charts");
        await File.WriteAllTextAsync($"{parent}/Chart.yaml", "{ apiVersion: v2, name: parent, version: 1.0.0 }");
        await _server.RunAsync($"helm install {release}");

        var pods = await _server.AwaitPodsAsync(4);
        Assert.Equal(
            ["disks", "disks", "disks", "spot"],
            pods.Select(pod => pod["spec"]!["nodeSelector"]!.Text("pool"))
        );
        Assert.All(pods, pod => Assert.Equal("shop-state", pod["spec"]!.Text("serviceAccountName")));
        Assert.All(pods, pod => Assert.Equal("sales", pod["metadata"]!["labels"]!.Text("team")));
        Assert.All(pods, pod => Assert.Null(pod["spec"]!["securityContext"]!["fsGroup"]));
        var containers = pods[0]["spec"].Items("containers");
        Assert.Equal(["shop:1", "agent:1"], containers.Select(one => one.Text("image")));
        Assert.Equal("/alive", containers[0]["livenessProbe"]!["httpGet"]!.Text("path"));
        Assert.Equal(
            ["http", "admin", "silo", "clustering", "grpc"],
            containers[0].Items("ports").Select(one => one.Text("name"))
        );
        Assert.Matches("serviceAccountName: shop-state", await _server.RunAsync("helm get hooks shop"));
        await AssertRefusedAsync($"helm upgrade {release} --set orleans-raft.nameOverride=other", "with empty volumes");
    }

    private static async Task<bool> AnswersAsync(string address)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        try
        {
            using var response = await http.GetAsync(address);
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    // Does the work of a node for the guard's pod: runs its command, and reports how that has ended.
    private async Task AssertGuardedAsync(string line, string? refusal, ToLocal? map = null)
    {
        var before = await ReadSpecAsync();
        var upgrade = _server.TryAsync(line);
        var waiting = await Until.AsyncTrue(
            () => _server.GetAsync("pods -l app.kubernetes.io/name=shop-guard --field-selector status.phase=Pending"),
            pods => pods.Items("items") is [_] || upgrade.IsCompleted
        );
        Assert.False(upgrade.IsCompleted, upgrade.IsCompleted ? (await upgrade).Text : "");
        var guard = waiting.Items("items")[0];
        var (code, text) = await RunGuardAsync(guard, map);
        output.WriteLine(text);
        await _server.RunAsync(
            $$$"""kubectl patch pod {{{guard["metadata"]!["name"]}}} --subresource status -p {"status":{"phase":"{{{(code == 0 ? "Succeeded" : "Failed")}}}"}}"""
        );
        output.WriteLine((await upgrade).Text);
        Assert.Contains(refusal ?? "", text, StringComparison.Ordinal);
        Assert.Equal(refusal is null, (await upgrade).Code == 0);
        Assert.True(refusal is null || before == await ReadSpecAsync());
    }

    // Runs the guard as Argo CD does, which renders without a view of the cluster.
    private async Task<(int Code, string Text)> SyncAsync(string values, ToLocal? map = null)
    {
        await _server.RunAsync($"helm template {values} --output-dir {_server.PathOf("rendered")}");
        var guard = DeployFiles
            .ReadYaml(_server.PathOf("rendered/orleans-raft/templates/guard.yaml"))
            .Single(one => one["metadata"]!["annotations"]?.Text("argocd.argoproj.io/hook") == "Sync");
        return await RunGuardAsync(guard, map);
    }

    // Without a map, no silo answers.
    private async Task<(int Code, string Text)> RunGuardAsync(JsonNode guard, ToLocal? map)
    {
        var (container, variables) = (guard["spec"].Items("containers")[0], Deployment.VariablesOf(guard));
        variables = map?.Invoke(variables)
            ?? new(variables) { ["ORLEANS_RAFT_URL"] = $"http://127.0.0.1:{SiloSet.FreePorts(1)[0]}" };
        variables["GUARD_ATTEMPTS"] = "1";
        var name = container.Items("envFrom")[0]["configMapRef"]!["name"];
        var found = await _server.GetAsync($"configmaps --field-selector metadata.name={name}");
        foreach (var (key, value) in found.Items("items").SelectMany(one => one["data"]!.AsObject()))
        {
            variables[key] = $"{value}";
        }

        return await RunInAsync(variables, [.. container.Items("command").Select(word => $"{word}")]);
    }

    // As in the image, the tool is on the PATH.
    private async Task<(int Code, string Text)> RunInAsync(Dictionary<string, string> variables, string[] command)
    {
        var tool = _server.PathOf("orleans-raft");
        if (!File.Exists(tool))
        {
            await WriteToolAsync($"exec dotnet '{Programs.Tool}' \"$@\"");
        }

        var start = new ProcessStartInfo(command[0], command[1..]);
        variables.ToList().ForEach(one => start.Environment[one.Key] = one.Value);
        start.Environment["PATH"] = $"{Path.GetDirectoryName(tool)}:{start.Environment["PATH"]}";
        await using var child = new Child(start);
        return (await child.WaitForExitAsync(), child.Output);
    }

    private async Task WriteToolAsync(string script)
    {
        var tool = _server.PathOf("orleans-raft");
        await File.WriteAllTextAsync(tool, $"#!/bin/sh\n{script}\n");
        File.SetUnixFileMode(tool, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    private async Task<string> ReadSpecAsync() => $"{(await _server.GetAsync("statefulset shop"))["spec"]}";

    private async Task AssertRefusedAsync(string line, string reason)
    {
        var (code, text) = await _server.TryAsync(line);
        Assert.Contains(reason, text, StringComparison.Ordinal);
        Assert.NotEqual(0, code);
    }

    // The operators' own definitions are not installed, so these accept any content.
    private async Task DefineAsync(string group, string kind)
    {
        var plural = $"{kind.ToLowerInvariant()}s";
        await _server.ApplyAsync(
            $$"""
            apiVersion: apiextensions.k8s.io/v1
            kind: CustomResourceDefinition
            metadata: { name: {{plural}}.{{group}} }
            spec:
              group: {{group}}
              scope: Namespaced
              names: { kind: {{kind}}, plural: {{plural}} }
              versions:
                - name: v1
                  served: true
                  storage: true
                  schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
            """
        );
        await Until.TrueAsync(
            async () => (await _server.TryAsync($"kubectl get {plural}.{group}")).Code == 0,
            $"{kind} is served"
        );
    }
}
