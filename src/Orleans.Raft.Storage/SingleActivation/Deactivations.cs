using System.Runtime.CompilerServices;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Knows the activations whose deactivation has begun. Orleans' directory leaves these out when it recovers a range,
/// so their grains may be active elsewhere; yet their timers tick until their last call has ended
/// (docs/safety.md#single-activation).
/// </summary>
internal sealed class Deactivations : IActivationWorkingSetObserver
{
    // Weak: Orleans abandons an activation whose call never ends without saying so.
    private readonly ConditionalWeakTable<object, object?> _begun = [];

    /// <summary>Whether the deactivation has begun, of a grain that has an entry in the directory.</summary>
    public bool HasBegun(IGrainContext grain) =>
        _begun.TryGetValue(grain, out _)
        && grain.GetComponent<PlacementStrategy>() is not { IsUsingGrainDirectory: false };

    /// <summary>Orleans calls this before it changes the activation's state.</summary>
    public void OnDeactivating(IActivationWorkingSetMember member) => _begun.TryAdd(member, null);

    /// <summary>From here on Orleans runs no tick.</summary>
    public void OnDeactivated(IActivationWorkingSetMember member) => _begun.Remove(member);
}
