using System.Collections.Concurrent;

namespace Orleans.Raft.Cluster.Tests.Clustering;

/// <summary>One cable between each two silos, which carries Orleans' calls and the voters' messages.</summary>
internal sealed class CableNetwork(IEnumerable<string> candidates) : IAsyncDisposable
{
    private readonly Dictionary<string, int> _voterPorts = candidates.ToDictionary(
        static name => name,
        static _ => LoopbackPorts.Take(1)[0]
    );
    private readonly ConcurrentDictionary<(string, string), Cable> _cables = new();
    private readonly List<CutProxy> _ends = [];

    public Cable Between(string one, string other) =>
        _cables.GetOrAdd(string.CompareOrdinal(one, other) < 0 ? (one, other) : (other, one), static _ => new Cable());

    /// <summary>The settings with which a new silo listens behind its cables, and reaches the voters through them.</summary>
    public Dictionary<string, string> Connect(string silo)
    {
        var ports = LoopbackPorts.Take(2);
        var known = Open(new CutProxy(ports[0], cableOf: caller => Between(caller, silo)));
        var settings = new Dictionary<string, string>
        {
            ["Orleans:Endpoints:AdvertisedIPAddress"] = "127.0.0.1",
            ["Orleans:Endpoints:SiloPort"] = $"{known.Port}",
            ["Orleans:Endpoints:SiloListeningEndpoint"] = $"127.0.0.1:{ports[0]}",
            ["Orleans:Endpoints:GatewayPort"] = $"{ports[1]}",
        };
        foreach (var (voter, port) in _voterPorts)
        {
            settings[$"Orleans:Clustering:Voters:{voter}"] = Open(new CutProxy(port, Between(silo, voter))).Address;
        }

        if (_voterPorts.TryGetValue(silo, out var own))
        {
            settings["Orleans:Clustering:BindAddress"] = $"127.0.0.1:{own}";
        }

        return settings;
    }

    public void Mend()
    {
        foreach (var cable in _cables.Values)
        {
            cable.Become(CableState.Whole);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var end in _ends)
        {
            await end.DisposeAsync();
        }
    }

    private CutProxy Open(CutProxy end)
    {
        _ends.Add(end);
        return end;
    }
}
