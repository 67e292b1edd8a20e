using Orleans.Raft.Storage.States;
using Orleans.Serialization.Serializers;

namespace Orleans.Raft.Storage.Moves;

/// <summary>Copies, mirrors and compares single states (docs/internals/safety.md#move-copies).</summary>
internal sealed class StateTransfer(ProviderMove move, IActivatorProvider activators)
{
    private readonly StateRecords _records = new(move.Router, move.Serializers);

    /// <summary>Copies a state that a grain uses, if its group needs that. Returns what the group has afterwards.</summary>
    /// <exception cref="RaftException">The state could not be copied.</exception>
    public async Task<MovedRecord> EnsureAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        if (found is not { Gate.Stage: MoveStage.Copying, Record: null })
        {
            return found;
        }

        try
        {
            await CopyAsync(id, type, found, MoveMessageKind.Copy, cancellationToken);
        }
        catch (OutcomeUnknownException exception)
        {
            // Whether the copy was stored makes no difference to the grain, whose own operation has not been applied.
            throw new RaftUnavailableException($"State {id} could not be copied: {exception.Message}", exception);
        }

        return await move.Groups.ReadAsync(id, cancellationToken);
    }

    /// <summary>Copies a state of the listing, unless its group has it.</summary>
    public async Task<StateVisit> CopyListedAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        if (found.Record is not { } record)
        {
            return await CopyAsync(id, type, found, MoveMessageKind.CopyListed, cancellationToken);
        }

        await CountAsListedAsync(found, cancellationToken);
        return (record.Exists ? StateVisit.Present(record.Payload.Length) : StateVisit.Absent) with
        {
            HadRecord = true,
        };
    }

    /// <summary>Reads a state of the other storage, and checks that Raft could store all of it.</summary>
    public async Task<StateVisit> RehearseAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken) =>
        await type.ReadAsync(move.Other, id, cancellationToken) is { Exists: true } source
            ? StateVisit.Present(
                Serialize(id, type, await move.Serializers.ChooseAsync(cancellationToken), source).Length
            )
            : StateVisit.Absent;

    /// <summary>Checks that a state of Raft can be read as its class.</summary>
    public async Task<StateVisit> RehearseOutAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        await DeserializeAsync(type, found, cancellationToken);
        return found.Record is { Exists: true } record ? StateVisit.Present(record.Payload.Length) : StateVisit.Absent;
    }

    /// <summary>Checks that a state of the listing would not appear out of nothing after a move out of Raft.</summary>
    public async Task<StateVisit> RequireKnownAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    ) =>
        (await type.ReadAsync(move.Other, id, cancellationToken)).Exists
        && (await move.Groups.ReadAsync(id, cancellationToken)).Record is null
            ? throw new RaftException($"Only '{move.Other.Name}' has this state. Delete it there.")
            : StateVisit.Uncounted;

    /// <summary>Writes a pending state to the other storage. It stays pending if either storage changes meanwhile.</summary>
    public async Task<StateVisit> MirrorAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        // The ETag is read first, so a write with it fails once any later version has been mirrored.
        var target = await type.ReadAsync(move.Other, id, cancellationToken);
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        if (found is not { IsPending: true, Record: { } record })
        {
            return StateVisit.Uncounted;
        }

        // The listing may miss a state that is cleared before the copy has ended, and is correct nevertheless.
        if (!record.Exists && move.Note.Copied is null)
        {
            await CountAsListedAsync(found, cancellationToken);
        }

        var state = await DeserializeAsync(type, found, cancellationToken) ?? type.CreateEmpty(activators);
        if (
            await move.Inserts.AdmitAsync(id, type, (target, found), cancellationToken) is not { } inserts
            || await TryWriteAsync() is not { } written
        )
        {
            return StateVisit.Pending;
        }

        // A storage from which the states came stores what it always has, and the way back must not depend on more.
        var copy = move.Note.IsOutward ? await type.ReadAsync(move.Other, id, cancellationToken) : null;
        if (copy is not null && await FindDifferenceAsync(type, found, copy, cancellationToken) is { } difference)
        {
            return copy.Exists && copy.ETag != written.ETag
                ? StateVisit.Pending
                : throw new RaftException(
                    $"It was written and read back, and {difference}. Make that storage's serializer store it, or add it to "
                        + $"RaftGrainStorageOptions.{nameof(IMoveOptions.TransientMembers)}."
                );
        }

        var version = new MirroredVersion(record.Version, record.Operation, MoveETags.HashOf(written.ETag))
        {
            Inserts = inserts,
        };
        await SendAsync(
            MoveMessageKind.Mirrored,
            found,
            [.. version.Encode(), .. found.Location.Key],
            cancellationToken
        );
        return StateVisit.Present(record.Payload.Length);

        async Task<OtherState?> TryWriteAsync()
        {
            try
            {
                // Some storages ignore the clear of an absent state, which would leave the ETag valid for an earlier write.
                var stored =
                    record.Exists || target.HasETag
                        ? target
                        : await type.TryReplaceAsync(move.Other, id, target, (state, true), cancellationToken);
                return stored is null
                    ? null
                    : await type.TryReplaceAsync(move.Other, id, stored, (state, record.Exists), cancellationToken);
            }
            catch (RaftUnavailableException exception) when (!target.HasETag)
            {
                move.Inserts.OnFailed(id, inserts, exception.Message);
                throw;
            }
        }
    }

    /// <summary>Compares a state that Raft has a record of.</summary>
    /// <exception cref="RaftException">The other storage has something else, although no change is pending.</exception>
    public async Task<StateVisit> CompareAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        if (await move.Groups.ReadAsync(id, cancellationToken) is not { IsPending: false, Record: { } record } found)
        {
            return StateVisit.Pending;
        }

        var other = await type.ReadAsync(move.Other, id, cancellationToken);
        if (await FindDifferenceAsync(type, found, other, cancellationToken) is not { } difference)
        {
            return record.Exists ? StateVisit.Present(record.Payload.Length) : StateVisit.Absent;
        }

        return (await move.Groups.ReadAsync(id, cancellationToken)).Record?.Version == record.Version
            ? throw new RaftException($"The storages disagree: {difference}.")
            : StateVisit.Pending;
    }

    /// <summary>Counts a state of the listing as pending if it has yet to be copied.</summary>
    public async Task<StateVisit> FindUncopiedAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    ) =>
        (await move.Groups.ReadAsync(id, cancellationToken)).Record is null
        && (await type.ReadAsync(move.Other, id, cancellationToken)).Exists
            ? StateVisit.Pending
            : StateVisit.Uncounted;

    // The gate was read before the other storage, so no silo can have had a write acknowledged there since.
    private async Task<StateVisit> CopyAsync(
        RaftStateId id,
        StateClass type,
        MovedRecord found,
        MoveMessageKind kind,
        CancellationToken cancellationToken
    )
    {
        await move.Other.RequireOfMoveAsync(found.Gate.FirstTurn, cancellationToken);
        var source = await type.ReadAsync(move.Other, id, cancellationToken);
        if (source is { Exists: false, HasETag: false } && kind is MoveMessageKind.CopyListed)
        {
            return StateVisit.Absent;
        }

        var writer = await move.Serializers.ChooseAsync(cancellationToken);
        var operation = MoveETags.CopyOf(source.ETag, writer.Mark);
        var command = source.Exists
            ? GrainCommand.Write(found.Location, operation, Expectation.Absent, Serialize(id, type, writer, source))
            : new GrainCommand(GrainCommandKind.Clear, found.Location, operation, Expectation.Absent);
        var answer = await SendAsync(kind, found, command.Encode(), cancellationToken);
        return answer.Verdict is GrainVerdict.Moved ? StateVisit.Pending
            : source.Exists ? StateVisit.Present(command.Payload.Length)
            : StateVisit.Absent;
    }

    private async Task CountAsListedAsync(MovedRecord found, CancellationToken cancellationToken)
    {
        if (found.IsUnlisted)
        {
            var command = new GrainCommand(GrainCommandKind.Clear, found.Location, default, Expectation.Absent);
            await SendAsync(MoveMessageKind.CopyListed, found, command.Encode(), cancellationToken);
        }
    }

    private Task<MoveAnswer> SendAsync(MoveMessageKind kind, MovedRecord found, byte[] body, CancellationToken token) =>
        move.Groups.SendAsync(new(kind, found.Location.Slot, found.Gate, body), token);

    private ReadOnlyMemory<byte> Serialize(
        RaftStateId id,
        StateClass type,
        StateSerializer writer,
        OtherState source
    ) =>
        type.Serialize(move.Foreign, writer, id, source.State) is var payload
        && payload.Length <= move.Options.MaxStateSize
            ? payload
            : throw new RaftException(
                $"State {id} is {payload.Length} bytes, and '{move.Provider}' takes up to {move.Options.MaxStateSize}. "
                    + $"Raise RaftGrainStorageOptions.{nameof(IMoveOptions.MaxStateSize)}."
            );

    private async Task<object?> DeserializeAsync(StateClass type, MovedRecord found, CancellationToken token) =>
        found is { Record: { Exists: true } record, Location: var at }
        && await _records.ToRecordAsync(at.Group.Id, new(at.Key, record), RaftReadOptions.Linearizable, token)
            is { } state
            ? type.Deserialize(state)
            : null;

    // With a new object, since the other storage's serializer may have filled the lazy members of one that it has written.
    private async Task<string?> FindDifferenceAsync(
        StateClass type,
        MovedRecord found,
        OtherState other,
        CancellationToken cancellationToken
    )
    {
        if (found.Record is { Exists: true } != other.Exists)
        {
            return other.Exists ? $"only '{move.Other.Name}' has the state" : $"'{move.Other.Name}' lacks the state";
        }

        var own = await DeserializeAsync(type, found, cancellationToken);
        return
            other.Exists
            && StateComparison.FindChanged(own, other.State, move.Options.TransientMembers) is { Count: > 0 } changed
            ? $"'{move.Other.Name}' has another value of {string.Join(", ", changed.Keys)}"
            : null;
    }
}
