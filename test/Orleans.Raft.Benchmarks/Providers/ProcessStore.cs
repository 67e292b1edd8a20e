using Orleans.Raft.Benchmarks.Silos;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>Grains on silos in other processes. The callers run there too, a third of them on each silo.</summary>
internal sealed class ProcessStore(string name, string durability, string grainType, SiloCluster silos) : IStore
{
    public string Name => name;

    public string Durability => durability;

    public bool HasReads => true;

    public Task WriteAsync(int key) => throw new NotSupportedException($"The callers of {name} run in its silos.");

    /// <summary>Runs closed loops for a time.</summary>
    /// <exception cref="InvalidOperationException">A call has failed.</exception>
    public async Task<Sample> MeasureAsync(bool isRead, int callers, TimeSpan duration)
    {
        var load = Checked(await silos.MeasureAsync(OrderOf(isRead, callers), duration));
        return new Sample(
            load.PerSecond,
            load.P50,
            load.P99,
            load.ProcessorPerCall,
            load.PerCall(load.Used.WorkItems),
            load.PerCall(load.Used.Allocated / 1024.0)
        );
    }

    /// <summary>Writes the first keys, each once.</summary>
    public async Task WriteAsync(int keys, int callers) =>
        Checked(await silos.MeasureAsync(OrderOf(isRead: false, callers) with { Calls = keys }));

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private Measurement Checked(Measurement load) =>
        load.Tally.FirstError is { } error ? throw new InvalidOperationException($"{name}: {error}") : load;

    private Order OrderOf(bool isRead, int callers) =>
        new(
            isRead ? Operation.GrainRead : Operation.GrainWrite,
            grainType,
            callers,
            ProvidersBenchmark.Keys,
            ProvidersBenchmark.ValueBytes
        );
}
