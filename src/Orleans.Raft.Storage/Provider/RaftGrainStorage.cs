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
) : IGrainStorage, IStateOperations, IHasSeams
{
    /// <inheritdoc/>
    public ProviderSeams Seams => seams;

    /// <summary>Discards the changes of failed writes; null if no grain uses this instance directly.</summary>
    public FailedWriteGuard? Guard { get; init; }

    /// <summary>The names under which states are stored.</summary>
    public required StoredNames Names { get; init; }

    /// <summary>The states whose last write or clear has an unknown outcome.</summary>
    public InDoubtWrites InDoubt => inDoubt;

    /// <inheritdoc/>
    public async Task WriteAsync<T>(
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
        var command = await codec.CommandAsync(id, location, serialized, expectation, cancellationToken);
        command = await (annotation?.AddToAsync(command, cancellationToken) ?? new(command));
        await (attachment?.PrepareAsync(command, cancellationToken) ?? default);

        var answer = await proposer.ProposeAsync(
            new StateCall<T>(id, location, state, attachment),
            command,
            cancellationToken
        );
        answer.Require(answer is { Result: GrainResult.Written, Record: not null }, id, location);
        state.ETag = answer.Record?.Version.ToString();
        state.RecordExists = true;
    }

    /// <inheritdoc/>
    public async Task<GrainRecord?> ReadAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        IStagedAttachments? staged,
        CancellationToken cancellationToken
    )
    {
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
        var command = new GrainCommand(kind, location, OperationIds.Next(), expectation);
        await (attachment?.PrepareAsync(command, cancellationToken) ?? default);

        var answer = await proposer.ProposeAsync(
            new StateCall<T>(id, location, state, attachment),
            command,
            cancellationToken
        );
        answer.Require(answer.Result is GrainResult.Cleared, id, location);

        // If the clear left no record, a first write in doubt may still land; the next write must accept that record
        // too.
        state.ETag = expectation.AfterReading(answer.Record).ToETag();
        if (mayDelete && !deletes)
        {
            await DeleteTombstoneAsync(new StateCall<T>(id, location, state, Attachment: null), cancellationToken);
        }

        state.State = attachment is { KeepsMemory: true } ? state.State : cleared;
        state.RecordExists = false;
    }

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) => GuardStoreAsync(Names.IdOf(grainId, stateName), grainState, isClear: false, cancellationToken);

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        var id = Names.IdOf(grainId, stateName);
        if (Guard?.EventWritesOf<T>(grainId) is { } events)
        {
            return ReadEventsAsync(events, id, grainState, cancellationToken);
        }

        var read = router.RejectEarly(grainId, id.StateName, isRead: true)
            ?? seams.Attachments.TryReadAsync(this, id, grainState, cancellationToken)
            ?? ReadAsync(id, grainState, staged: null, cancellationToken);
        return Guard?.WatchReadAsync(grainId, grainState, read) ?? read;
    }

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) => GuardStoreAsync(Names.IdOf(grainId, stateName), grainState, isClear: true, cancellationToken);

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    private Task GuardStoreAsync<T>(
        RaftStateId id,
        IGrainState<T> state,
        bool isClear,
        CancellationToken cancellationToken
    )
    {
        return Guard?.EventWritesOf<T>(id.GrainId) is not { } events
                ? Guard?.StoreAsync(id, state, StoreAsync) ?? StoreAsync()
            : isClear ? events.ClearAsync(id, StoreWithAsync)
            : events.WriteAsync(id, state, StoreWithAsync, isInRaft: true);

        Task StoreWithAsync(IAttachment? held) =>
            held is null ? StoreAsync()
            : isClear ? ClearAsync(id, state, held, cancellationToken)
            : WriteAsync(id, state, held, cancellationToken);

        Task StoreAsync() =>
            seams.Attachments.TryStoreAsync(this, id, state, isClear, cancellationToken)
            ?? router.RejectEarly(id.GrainId, id.StateName, isRead: false)
            ?? (
                isClear
                    ? ClearAsync(id, state, attachment: null, cancellationToken)
                    : WriteAsync(id, state, attachment: null, cancellationToken)
            );
    }

    // Orleans may read into another object than the one whose write is in doubt.
    private Task ReadEventsAsync<T>(
        EventWrites events,
        RaftStateId id,
        IGrainState<T> state,
        CancellationToken cancellationToken
    ) => events.ReadAsync(state, isInDoubt =>
        {
            // Only the first read of an activation may find the state expired.
            state.ETag = events.HasRead ? WritePrecondition.NoRecord : state.ETag;
            if (isInDoubt)
            {
                inDoubt.Add(state);
            }

            return router.RejectEarly(id.GrainId, id.StateName, isRead: true)
                ?? seams.Attachments.TryReadAsync(this, id, state, cancellationToken)
                ?? ReadAsync(id, state, staged: null, cancellationToken);
        });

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
            var answer = await proposer.ProposeAsync(call, command, cancellationToken);
            call.State.ETag = answer.Result is GrainResult.Cleared ? null : call.State.ETag;
        }
        catch (Exception exception) when (exception is OrleansException or OperationCanceledException)
        {
            // The clear is done and must be reported so. The ETag is right whether the tombstone stays or not.
        }
    }
}
