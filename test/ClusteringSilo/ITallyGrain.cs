using Orleans.Runtime;

namespace ClusteringSilo;

/// <summary>A number in a Raft state that only rises, and is answered from memory.</summary>
public interface ITallyGrain : IGrainWithIntegerKey
{
    Task<int> Raise();

    Task<int> Get();
}

public sealed class TallyGrain([PersistentState("tally", "raft")] IPersistentState<int> tally) : Grain, ITallyGrain
{
    public async Task<int> Raise()
    {
        tally.State++;
        await tally.WriteStateAsync();
        return tally.State;
    }

    public Task<int> Get() => Task.FromResult(tally.State);
}
