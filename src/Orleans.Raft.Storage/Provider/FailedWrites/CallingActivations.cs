using System.Runtime.CompilerServices;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Finds the activation for which a call of the storage is made, if a grain calls about its own state.</summary>
/// <remarks>
/// Orleans knows the running activation only on that activation's scheduler. An application's decorator of
/// <c>IGrainStorage</c> leaves the scheduler with one <c>ConfigureAwait(false)</c>. The grain's call still shows in the
/// flow of execution, where <see cref="FailedWriteFilter"/> has put it. <c>OnActivateAsync</c> and
/// <c>OnDeactivateAsync</c> belong to no call, so an activation also counts while it starts or ends.
/// </remarks>
internal sealed class CallingActivations(IGrainContextAccessor contexts, LocalActivations activations)
{
    private readonly ConditionalWeakTable<object, IGrainContext> _failed = [];

    /// <summary>Remembers whose state object has a failed change. The silo's list lacks the stateless workers.</summary>
    public void OnFailed(object state, IGrainContext activation) => _failed.AddOrUpdate(state, activation);

    /// <summary>The grain's activation if the current code runs on its scheduler, and otherwise null.</summary>
    public IGrainContext? FindOnScheduler(GrainId grain) =>
        contexts.GrainContext is { } context and not SystemTarget && context.GrainId == grain ? context : null;

    /// <summary>The grain's activation if the current code has come from there and has left its scheduler.</summary>
    public IGrainContext? FindLeft(GrainId grain, object state)
    {
        // Off all schedulers, Orleans gives the context of the silo's own client.
        if (!contexts.GrainContext.GrainId.IsClient())
        {
            return null;
        }

        if (_failed.TryGetValue(state, out var owner))
        {
            return owner;
        }

        var call = FailedWriteFilter.CurrentCall;
        if (call is not null && call.Grain != grain)
        {
            return null;
        }

        // Only its call tells which activation of a stateless worker runs.
        if (call?.Context is { } running)
        {
            return running.TargetContext;
        }

        if (activations.Find(grain) is not { GrainInstance: not null } activation)
        {
            return null;
        }

        var isStarting = activation.GetComponent<FailedChanges>() is not { HasHadCall: true };
        return call is not null || isStarting || GrainCallerResolver.IsDeactivating(activation) ? activation : null;
    }
}
