using System.Net;
using Orleans.Raft.Cluster.Tests.Admin;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>Processes s1 to s7 of the sample that the deployment files run. A list such as "125" names some of them.</summary>
internal sealed class WebSilos(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly int[] _ports = SiloSet.FreePorts(4 * 7);
    private readonly Dictionary<char, Child> _running = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    /// <summary>Further settings of all silos that start from now on.</summary>
    public Dictionary<string, string> Settings { get; } =
        new()
        {
            ["Orleans__Endpoints__AdvertisedIPAddress"] = "127.0.0.1",
            ["Orleans__Endpoints__GatewayPort"] = "0",
            ["Orleans__Clustering__Secret"] = "the-clustering-secret",
            ["Orleans__GrainStorage__raft__Groups"] = "2",
            ["Orleans__Raft__HoldsReplicas"] = "true",
            ["Orleans__Raft__ReplacementDelay"] = "00:00:01",
            ["Orleans__Raft__Admin__Token"] = AdminScene.Token,
        };

    public Operator this[char silo] => new($"http://127.0.0.1:{PortOf(silo, 1)}");

    public string PathOf(string name) => Path.Combine(_directory.Path, name);

    public void Start(string silos, string voters)
    {
        foreach (var silo in silos)
        {
            var variables = new Dictionary<string, string>(Settings)
            {
                ["ASPNETCORE_URLS"] = $"http://127.0.0.1:{PortOf(silo, 0)}",
                ["Orleans__Name"] = $"s{silo}",
                ["Orleans__Raft__Admin__Url"] = $"http://127.0.0.1:{PortOf(silo, 1)}",
                ["Orleans__Endpoints__SiloPort"] = $"{PortOf(silo, 2)}",
                ["Orleans__Clustering__Voters"] = string.Join(
                    ',',
                    voters.Select(one => $"s{one}=127.0.0.1:{PortOf(one, 3)}")
                ),
                ["Orleans__Raft__DataDirectory"] = PathOf($"s{silo}"),
            };
            _running.Add(silo, SiloPrograms.StartWeb(variables));
        }
    }

    /// <summary>Waits until a silo has logged a text.</summary>
    public Task LogsAsync(char silo, string text) =>
        Until.TrueAsync(() => $"{_running[silo]}".Contains(text, StringComparison.Ordinal), $"s{silo} logs '{text}'");

    /// <summary>Sends SIGTERM, and returns the exit code and all that the silo has logged.</summary>
    public async Task<(int Code, string Log)> StopAsync(char silo)
    {
        var ended = (await _running[silo].TerminateAsync(), $"{_running[silo]}");
        await KillAsync($"{silo}");
        return ended;
    }

    public async Task KillAsync(string silos)
    {
        foreach (var silo in silos)
        {
            _running.Remove(silo, out var process);
            await process!.DisposeAsync();
            output.WriteLine($"--- s{silo}\n{process}");
        }
    }

    /// <summary>Deletes the silos' data directories, or one folder in them.</summary>
    public void Wipe(string silos, string folder = "")
    {
        foreach (var silo in silos)
        {
            Directory.Delete(Path.Combine(PathOf($"s{silo}"), folder), recursive: true);
        }
    }

    /// <summary>Repeats a request to the application until it has a status, and returns the body.</summary>
    public async Task<string> ExpectAsync(char silo, string path, HttpStatusCode status, HttpMethod? method = null)
    {
        return (await Until.AsyncTrue(SendAsync, answer => answer.Status == status)).Text;

        async Task<(HttpStatusCode? Status, string Text)> SendAsync()
        {
            using var request = new HttpRequestMessage(
                method ?? HttpMethod.Get,
                $"http://127.0.0.1:{PortOf(silo, 0)}{path}"
            );
            try
            {
                using var response = await _http.SendAsync(request);
                return (response.StatusCode, await response.Content.ReadAsStringAsync());
            }
            catch (HttpRequestException exception)
            {
                return (null, exception.Message);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync(string.Concat(_running.Keys));
        _http.Dispose();
        _directory.Dispose();
    }

    private int PortOf(char silo, int purpose) => _ports[(4 * (silo - '1')) + purpose];
}
