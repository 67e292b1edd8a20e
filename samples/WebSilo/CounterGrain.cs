namespace WebSilo;

/// <summary>A number that survives restarts.</summary>
public interface ICounterGrain : IGrainWithStringKey
{
    Task<long> Get();

    /// <summary>Adds one, and returns the new number.</summary>
    Task<long> Add();
}

/// <inheritdoc cref="ICounterGrain"/>
public sealed class CounterGrain([PersistentState("count", "raft")] IPersistentState<Count> count)
    : Grain,
        ICounterGrain
{
    public Task<long> Get() => Task.FromResult(count.State.Value);

    public async Task<long> Add()
    {
        count.State.Value++;
        await count.WriteStateAsync();
        return count.State.Value;
    }
}

[GenerateSerializer]
public sealed class Count
{
    [Id(0)]
    public long Value { get; set; }
}
