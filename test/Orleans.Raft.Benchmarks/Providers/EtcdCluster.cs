using Etcdserverpb;
using Orleans.Raft.Benchmarks.Network;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>Three members of etcd on loopback, with their default settings and room for large states.</summary>
internal sealed class EtcdCluster : IAsyncDisposable
{
    private const int Members = 3;
    private const int MostAttempts = 300;

    private readonly List<ServerProcess> _servers = [];

    /// <summary>The member that led at the start. Asking it saves each call a hop.</summary>
    public string Leader { get; private set; } = "";

    public static async Task<EtcdCluster> StartAsync(string command, string data)
    {
        var cluster = new EtcdCluster();
        var ports = Enumerable.Range(0, 2 * Members).Select(static _ => ServerProcess.FreePort()).ToArray();
        string Url(int port) => $"http://{Links.Before(port)}:{port}";
        string Client(int member) => Url(ports[member]);
        string Peer(int member) => Url(ports[Members + member]);
        var peers = string.Join(',', Enumerable.Range(0, Members).Select(member => $"e{member}={Peer(member)}"));
        try
        {
            for (var member = 0; member < Members; member++)
            {
                string[] settings =
                [
                    $"--name=e{member}",
                    $"--data-dir={Path.GetFullPath(Path.Combine(data, $"e{member}"))}",
                    "--quota-backend-bytes=8589934592",
                    "--logger=zap",
                    "--log-level=error",
                    $"--listen-client-urls=http://127.0.0.1:{ports[member]}",
                    $"--advertise-client-urls={Client(member)}",
                    $"--listen-peer-urls=http://127.0.0.1:{ports[Members + member]}",
                    $"--initial-advertise-peer-urls={Peer(member)}",
                    $"--initial-cluster={peers}",
                ];
                cluster._servers.Add(await ServerProcess.StartAsync(ports[member], command, settings));
            }

            cluster.Leader = await FindLeaderAsync([.. Enumerable.Range(0, Members).Select(Client)]);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _servers)
        {
            await server.DisposeAsync();
        }
    }

    private static async Task<string> FindLeaderAsync(string[] addresses)
    {
        using var pace = new PeriodicTimer(ServerProcess.Pace);
        for (var attempt = 0; attempt < MostAttempts; attempt++)
        {
            var address = addresses[attempt % addresses.Length];
            using var client = EtcdGrainStorage.Connect(address);
            var status = await client.StatusAsync(new StatusRequest(), deadline: DateTime.UtcNow.AddMinutes(1));
            if (status.Leader == status.Header.MemberId)
            {
                return address;
            }

            await pace.WaitForNextTickAsync();
        }

        throw new TimeoutException("No member of etcd leads.");
    }
}
