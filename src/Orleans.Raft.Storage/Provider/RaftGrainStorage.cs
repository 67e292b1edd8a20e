using Orleans.Configuration;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Grain storage in the silos' own Raft groups. A write serializes the state, proposes it to the group that owns the
/// state, waits until a majority has it on disk, and sets the ETag. A read sees every write acknowledged before it. The
/// group checks and assigns ETags when it applies a command, in <see cref="WriteDecider"/>.
/// </summary>
/// <param name="options">The provider's options.</param>
/// <param name="router">Finds the group of a state.</param>
/// <param name="codec">Turns states into bytes, and back.</param>
/// <param name="proposer">Proposes a command, and waits for its result.</param>
/// <param name="inDoubt">Recovers from writes whose outcome is unknown.</param>
/// <param name="seams">Where features attach.</param>
/// <param name="restores">Keeps grains away during a restore; null where there is no catalog.</param>
internal sealed class RaftGrainStorage(
    RaftGrainStorageOptions options,
    GroupRouter router,
    StateCodec codec,
    CommandProposer proposer,
    InDoubtWrites inDoubt,
    ProviderSeams seams,
    ClusterMetadataStore? restores
) : IStateOperations
{
    /// <inheritdoc/>
    public ProviderSeams Seams => seams;

    /// <inheritdoc/>
    public InDoubtWrites InDoubt => inDoubt;

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        if (router.RejectEarly(grainId, stateName, isRead: false) is { } rejection)
        {
            return rejection;
        }

        return WriteAsync(new(grainId, stateName), grainState, attachment: null, cancellationToken);
    }

    /// <inheritdoc/>
    public Task WriteAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        IAttachment? attachment,
        CancellationToken cancellationToken
    )
    {
        var preparing = PrepareWriteAsync(id, state, attachment, cancellationToken);
        return preparing.IsCompletedSuccessfully
            ? proposer.WriteAsync(preparing.Result, cancellationToken)
            : WriteLaterAsync(preparing, cancellationToken);
    }

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        if (router.RejectEarly(grainId, stateName, isRead: true) is { } rejection)
        {
            return rejection;
        }

        return ReadAsync(new(grainId, stateName), grainState, staged: null, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<GrainRecord?> ReadAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        IStagedAttachments? staged,
        CancellationToken cancellationToken
    )
    {
        seams.Leases?.Cover(id.GrainId);
        var location = await LocateAsync(id, cancellationToken);
        var expectation = WritePrecondition.Parse(state.ETag);
        var found = await router.ReadAsync(location, options.ReadMode, cancellationToken);
        router.OnRead(id.GrainId);
        if (inDoubt.MustResolve(state, expectation, staged))
        {
            found = await inDoubt.ResolveAsync(id, location, state, found, staged, cancellationToken);
        }
        else if (string.IsNullOrEmpty(state.ETag) && seams.FirstRead is { } filter)
        {
            found = await filter.FilterAsync(id, location, found, cancellationToken);
        }

        // A restore may have begun during the read.
        restores?.RequireOpen();
        var value = await codec.DeserializeAsync<T>(id, location, found, cancellationToken);
        if (staged is { IsOnlyWaiting: true } && expectation.Holds(found))
        {
            staged.OnRead(isReplaced: false);
            return found;
        }

        // The three members are set together and last, so a failed read leaves the caller's state unchanged.
        state.State = value;
        state.RecordExists = found is { Exists: true };
        state.ETag = expectation.AfterReading(found).ToETag();
        inDoubt.Remove(state);
        seams.Coordinator?.OnRead(id, state, found);
        staged?.OnRead(isReplaced: true);
        return found;
    }

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        if (router.RejectEarly(grainId, stateName, isRead: false) is { } rejection)
        {
            return rejection;
        }

        return ClearAsync(new(grainId, stateName), grainState, attachment: null, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task ClearAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        IAttachment? attachment,
        CancellationToken cancellationToken
    )
    {
        // Created first, so that a failing constructor throws before the stored state is cleared.
        var cleared = codec.Create<T>();
        attachment ??= seams.Attachments.Begin(id);
        var expectation = WritePrecondition.Parse(state.ETag);
        var location = await LocateAsync(id, cancellationToken);

        // After an unknown outcome, only a tombstone can tell whether the attachment was stored. It stays if a first
        // write in doubt could otherwise still apply, and store its attachment again.
        // The same holds for a transactional state, whose version shuts out its other activations.
        var mayDelete =
            options.DeleteStateOnClear
            && StoredClass.Of(typeof(T)) is not { IsTransactional: true }
            && !(attachment is { FollowsInDoubt: true } && expectation.AcceptsAbsence);
        var deletes = mayDelete && attachment is not { HasStagedData: true };
        var kind = deletes ? GrainCommandKind.Delete : GrainCommandKind.Clear;
        var command = new GrainCommand(kind, location, OperationIds.NextClearOf(state), expectation);
        if (attachment is not null)
        {
            await attachment.PrepareAsync(command, cancellationToken);
        }

        var call = new StateCall<T>(id, location, state, attachment, command);
        var answer = await proposer.ClearAsync(call, cancellationToken);
        answer.Require(answer.Result is GrainResult.Cleared, id, location);

        // If the clear left no record, a first write in doubt may still land; the next write must accept that record
        // too.
        state.ETag = expectation.AfterReading(answer.Record).ToETag();
        if (mayDelete && !deletes)
        {
            await DeleteTombstoneAsync(call, cancellationToken);
        }

        if (attachment is not { KeepsMemory: true })
        {
            state.State = cleared;
        }

        state.RecordExists = false;
    }

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    private async Task WriteLaterAsync<T>(ValueTask<StateCall<T>> preparing, CancellationToken cancellationToken) =>
        await proposer.WriteAsync(await preparing, cancellationToken);

    // It seldom waits. So its many locals stay on the stack, and are not allocated for the wait for the group.
    private async ValueTask<StateCall<T>> PrepareWriteAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        IAttachment? attachment,
        CancellationToken cancellationToken
    )
    {
        // The grain may change its state during a wait, so all of it is read before the first one.
        attachment ??= seams.Attachments.Begin(id);
        var annotation = seams.Annotator.Annotate(id, state);
        var serialized = await codec.SerializeAsync(id, state, cancellationToken);
        var expectation = WritePrecondition.Parse(state.ETag);

        var location = await LocateAsync(id, cancellationToken);
        var command = await codec.CommandAsync<T>(id, location, serialized, expectation, cancellationToken);
        if (annotation is not null)
        {
            command = await annotation.AddToAsync(command, cancellationToken);
        }

        if (attachment is not null)
        {
            await attachment.PrepareAsync(command, cancellationToken);
        }

        return new(id, location, state, attachment, command);
    }

    private async ValueTask<StateLocation> LocateAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var location = await router.LocateAsync(id.GrainId, id.StateName, cancellationToken);
        restores?.RequireOpen();
        return location;
    }

    private async Task DeleteTombstoneAsync<T>(StateCall<T> call, CancellationToken cancellationToken)
    {
        try
        {
            var expectation = WritePrecondition.Parse(call.State.ETag);
            var command = new GrainCommand(GrainCommandKind.Delete, call.Location, OperationIds.Next(), expectation);
            var delete = call with { Attachment = null, Command = command };
            var answer = await proposer.ClearAsync(delete, cancellationToken);
            if (answer.Result is GrainResult.Cleared)
            {
                call.State.ETag = null;
            }
        }
        catch (Exception exception) when (exception is OrleansException or OperationCanceledException)
        {
            // The clear is done and must be reported so. The ETag is right whether the tombstone stays or not.
        }
    }
}
