using Orleans.EventSourcing;
using Orleans.Providers;
using Orleans.Raft.Cluster.Tests.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests.Admin;

// Grains whose rows a move could take for those of another provider, or of another grain type.

public interface IManyNamesGrain : IGrainWithStringKey;

/// <summary>Each state has the name of its provider, except for two that share a name.</summary>
[GrainType("many-names")]
public sealed class ManyNamesGrain(
    [PersistentState("same", "same")] IPersistentState<Tag> same,
    [PersistentState("caching", "caching")] IPersistentState<Tag> caching,
    [PersistentState("boxing", "boxing")] IPersistentState<Tag> boxing,
    [PersistentState("beside", "beside")] IPersistentState<Tag> beside,
    [PersistentState("empty", "empty")] IPersistentState<Tag> empty,
    [PersistentState("missing", "missing")] IPersistentState<Tag> missing,
    [PersistentState("stale", "stale")] IPersistentState<Tag> stale,
    [PersistentState("twice", "empty")] IPersistentState<Tag> first,
    [PersistentState("twice", "same")] IPersistentState<Tag> second
) : Grain, IManyNamesGrain
{
    public object[] States => [same, caching, boxing, beside, empty, missing, stale, first, second];
}

[GenerateSerializer]
public sealed class PriceTag : Tag
{
    [Id(0)]
    public int Cents { get; set; }
}

public interface IHolderGrain<T> : IGrainWithStringKey
{
    Task<T> GetAsync();
}

[GrainType("holder`1")]
public sealed class HolderGrain<T>([PersistentState("held", "shop")] IPersistentState<T> held) : Grain, IHolderGrain<T>
{
    public Task<T> GetAsync() => Task.FromResult(held.State);
}

public interface ITallyGrain<T> : IGrainWithStringKey
{
    Task<int> AddAsync(int amount);
}

/// <summary>Its state is named after its class, with the type argument.</summary>
[GrainType("moved-tally`1")]
[LogConsistencyProvider(ProviderName = "StateStorage")]
[StorageProvider(ProviderName = "shop")]
public sealed class TallyGrain<T> : JournaledGrain<SumState, Added>, ITallyGrain<T>
{
    public async Task<int> AddAsync(int amount)
    {
        RaiseEvent(new Added { Amount = amount });
        await ConfirmEvents();
        return State.Sum;
    }
}

public interface IMovedProfileGrain : IGrainWithStringKey;

[GrainType("moved-profile")]
public sealed class MovedProfileGrain(
    [PersistentState("profile", "shop")] IPersistentState<Tag> profile,
    [PersistentState("badge", "shop")] IPersistentState<Tag> badge
) : Grain, IMovedProfileGrain
{
    public object[] States => [profile, badge];
}

public interface IMovedGuestGrain : IGrainWithStringKey;

[GrainType("moved-guest")]
public sealed class MovedGuestGrain([PersistentState("badge", "shop")] IPersistentState<Tag> badge)
    : Grain,
        IMovedGuestGrain
{
    public object[] States => [badge];
}
