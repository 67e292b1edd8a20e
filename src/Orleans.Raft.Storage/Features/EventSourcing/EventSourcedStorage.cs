using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.EventSourcing;

/// <summary>
/// Runs the calls of an event-sourced grain through its activation's <see cref="EventWrites"/>, and gives its state the
/// stored name.
/// </summary>
/// <param name="inner">The storage that serves.</param>
/// <param name="contexts">Finds the activation whose code is running.</param>
/// <param name="names">The names under which states are stored.</param>
/// <param name="clusterId">The name of this cluster's bit in an event-sourced state.</param>
internal sealed class EventSourcedStorage(
    IGrainStorage inner,
    IGrainContextAccessor contexts,
    StoredNames names,
    string clusterId
) : StorageWrapper(inner)
{
    // Null if the provider declares a move, so that another storage may serve a call.
    private readonly IStateOperations? _raft = IStateOperations.Of(inner);

    /// <inheritdoc/>
    public override Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        var id = names.IdOf(grainId, stateName);
        if (WritesOf<T>(grainId) is not { } writes)
        {
            return Inner.ReadStateAsync(id.StateName, grainId, grainState, cancellationToken);
        }

        return ReadAsync(writes, id, grainState, cancellationToken);
    }

    /// <inheritdoc/>
    public override Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        var id = names.IdOf(grainId, stateName);
        if (WritesOf<T>(grainId) is not { } writes)
        {
            return Inner.WriteStateAsync(id.StateName, grainId, grainState, cancellationToken);
        }

        return WriteAsync(writes, id, grainState, cancellationToken);
    }

    /// <inheritdoc/>
    public override Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        var id = names.IdOf(grainId, stateName);
        if (_raft is null || WritesOf<T>(grainId) is not { } writes)
        {
            return Inner.ClearStateAsync(id.StateName, grainId, grainState, cancellationToken);
        }

        return ClearAsync(writes, id, grainState, cancellationToken);
    }

    private Task ReadAsync<T>(EventWrites writes, RaftStateId id, IGrainState<T> state, CancellationToken token) =>
        writes.ReadAsync(state, async isInDoubt =>
        {
            // Only the first read of an activation may find the state expired.
            if (_raft is not null && writes.HasRead)
            {
                state.ETag = WritePrecondition.NoRecord;
            }

            // Orleans may read into another object than the one whose write is in doubt.
            if (_raft is not null && isInDoubt)
            {
                _raft.InDoubt.Add(state);
            }

            await Inner.ReadStateAsync(id.StateName, id.GrainId, state, token);

            // After another write, the one in doubt can no longer be applied, in either storage.
            if (_raft is null && isInDoubt)
            {
                await Inner.WriteStateAsync(id.StateName, id.GrainId, state, token);
            }
        });

    private Task WriteAsync<T>(EventWrites writes, RaftStateId id, IGrainState<T> state, CancellationToken token)
    {
        return writes.WriteAsync(id, state, WriteWithAsync, isInRaft: _raft is not null);

        Task WriteWithAsync(IAttachment? events) =>
            events is null
                ? Inner.WriteStateAsync(id.StateName, id.GrainId, state, token)
                : _raft!.WriteAsync(id, state, events, token);
    }

    private Task ClearAsync<T>(EventWrites writes, RaftStateId id, IGrainState<T> state, CancellationToken token)
    {
        return writes.ClearAsync(id, ClearWithAsync);

        Task ClearWithAsync(IAttachment? events) =>
            events is null
                ? Inner.ClearStateAsync(id.StateName, id.GrainId, state, token)
                : _raft!.ClearAsync(id, state, events, token);
    }

    // Null for any other caller or kind of state.
    private EventWrites? WritesOf<T>(GrainId grain)
    {
        if (!EventWrites.AreOf<T>() || contexts.GrainContext is not { } activation || activation.GrainId != grain)
        {
            return null;
        }

        var writes = activation.GetComponent<EventWrites>();
        if (writes is null)
        {
            writes = new EventWrites(activation, clusterId, OutboxAttachments.OutboxOf(Inner));
            activation.SetComponent(writes);
        }

        return writes;
    }
}
