using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// The guard on failed writes. It reports what a grain does with its own states to its <see cref="FailedChanges"/>.
/// It is the outermost wrapper, so Orleans' logs and metrics name the provider by this class.
/// </summary>
/// <param name="inner">The storage that serves.</param>
/// <param name="contexts">Finds the activation whose code is running.</param>
internal sealed class GuardedRaftGrainStorage(IGrainStorage inner, IGrainContextAccessor contexts)
    : StorageWrapper(inner)
{
    private readonly ProviderOutbox? _outbox = OutboxAttachments.OutboxOf(inner);

    /// <inheritdoc/>
    public override Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        // Only a read that follows a failure lifts its refusal.
        if (ActivationOf(grainId)?.GetComponent<FailedChanges>() is not { HasFailures: true } changes)
        {
            return Inner.ReadStateAsync(stateName, grainId, grainState, cancellationToken);
        }

        return ReadAsync(changes, new(grainId, stateName), grainState, cancellationToken);
    }

    /// <inheritdoc/>
    public override Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        if (ChangesOf<T>(grainId) is not { } changes)
        {
            return Inner.WriteStateAsync(stateName, grainId, grainState, cancellationToken);
        }

        return StoreAsync(changes, new(grainId, stateName), grainState, isClear: false, cancellationToken);
    }

    /// <inheritdoc/>
    public override Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        if (ChangesOf<T>(grainId) is not { } changes)
        {
            return Inner.ClearStateAsync(stateName, grainId, grainState, cancellationToken);
        }

        return StoreAsync(changes, new(grainId, stateName), grainState, isClear: true, cancellationToken);
    }

    private async Task ReadAsync<T>(
        FailedChanges changes,
        RaftStateId id,
        IGrainState<T> state,
        CancellationToken token
    )
    {
        await Inner.ReadStateAsync(id.StateName, id.GrainId, state, token);
        changes.OnRead(state);
    }

    private async Task StoreAsync<T>(
        FailedChanges changes,
        RaftStateId id,
        IGrainState<T> state,
        bool isClear,
        CancellationToken token
    )
    {
        var call = FailedWriteFilter.CurrentCall;
        changes.RequireWritable(state, id.StateName, call);
        try
        {
            if (isClear)
            {
                await Inner.ClearStateAsync(id.StateName, id.GrainId, state, token);
            }
            else
            {
                await Inner.WriteStateAsync(id.StateName, id.GrainId, state, token);
            }
        }
        catch (Exception exception)
        {
            // An outbox refuses the writes of a stale state, and reads it again before the next call.
            if (_outbox?.Find(id.GrainId, id.StateName) is not { IsStale: true })
            {
                changes.OnFailed(state, call, exception);
            }

            throw;
        }

        changes.OnStored(state);
    }

    // Orleans reads a transactional or event-sourced state again by itself.
    private FailedChanges? ChangesOf<T>(GrainId grain) =>
        ActivationOf(grain) is { } activation && DeclaredStates.KindOfStored(typeof(T)) is StateKind.Persistent
            ? FailedChanges.Of(activation)
            : null;

    private IGrainContext? ActivationOf(GrainId grain) =>
        contexts.GrainContext is { } context and not SystemTarget && context.GrainId == grain ? context : null;
}
