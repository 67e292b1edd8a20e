using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A grain whose state has no other writer. Its calls throw if they fail or read anything but its last write.</summary>
internal sealed class OnlyWriter(SimCluster cluster, string key)
{
    private const string Name = MovingWorkload.Name;

    private readonly GrainState<Note> _state = new(new Note());
    private string? _value;

    public GrainId Id => GrainId.Create(Name, key);

    public string? Text => _value;

    public OnlyWriter Reactivated() => new(cluster, key) { _value = _value };

    /// <summary>A new activation that must read a certain text; null for no state.</summary>
    public OnlyWriter Expecting(string? text) => new(cluster, key) { _value = text };

    public async Task CallUntilAsync(Task end)
    {
        do
        {
            await CallAsync();
            await cluster.World.WaitAsync(cluster.World.Random.Between(Millis(1), Millis(128)));
        } while (!end.IsCompleted);
    }

    public Task CallAsync() =>
        cluster.World.Random.Next(4) switch
        {
            0 => ReadAsync(),
            1 => ClearAsync(),
            _ => WriteAsync(),
        };

    public async Task ReadAsync()
    {
        await cluster.CallAsync(silo => MovingWorkload.StorageOf(silo).ReadStateAsync(Name, Id, _state));
        Assert.Equal(_value, _state.RecordExists ? _state.State!.Text : null);
    }

    public Task WriteAsync()
    {
        _state.State = new Note { Text = _value = $"{key} at {cluster.World.Now}" };
        return cluster.CallAsync(silo => MovingWorkload.StorageOf(silo).WriteStateAsync(Name, Id, _state));
    }

    public Task ClearAsync()
    {
        _value = null;
        return cluster.CallAsync(silo => MovingWorkload.StorageOf(silo).ClearStateAsync(Name, Id, _state));
    }
}
