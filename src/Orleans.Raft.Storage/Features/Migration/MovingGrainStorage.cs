using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// The grain storage of a provider that declares a move. It passes each call to the storage that serves, lets it wait
/// during a switch, and translates the ETags that grains have kept from before (docs/safety/moves.md#move-authority).
/// </summary>
internal sealed partial class MovingGrainStorage(IStateOperations raft, ProviderMove move) : IGrainStorage
{
    // Longer than a switch may take, and shorter than Orleans' response timeout.
    private static readonly TimeSpan PauseLimit = TimeSpan.FromSeconds(20);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(5), TimeSpan.FromMilliseconds(100));

    private volatile bool _isKnownCurrent;

    private enum Operation
    {
        Read,
        Write,
        Clear,
    }

    // A provider whose groups do not exist yet has no states.
    private bool MayHideStates => !move.IsKnownEmpty && move.State.Epoch == 0 && move.Family is not null;

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) => RunAsync(new Call<T>(Operation.Read, new(grainId, stateName), grainState), cancellationToken);

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) => RunAsync(new Call<T>(Operation.Write, new(grainId, stateName), grainState), cancellationToken);

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) => RunAsync(new Call<T>(Operation.Clear, new(grainId, stateName), grainState), cancellationToken);

    private static Task PassAsync<T>(
        IGrainStorage storage,
        (Operation Operation, RaftStateId Id) call,
        IGrainState<T> state,
        CancellationToken cancellationToken
    ) =>
        call.Operation switch
        {
            Operation.Read => storage.ReadStateAsync(call.Id.StateName, call.Id.GrainId, state, cancellationToken),
            Operation.Write => storage.WriteStateAsync(call.Id.StateName, call.Id.GrainId, state, cancellationToken),
            Operation.Clear => storage.ClearStateAsync(call.Id.StateName, call.Id.GrainId, state, cancellationToken),
        };

    private async Task RunAsync<T>(Call<T> call, CancellationToken cancellationToken)
    {
        // The grain may stay active until its state is in Raft, without another call of the storage.
        raft.Seams.Leases?.Cover(call.Id.GrainId);
        if (call.Operation is Operation.Read && move.Traces.OnRead<T>(call.Id))
        {
            call.State.RecordExists = false;
            return;
        }

        if (call.Operation is Operation.Write)
        {
            call = call with { Snapshot = TakeSnapshot(call) };
        }

        RequireWhole(call);
        var deadline = Deadline.After(PauseLimit, move.Time);
        for (var pauses = 0; !await TryAsync(call, cancellationToken); pauses++)
        {
            move.Refresh();
            if (!await deadline.TryPauseAsync(Pauses.After(pauses), cancellationToken))
            {
                move.OnFailed(PauseLimit, $"neither it nor '{move.Other.Name}' serves its states.");
                throw new RaftUnavailableException(
                    $"State {call.Id}: neither '{move.Other.Name}' nor '{move.Provider}' has served it within "
                        + $"{PauseLimit}. Nothing was done. "
                        + (
                            move.State.Epoch == 0
                                ? $"A Raft cluster has taken over the states of '{move.Other.Name}', and this "
                                    + "silo knows "
                                    + "of no such move. If this cluster was restored from a backup that was "
                                    + "taken after "
                                    + "the move had finished, remove MoveFrom. Otherwise run 'orleans-raft move back'."
                                : "'orleans-raft move status' shows what the switch waits for."
                        )
                );
            }
        }
    }

    private async Task<bool> TryAsync<T>(Call<T> call, CancellationToken cancellationToken)
    {
        if (move.State.Phase is RaftMovePhase.Moving or RaftMovePhase.InRaft)
        {
            if (!_isKnownCurrent)
            {
                await move.RequireNotMovedOutAsync(cancellationToken);
                _isKnownCurrent = true;
            }

            if (
                call.Operation is Operation.Write
                && (await move.Serializers.ChooseAsync(cancellationToken)).For<T>().SerializerId
                    != call.Snapshot?.SerializerId
            )
            {
                // It began during the switch, Raft would lose one of its members, or another serializer was chosen.
                RequireWhole(call = call with { Snapshot = TakeSnapshot(call) });
            }

            move.Held.Add(call.Id);
            return await TryRaftAsync(call, cancellationToken);
        }

        // Counted before the phase is read, so that a silo which has confirmed a switch begins no further call.
        move.CountOpenCalls(1);
        var began = move.Time.GetTimestamp();
        try
        {
            return move.State.Phase is RaftMovePhase.InOther && await TryOtherAsync(call, cancellationToken);
        }
        catch (Exception exception) when (exception is not (InconsistentStateException or OperationCanceledException))
        {
            // Its message may have keys, or a connection string.
            var error =
                $"its states are in '{move.Other.Name}', and a call there has thrown {exception.GetType().Name}.";
            move.OnFailed(move.Time.GetElapsedTime(began), error);
            throw;
        }
        finally
        {
            move.CountOpenCalls(-1);
        }
    }

    // A reentrant grain may change its state while the call waits, so the state becomes bytes before the first await.
    // Null if the other storage takes the call at once, or would store more than these bytes have.
    private SerializedState? TakeSnapshot<T>(Call<T> call)
    {
        var phase = move.State.Phase;
        var state = call.State.State;
        var writer = move.Serializers.LikelyWriter.For<T>();
        if (
            phase is RaftMovePhase.InOther
            && move.Other.IsHeld
            && !MayHideStates
            && !MoveETags.IsOfRaft(call.State.ETag)
        )
        {
            return null;
        }

        try
        {
            var payload = writer.Serialize(state);
            return
                phase is RaftMovePhase.Moving or RaftMovePhase.InRaft
                || StateComparison
                    .FindChanged(state, writer.Deserialize<T>(payload), move.Options.TransientMembers)
                    .Count == 0
                ? new(writer.SerializerId, payload)
                : null;
        }
        catch (Exception)
        {
            // The other storage may be able to serialize the state. Raft reports this error if it gets the call.
            return null;
        }
    }

    // A member that had its default in all stored states has passed the rehearsal, and the way back would lose it.
    private void RequireWhole<T>(Call<T> call)
    {
        if (call.Snapshot is not { } bytes || move.State is not { Phase: RaftMovePhase.Moving, IsOutward: false })
        {
            return;
        }

        var writer = move.Serializers.Of(bytes.SerializerId);
        var lost = FindLost(call.State.State, bytes.Payload);
        if (lost.Count > 0 && move.Other.Serializer is { } other)
        {
            // Only what the other storage would have kept counts, as in the rehearsal and the copy.
            var kept = other.Deserialize<T>(other.Serialize(call.State.State));
            lost = FindLost(kept, writer.Serialize(kept));
        }

        if (lost.Count > 0)
        {
            var refusal = new RaftException(
                $"State {call.Id} was not written, because '{move.Provider}' would lose or change "
                    + $"{string.Join(", ", lost.Keys)}. Give each member an [Id(…)], or add it to "
                    + "RaftGrainStorageOptions.TransientMembers. Until then, you can go back with the move."
            );
            LogRefused(move.Logger, refusal.Message);
            throw refusal;
        }

        SortedDictionary<string, string> FindLost(T? state, BinaryData payload) =>
            StateComparison.FindChanged(state, writer.Deserialize<T>(payload), move.Options.TransientMembers);
    }

    private async Task<bool> TryRaftAsync<T>(Call<T> call, CancellationToken cancellationToken)
    {
        var etag = call.State.ETag;
        try
        {
            await PassToRaftAsync(call, etag, cancellationToken);
            return true;
        }
        catch (Exception exception) when (exception is InconsistentStateException || GateRefusal.Is(exception))
        {
            var found = await move.Transfer.EnsureAsync(call.Id, StateClass.Of<T>(), cancellationToken);
            if (!found.Gate.IsServing)
            {
                // The ETag cannot be translated yet, and would conflict with a copy that is stored before the next
                // attempt.
                return false;
            }

            if (
                found.Record is { Operation: var operation } record
                && MoveETags.IsCopy(operation)
                && MoveETags.StandsFor(etag, operation.Process, found.Mirrored)
            )
            {
                etag = MoveETags.WithCopies($"{record.Version}", [operation]);
            }
            else if (found.Record is null && await StandsForAbsenceAsync(call, found, cancellationToken))
            {
                etag = null;
            }
        }

        try
        {
            await PassToRaftAsync(call, etag, cancellationToken);
            return true;
        }
        catch (RaftUnavailableException exception) when (GateRefusal.Is(exception))
        {
            return false;
        }
    }

    // A listing need not name cleared rows, so Raft may have no record for the ETag that a grain got with its clear.
    private async Task<bool> StandsForAbsenceAsync<T>(Call<T> call, MovedRecord found, CancellationToken token)
    {
        var etag = call.State.ETag;
        try
        {
            return MoveETags.StandsFor(etag, MoveETags.HashOf(null), found.Mirrored)
                || (
                    !call.State.RecordExists
                    && await move.Other.ReadAsync<T>(call.Id, token) is { RecordExists: false } row
                    && MoveETags.StandsFor(etag, MoveETags.HashOf(row.ETag), found.Mirrored)
                );
        }
        catch (RaftUnavailableException)
        {
            // That storage may be gone after the move. The conflict makes the grain read its state again.
            return false;
        }
    }

    private Task PassToRaftAsync<T>(Call<T> call, string? etag, CancellationToken cancellationToken)
    {
        if (call.Operation is Operation.Read)
        {
            return ReadFromRaftAsync(call, cancellationToken);
        }

        if (call.Snapshot is { } bytes)
        {
            return ChangeInRaftAsync(call, new GrainState<SerializedState>(bytes) { ETag = etag }, cancellationToken);
        }

        return ChangeInRaftAsync(call, new GrainState<T>(call.State.State!) { ETag = etag }, cancellationToken);
    }

    private async Task ReadFromRaftAsync<T>(Call<T> call, CancellationToken cancellationToken)
    {
        var id = call.Id;
        var state = call.State;
        var copies = WritePrecondition.Parse(state.ETag).Operations;
        state.ETag = MoveETags.WithoutCopies(state.ETag);
        try
        {
            var found = await raft.ReadAsync(id, state, staged: null, cancellationToken);
            copies = found is { } record ? [record.Operation] : [];
        }
        finally
        {
            state.ETag = MoveETags.WithCopies(state.ETag, copies);
        }
    }

    // The grain's own state gets an ETag of Raft only when the operation has taken effect, or may have.
    private async Task ChangeInRaftAsync<T, TPassed>(
        Call<T> call,
        GrainState<TPassed> passed,
        CancellationToken cancellationToken
    )
    {
        var expected = passed.ETag;
        try
        {
            await PassAsync(raft, (call.Operation, call.Id), passed, cancellationToken);
        }
        catch (Exception) when (passed.ETag != expected)
        {
            // With an ETag of the other storage, the lost operation can only have met a conflict.
            if (MoveETags.IsOfRaft(expected) || string.IsNullOrEmpty(expected))
            {
                call.State.ETag = passed.ETag;
                raft.InDoubt.Add(call.State);
            }

            throw;
        }

        raft.InDoubt.Remove(call.State);
        call.Complete(passed);
    }

    private async Task<bool> TryOtherAsync<T>(Call<T> call, CancellationToken cancellationToken)
    {
        if (await move.Other.HoldAsync(cancellationToken) is not { } epoch)
        {
            return false;
        }

        if (MayHideStates)
        {
            await move.RequireEmptyAsync(cancellationToken);
        }

        var passed = new GrainState<T>(
            call.Snapshot is { } bytes
                ? move.Serializers.Of(bytes.SerializerId).Deserialize<T>(bytes.Payload)!
                : call.State.State!
        )
        {
            ETag = call.State.ETag,
            RecordExists = call.State.RecordExists,
        };
        try
        {
            if (MoveETags.IsOfRaft(passed.ETag))
            {
                await TranslateAsync(call, passed, cancellationToken);
            }

            await PassAsync(move.Other.Storage, (call.Operation, call.Id), passed, cancellationToken);
        }
        catch (InconsistentStateException)
        {
            if (await move.Other.HoldAsync(cancellationToken) != epoch)
            {
                throw new RaftUnavailableException(
                    $"State {call.Id} was not changed, because '{move.Other.Name}' no longer served it. Try again."
                );
            }

            throw;
        }

        // Only a call that has ended within the lease is known to precede the copy.
        var isValid =
            call.Operation is Operation.Read
                ? await move.Other.HoldAsync(cancellationToken) == epoch
                : await ConfirmChangeAsync(call.Id, epoch);
        if (isValid)
        {
            call.Complete(passed);
        }

        return isValid;
    }

    private async Task<bool> ConfirmChangeAsync(RaftStateId id, long epoch)
    {
        var doubt =
            $"State {id} was changed in '{move.Other.Name}', which may no longer have served it. Read it again.";
        try
        {
            return await move.Other.HoldAsync(CancellationToken.None) == epoch
                ? true
                : throw new OutcomeUnknownException(doubt);
        }
        catch (RaftUnavailableException exception)
        {
            throw new OutcomeUnknownException(doubt, exception);
        }
    }

    // Replaces an ETag of Raft by the one under which the other storage has the same content.
    private async Task TranslateAsync<T>(Call<T> call, GrainState<T> passed, CancellationToken cancellationToken)
    {
        if (call.Operation is Operation.Read)
        {
            passed.ETag = null;
            return;
        }

        var found = await move.Other.ReadAsync<T>(call.Id, cancellationToken);
        var etag = passed.ETag;
        var hash = MoveETags.HashOf(found.ETag);
        (passed.ETag, passed.RecordExists) =
            MoveETags.StandsFor(etag, hash, move.Held.Find(call.Id))
            || MoveETags.StandsFor(etag, hash, (await move.Groups.ReadAsync(call.Id, cancellationToken)).Mirrored)
                ? (found.ETag, found.RecordExists)
                : throw new InconsistentStateException(
                    $"State {call.Id} in '{move.Other.Name}' is no longer the one with the ETag {etag}. Read it again.",
                    found.ETag,
                    etag
                );
    }

    // An event-sourced grain retries a failed write, and tells no caller.
    [LoggerMessage(6, LogLevel.Warning, "The move has rejected a write. {Reason}")]
    private static partial void LogRefused(ILogger logger, string reason);

    private sealed record Call<T>(Operation Operation, RaftStateId Id, IGrainState<T> State)
    {
        public SerializedState? Snapshot { get; init; }

        /// <summary>Gives the grain the result that a storage has left in the state which was passed to it.</summary>
        public void Complete<TPassed>(GrainState<TPassed> passed)
        {
            if (Operation is not Operation.Write && passed is GrainState<T> same)
            {
                State.State = same.State;
            }

            State.ETag = passed.ETag;
            State.RecordExists = passed.RecordExists;
        }
    }
}
