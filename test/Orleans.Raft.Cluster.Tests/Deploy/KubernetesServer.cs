using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Orleans.Raft.Cluster.Tests.Security;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>
/// Kubernetes' API server with etcd and the controllers of workloads, on loopback. It has no nodes, so pods are admitted
/// and stay pending. Its namespace enforces the Pod Security level <c>restricted</c>.
/// </summary>
internal sealed class KubernetesServer : IAsyncDisposable
{
    private const string Namespace = "test";

    private readonly TemporaryDirectory _folder = new();
    private readonly List<Child> _servers = [];

    public string PathOf(string name) => Path.Join(_folder.Path, name);

    public async Task StartAsync()
    {
        var (ports, token, authority) = (
            SiloSet.FreePorts(3),
            $"{Guid.NewGuid():N}",
            Issuer.NewAuthority("kubernetes")
        );
        var (etcd, peer) = ($"http://127.0.0.1:{ports[0]}", $"http://127.0.0.1:{ports[1]}");
        authority.Issue("localhost").Mount(_folder.Path, authority);
        using var signing = RSA.Create(2048);
        await File.WriteAllTextAsync(PathOf("accounts.key"), signing.ExportRSAPrivateKeyPem());
        await File.WriteAllTextAsync(PathOf("tokens"), $"{token},test,test,system:masters\n");
        await File.WriteAllTextAsync(
            PathOf("config"),
            $$"""
            apiVersion: v1
            kind: Config
            current-context: test
            contexts: [{ name: test, context: { cluster: test, user: test, namespace: {{Namespace}} } }]
            users: [{ name: test, user: { token: "{{token}}" } }]
            clusters:
              - name: test
                cluster: { server: "https://127.0.0.1:{{ports[
                2
            ]}}", tls-server-name: localhost, certificate-authority: ca.crt }
            """
        );
        Serve(
            $"etcd --data-dir {PathOf("etcd")} --listen-client-urls {etcd} --advertise-client-urls {etcd} "
                + $"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --initial-cluster default={peer}"
        );
        Serve(
            $"kube-apiserver --etcd-servers {etcd} --bind-address 127.0.0.1 --advertise-address 127.0.0.1 "
                + $"--secure-port {ports[2]} --endpoint-reconciler-type none --service-cluster-ip-range 10.0.0.0/24 "
                + $"--tls-cert-file {PathOf("tls.crt")} --tls-private-key-file {PathOf("tls.key")} "
                + $"--token-auth-file {PathOf("tokens")} --authorization-mode RBAC --service-account-issuer test "
                + $"--service-account-key-file {PathOf("accounts.key")} --service-account-signing-key-file {PathOf("accounts.key")}"
        );
        await Until.TrueAsync(
            async () =>
                _servers.Exists(server => server.HasExited) || (await TryAsync("kubectl get --raw /readyz")).Code == 0,
            () => string.Join('\n', _servers)
        );
        Assert.All(_servers, server => Assert.False(server.HasExited, server.Output));
        Serve(
            $"kube-controller-manager --kubeconfig {PathOf("config")} --secure-port 0 --leader-elect=false "
                + "--controllers statefulset,deployment,replicaset,garbagecollector,serviceaccount"
        );
        await RunAsync($"kubectl create namespace {Namespace}");
        await RunAsync($"kubectl label namespace {Namespace} pod-security.kubernetes.io/enforce=restricted");
        await Until.TrueAsync(
            async () => (await TryAsync("kubectl get serviceaccount default")).Code == 0,
            "the controllers run"
        );
    }

    /// <summary>Runs an installed program in the repository's root. Blanks separate the arguments.</summary>
    public async Task<(int Code, string Text)> TryAsync(string line)
    {
        await using var child = new Child(Command(line)) { Limit = TimeSpan.FromMinutes(6) };
        return (await child.WaitForExitAsync(), child.Output);
    }

    /// <summary>Likewise, and it must succeed.</summary>
    public Task<string> RunAsync(string line) => Child.RunAsync(Command(line));

    public async Task<JsonNode> GetAsync(string what) => JsonNode.Parse(await RunAsync($"kubectl get {what} -o json"))!;

    /// <summary>Waits until the controllers have created exactly so many pods.</summary>
    public async Task<JsonNode[]> AwaitPodsAsync(int count) =>
        (await Until.AsyncTrue(() => GetAsync("pods"), pods => pods.Items("items").Length == count)).Items("items");

    public async Task ApplyAsync(string manifest)
    {
        await File.WriteAllTextAsync(PathOf("manifest.yaml"), manifest);
        await RunAsync($"kubectl apply --warnings-as-errors -f {PathOf("manifest.yaml")}");
    }

    public ProcessStartInfo Command(string line)
    {
        var words = line.Split(' ');
        var start = new ProcessStartInfo(
            words[0] == "bash" ? "bash" : StoreServer.Installed($"kubernetes/bin/{words[0]}", "install-kubernetes"),
            words[1..]
        )
        {
            WorkingDirectory = Programs.Repository,
        };

        // Nothing of the user's settings may lead to a real cluster.
        start.Environment.Clear();
        start.Environment["PATH"] =
            $"{Path.GetDirectoryName(StoreServer.Installed("kubernetes/bin/helm", "install-kubernetes"))}:/usr/bin:/bin";
        start.Environment["HOME"] = _folder.Path;
        start.Environment["KUBECONFIG"] = PathOf("config");
        return start;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in Enumerable.Reverse(_servers))
        {
            await server.DisposeAsync();
        }

        _folder.Dispose();
    }

    private void Serve(string line) => _servers.Add(new Child(Command(line)));
}
