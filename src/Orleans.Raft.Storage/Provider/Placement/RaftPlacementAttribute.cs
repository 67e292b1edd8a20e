using Orleans.Placement;
using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft;

/// <summary>
/// Activates a grain on the silo that leads its state's group, so that its writes save a hop. This is only a
/// preference: if that silo can't host the grain, another silo does, and the grain stays where it is when the leader
/// changes. Orleans' placement hint goes first, so requested migrations and the activation rebalancer work. Silos
/// without the provider are avoided. <c>UseRaftPlacement</c> does the same for all classes with a state in Raft.
/// </summary>
/// <example>
/// <code>
/// using Orleans.Raft;
///
/// [RaftPlacement("cart")]
/// public sealed class CartGrain([PersistentState("cart")] IPersistentState&lt;Cart&gt; cart) : Grain, ICartGrain
/// {
///     public Task Save() =&gt; cart.WriteStateAsync();
/// }
/// </code>
/// </example>
/// <param name="stateName">Name of the grain's main state, as in its <c>[PersistentState]</c>.</param>
/// <param name="providerName">Name of the Raft grain storage that holds it.</param>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = false)]
public sealed class RaftPlacementAttribute(string stateName, string providerName = "Default")
    : PlacementAttribute(new RaftPlacement(stateName, providerName))
{
    /// <summary>Name of the grain's main state.</summary>
    public string StateName { get; } = stateName;

    /// <summary>Name of the provider.</summary>
    public string ProviderName { get; } = providerName;
}
