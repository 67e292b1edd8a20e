using Orleans.Raft.Benchmarks.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>Grains with their state in one of the silos' storages.</summary>
internal sealed class GrainStore(
    string name,
    string durability,
    string grainType,
    IGrainFactory grains,
    int keys = ProvidersBenchmark.Keys
) : IStore
{
    private readonly IStateGrain[] _grains =
    [
        .. Enumerable
            .Range(0, keys)
            .Select(key =>
                grains.GetGrain<IStateGrain>(
                    GrainId.Create(grainType, GrainIdKeyExtensions.CreateIntegerKey(key).ToString()!)
                )
            ),
    ];

    public string Name => name;

    public string Durability => durability;

    public bool HasReads => true;

    public int Keys => _grains.Length;

    public Task WriteAsync(int key) => _grains[key].WriteAsync();

    public Task ReadAsync(int key) => _grains[key].ReadAsync();

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}
