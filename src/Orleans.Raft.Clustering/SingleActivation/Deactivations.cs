using System.Runtime.CompilerServices;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Tracks the activations whose deactivation has begun. Orleans' directory omits them when it recovers a range, so
/// their grains may be activated elsewhere. Yet Orleans runs their timers until their last call has ended, and
/// continues calls that waited in a filter (docs/safety/voters.md#single-activation).
/// </summary>
/// <param name="find">The activation to which this silo delivers a grain's calls; null if there is none.</param>
internal sealed class Deactivations(Func<GrainId, IGrainContext?> find) : IActivationWorkingSetObserver
{
    // Weak keys: Orleans abandons an activation whose call never ends, without a notification. The value is the number
    // of recoveries that had ended when the deactivation began.
    private readonly ConditionalWeakTable<object, StrongBox<long>> _begun = [];
    private long _recoveriesBegun;
    private long _recoveriesEnded;

    /// <summary>
    /// Whether the grain's deactivation has begun. False for grains that don't use the grain directory.
    /// </summary>
    public bool HasBegun(IGrainContext grain) =>
        _begun.TryGetValue(grain, out _)
        && grain.GetComponent<PlacementStrategy>() is not { IsUsingGrainDirectory: false };

    /// <summary>
    /// Whether a deactivating grain may be active elsewhere: a recovery may have omitted it, or Orleans has abandoned
    /// it as stuck, which frees its directory entry while its calls continue.
    /// </summary>
    public bool MayBeReplaced(IGrainContext grain) =>
        _begun.TryGetValue(grain, out var ended)
        && (Volatile.Read(ref _recoveriesBegun) > ended.Value || !ReferenceEquals(find(grain.GrainId), grain))
        && HasBegun(grain);

    /// <summary>Lets Orleans list this silo's grains for a silo that recovers a range.</summary>
    public async Task AnswerRecoveryAsync(IIncomingGrainCallContext context)
    {
        Interlocked.Increment(ref _recoveriesBegun);
        try
        {
            await context.Invoke().ConfigureAwait(true);
        }
        finally
        {
            Interlocked.Increment(ref _recoveriesEnded);
        }
    }

    /// <summary>Orleans calls this before it changes the activation's state.</summary>
    public void OnDeactivating(IActivationWorkingSetMember member) =>
        _begun.TryAdd(member, new StrongBox<long>(Volatile.Read(ref _recoveriesEnded)));

    /// <summary>Orleans runs no more timer ticks for this activation, so it needs no tracking.</summary>
    public void OnDeactivated(IActivationWorkingSetMember member) => _begun.Remove(member);
}
