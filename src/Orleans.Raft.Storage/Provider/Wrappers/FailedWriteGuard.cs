using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Reports what a grain does with its own states to its <see cref="FailedChanges"/>.</summary>
/// <param name="contexts">Finds the activation whose code is running.</param>
/// <param name="outbox">The provider's outboxes; null if it can have none.</param>
/// <param name="clusterId">The name of this cluster's bit in an event-sourced state.</param>
internal sealed class FailedWriteGuard(IGrainContextAccessor contexts, ProviderOutbox? outbox, string clusterId)
{
    /// <summary>
    /// What the current activation knows of its event-sourced state; null for any other caller or state.
    /// </summary>
    public EventWrites? EventWritesOf<T>(GrainId grain)
    {
        if (!EventWrites.AreOf<T>() || ActivationOf(grain) is not { } activation)
        {
            return null;
        }

        if (activation.GetComponent<EventWrites>() is not { } writes)
        {
            activation.SetComponent(writes = new EventWrites(activation, clusterId, outbox));
        }

        return writes;
    }

    /// <summary>Waits for a read that the current code has begun. Only one that follows a failure lifts its refusal.</summary>
    public Task WatchReadAsync(GrainId grain, object state, Task read) =>
        ActivationOf(grain)?.GetComponent<FailedChanges>() is { HasFailures: true } changes
            ? ReadAsync(changes, state, read)
            : read;

    /// <summary>Runs a write or clear.</summary>
    public Task StoreAsync<T>(RaftStateId id, IGrainState<T> state, Func<Task> store) =>
        // Orleans reads a transactional or event-sourced state again by itself.
        ActivationOf(id.GrainId) is { } activation
        && DeclaredStates.KindOfStored(typeof(T)) is StateKind.Persistent
            ? StoreAsync(FailedChanges.Of(activation), id, state, store)
            : store();

    private static async Task ReadAsync(FailedChanges changes, object state, Task read)
    {
        await read;
        changes.OnRead(state);
    }

    private async Task StoreAsync(FailedChanges changes, RaftStateId id, object state, Func<Task> store)
    {
        var call = FailedWriteFilter.CurrentCall;
        changes.RequireWritable(state, id.StateName, call);
        try
        {
            await store();
        }
        catch (Exception exception)
        {
            // An outbox refuses the writes of a stale state, and reads it again before the next call.
            if (outbox?.Find(id.GrainId, id.StateName) is not { IsStale: true })
            {
                changes.OnFailed(state, call, exception);
            }

            throw;
        }

        changes.OnStored(state);
    }

    private IGrainContext? ActivationOf(GrainId grain) =>
        contexts.GrainContext is { } context and not SystemTarget && context.GrainId == grain ? context : null;
}
