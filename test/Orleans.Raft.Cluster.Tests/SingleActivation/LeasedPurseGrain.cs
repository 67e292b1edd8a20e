using Orleans.Placement;
using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>Answers from memory.</summary>
public interface IPurseGrain : IGrainWithStringKey
{
    Task<int> Get();

    /// <summary>Waits for the test's <see cref="HeldGrain.Hold"/>, and then writes.</summary>
    Task SetLater(int cents);

    Task<string> Where();
}

[GenerateSerializer]
public sealed class Purse
{
    [Id(0)]
    public int Cents { get; set; }
}

[PreferLocalPlacement]
public sealed class LeasedPurseGrain(
    [PersistentState("purse")] IPersistentState<Purse> purse,
    HeldGrain.Hold hold,
    ILocalSiloDetails silo
) : Grain, IPurseGrain
{
    public Task<int> Get() => Task.FromResult(purse.State.Cents);

    public async Task SetLater(int cents)
    {
        await hold.WaitAsync();
        purse.State.Cents = cents;
        await purse.WriteStateAsync();
    }

    public Task<string> Where() => Task.FromResult(silo.Name);
}
