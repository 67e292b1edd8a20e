namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

/// <summary>The command lines of the sample's nodes n1 to n4, which run in a rig.</summary>
internal sealed class SampleNodes : IAsyncDisposable
{
    private readonly SiloRig _rig = new();
    private readonly (int Silo, int Http) _ports = SampleProcess.FreePorts();
    private readonly List<SampleProcess> _started = [];

    /// <summary>The founders as the command line wants them.</summary>
    public string Founders =>
        string.Join(',', Enumerable.Range(0, 3).Select(node => $"n{node + 1}=127.0.0.1:{_ports.Silo + node}"));

    /// <summary>The node that is none of the founders.</summary>
    public string Fourth => $"n4=127.0.0.1:{_ports.Silo + 3}";

    /// <summary>A node that was started.</summary>
    public SampleProcess this[int node] =>
        _started.FindLast(one => one.Client.BaseAddress == AddressOf(node))
        ?? throw new InvalidOperationException($"n{node + 1} was not started");

    /// <summary>Where a node answers requests.</summary>
    public Uri AddressOf(int node) => new($"http://127.0.0.1:{_ports.Http + node}");

    /// <summary>Starts the three founders and waits until all run.</summary>
    public Task StartAsync() =>
        Until.AllStartedAsync(Enumerable.Range(0, 3).Select(node => Start(node).WaitUntilRunningAsync()));

    /// <summary>Starts a founder without waiting for it.</summary>
    public SampleProcess Start(int node) => StartWith(node, $"--node n{node + 1} --cluster {Founders}");

    /// <summary>Starts the fourth node, which is none of the founders.</summary>
    public SampleProcess Join() => StartWith(3, $"--join --node {Fourth} --cluster {Founders}");

    /// <summary>Starts a node with other options than its own.</summary>
    public SampleProcess StartWith(int node, string options)
    {
        _started.Add(
            new SampleProcess(_rig[$"n{node + 1}"], $"{options} --data \"{_rig.PathOf("")}\"", AddressOf(node))
        );
        return _started[^1];
    }

    public void Wipe(int node) => Directory.Delete(_rig.PathOf($"n{node + 1}"), recursive: true);

    public async ValueTask DisposeAsync()
    {
        await _rig.DisposeAsync();
        _started.ForEach(static node => node.Client.Dispose());
    }
}
