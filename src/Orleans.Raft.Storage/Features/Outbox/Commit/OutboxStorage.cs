using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// Runs the calls for a state that has an outbox, so that the activation's <see cref="StagedEvents"/> see each of them
/// begin and end, and go with the write.
/// </summary>
internal sealed class OutboxStorage(IStateOperations provider, ProviderOutbox outbox, GroupRouter router)
    : StorageWrapper(provider)
{
    /// <inheritdoc/>
    public override Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        if (outbox.Find(grainId, stateName) is not { } staged)
        {
            return provider.ReadStateAsync(stateName, grainId, grainState, cancellationToken);
        }

        if (router.RejectEarly(grainId, stateName, isRead: true) is { } rejection)
        {
            return rejection;
        }

        return ReadAsync(new(grainId, stateName), grainState, staged, cancellationToken);
    }

    /// <inheritdoc/>
    public override Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        if (outbox.Find(grainId, stateName) is not { } staged)
        {
            return provider.WriteStateAsync(stateName, grainId, grainState, cancellationToken);
        }

        return StoreAsync(new(grainId, stateName), grainState, staged, isClear: false, cancellationToken);
    }

    /// <inheritdoc/>
    public override Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        if (outbox.Find(grainId, stateName) is not { } staged)
        {
            return provider.ClearStateAsync(stateName, grainId, grainState, cancellationToken);
        }

        return StoreAsync(new(grainId, stateName), grainState, staged, isClear: true, cancellationToken);
    }

    private async Task ReadAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        StagedEvents staged,
        CancellationToken cancellationToken
    )
    {
        // A grain's class need not show the kind of its state.
        var kind = DeclaredStates.KindOfStored(typeof(T));
        if (kind is not StateKind.Persistent)
        {
            throw ProviderOutbox.Unsupported(kind, id.GrainId.Type, id.StateName);
        }

        staged.OnReading(true);
        try
        {
            await provider.ReadAsync(id, state, staged, cancellationToken);
        }
        finally
        {
            staged.OnReading(false);
        }
    }

    // The events are taken before anything can fail, so that every failure tells them whose they are.
    private async Task StoreAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        StagedEvents staged,
        bool isClear,
        CancellationToken cancellationToken
    )
    {
        var isOwn = PendingOutboxCommits.IsOwn(cancellationToken);
        if (staged.Take(isClear, isOwn) is not { } taken)
        {
            return;
        }

        try
        {
            if (router.RejectEarly(id.GrainId, id.StateName, isRead: false) is { } rejection)
            {
                await rejection;
            }

            var events = outbox.BeginWrite(id.GrainId, id.StateName, taken);
            var token = isOwn ? CancellationToken.None : cancellationToken;
            if (taken.IsClear)
            {
                await provider.ClearAsync(id, state, events, token);
            }
            else
            {
                await provider.WriteAsync(id, state, events, token);
            }
        }
        catch (Exception exception)
        {
            staged.OnFailed(taken, exception);
            throw;
        }

        staged.OnStored(taken);
    }
}
