using System.Text.Json;
using ClusteringSilo;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>Silos s1 to s6 as processes that only a settings file sets up. A list such as "125" names some of them.</summary>
internal sealed class SettingsSilos : IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly int[] _ports = SiloSet.FreePorts(3 * 6);
    private readonly Dictionary<char, SiloProcess> _running = [];
    private readonly List<string> _outputs = [];

    /// <summary>Further settings of all silos that are configured from now on.</summary>
    public Dictionary<string, string> Settings { get; } =
        new()
        {
            ["Orleans:ClusterId"] = SiloHost.ClusterId,
            ["Orleans:ServiceId"] = SiloHost.ClusterId,
            ["Orleans:Endpoints:AdvertisedIPAddress"] = "127.0.0.1",
            ["Orleans:Clustering:ProviderType"] = "Raft",
            ["Orleans:Clustering:Secret"] = "secret",
            ["Orleans:GrainStorage:raft:ProviderType"] = "Raft",
            ["Orleans:GrainStorage:raft:Groups"] = "2",
            ["Orleans:Raft:SettleTime"] = "00:00:02",
            ["Orleans:Raft:ReplacementDelay"] = "00:00:01",
        };

    public SiloProcess this[char silo] => _running[silo];

    public string DirectoryOf(char silo) => Path.Combine(_directory.Path, $"s{silo}");

    /// <summary>The silo port, the gateway port and the port for clustering.</summary>
    public int[] PortsOf(char silo) => _ports[(3 * (silo - '1'))..][..3];

    /// <summary>Replaces a silo's settings file.</summary>
    public void Configure(char silo, string list)
    {
        var settings = new Dictionary<string, string>(Settings)
        {
            ["Orleans:Name"] = $"s{silo}",
            ["Orleans:Endpoints:SiloPort"] = $"{PortsOf(silo)[0]}",
            ["Orleans:Endpoints:GatewayPort"] = $"{PortsOf(silo)[1]}",
            ["Orleans:Clustering:Voters"] = string.Join(',', list.Select(one => $"s{one}=127.0.0.1:{PortsOf(one)[2]}")),
            ["Orleans:Clustering:DataDirectory"] = DirectoryOf(silo),
            ["Orleans:Raft:DataDirectory"] = Path.Combine(DirectoryOf(silo), "raft"),
        };
        Directory.CreateDirectory(Path.GetDirectoryName(FileOf(silo))!);
        File.WriteAllText($"{FileOf(silo)}.new", JsonSerializer.Serialize(settings));
        File.Move($"{FileOf(silo)}.new", FileOf(silo), overwrite: true);
    }

    public Task StartAsync(string silos, string list)
    {
        foreach (var silo in silos)
        {
            Configure(silo, list);
            _running.Add(silo, new SiloProcess($"s{silo}", $"settings \"{FileOf(silo)}\""));
        }

        return Task.WhenAll(silos.Select(silo => _running[silo].WaitUntilActiveAsync()));
    }

    public async Task KillAsync(string silos)
    {
        foreach (var silo in silos)
        {
            _running.Remove(silo, out var process);
            await process!.DisposeAsync();
            _outputs.Add($"--- s{silo}\n{process.Output}");
        }
    }

    /// <summary>Asks a silo until its answer begins as expected.</summary>
    public Task<string> ExpectAsync(char silo, string question, string start) =>
        Until.AsyncTrue(
            () => this[silo].AskAsync(question),
            answer => answer.StartsWith(start, StringComparison.Ordinal)
        );

    /// <summary>What the silos have printed.</summary>
    public override string ToString() =>
        string.Join('\n', _outputs.Concat(_running.Select(static one => $"--- s{one.Key}\n{one.Value.Output}")));

    public async ValueTask DisposeAsync()
    {
        await KillAsync(string.Concat(_running.Keys));
        _directory.Dispose();
    }

    // Not beside the data: the silo watches the file's folder with all that is below it.
    private string FileOf(char silo) => Path.Combine(_directory.Path, "settings", $"s{silo}.json");
}
