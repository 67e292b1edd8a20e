using System.Runtime.CompilerServices;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Knows the activations whose deactivation has begun. Orleans' directory leaves these out when it recovers a range,
/// so their grains may be active elsewhere; yet their timers tick until their last call has ended, and a call that
/// waited in a filter goes on (docs/safety.md#single-activation).
/// </summary>
/// <param name="find">The activation to which this silo delivers a grain's calls; null if there is none.</param>
internal sealed class Deactivations(Func<GrainId, IGrainContext?> find) : IActivationWorkingSetObserver
{
    // Weak: Orleans abandons an activation whose call never ends without saying so. The value is the number of
    // recoveries that had ended when the deactivation began.
    private readonly ConditionalWeakTable<object, StrongBox<long>> _begun = [];
    private long _recoveriesBegun;
    private long _recoveriesEnded;

    /// <summary>
    /// Looks activations up in Orleans' internal list: nothing public says that one was given up. Where a release of
    /// Orleans lacks that list none is found, so that all whose deactivation has begun count as replaced.
    /// </summary>
    public static Deactivations Create(IServiceProvider services)
    {
        var type = typeof(Silo).Assembly.GetType("Orleans.Runtime.ActivationDirectory");
        return type?.GetMethod("FindTarget", [typeof(GrainId)]) is { } method && services.GetService(type) is { } list
            ? new Deactivations(method.CreateDelegate<Func<GrainId, IGrainContext?>>(list))
            : new Deactivations(static _ => null);
    }

    /// <summary>Whether the deactivation has begun, of a grain that has an entry in the directory.</summary>
    public bool HasBegun(IGrainContext grain) =>
        _begun.TryGetValue(grain, out _)
        && grain.GetComponent<PlacementStrategy>() is not { IsUsingGrainDirectory: false };

    /// <summary>
    /// Whether a recovery may have left the grain out, since its deactivation had begun; or Orleans has given it up as
    /// stuck, which frees its entry while its calls go on.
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

    /// <summary>From here on Orleans runs no tick.</summary>
    public void OnDeactivated(IActivationWorkingSetMember member) => _begun.Remove(member);
}
