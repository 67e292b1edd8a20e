using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.Serializers;

namespace Orleans.Raft.Storage.Migration;

/// <summary>Copies, mirrors and compares single states (docs/safety/moves.md#move-copies).</summary>
internal sealed partial class StateTransfer(ProviderMove move, IActivatorProvider activators)
{
    /// <summary>The command that replaces Raft's version of one state.</summary>
    public const string FetchOne = "orleans-raft move fetch --grain GRAIN --name NAME";

    private readonly StateRecords _records = new(move.Router, move.Serializers);

    private string ForeignRow =>
        $"'{move.Other.Name}' does not have what the move has last seen there. It has lost a write, another "
        + "program has "
        + "written the row, or another state shares it";

    /// <summary>
    /// Copies a state that a grain uses, if its group needs that. Returns what the group has afterwards.
    /// </summary>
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
    public async Task<MoveOutcome> CopyListedAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        if (found.Record is not { } record)
        {
            return await CopyAsync(id, type, found, MoveMessageKind.CopyListed, cancellationToken);
        }

        await CountAsListedAsync(found, cancellationToken);
        return (record.Exists ? MoveOutcome.Present(record.StateBytes) : MoveOutcome.Absent) with { HadRecord = true };
    }

    /// <summary>
    /// The same, behind a gate that all groups have got. If this silo's replica has that gate and lacks the state, the
    /// leader is not asked: a record may arrive after any read, and the group then ignores the copy.
    /// </summary>
    public async Task<MoveOutcome> CopyBehindAsync(
        MoveGate gate,
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    ) =>
        await move.Groups.PeekAsync(id, cancellationToken) is { Record: null } found && found.Gate == gate
            ? await CopyAsync(id, type, found, MoveMessageKind.CopyListed, cancellationToken)
            : await CopyListedAsync(id, type, cancellationToken);

    /// <summary>Reads a state of the other storage, and checks that Raft could store all of it.</summary>
    public async Task<MoveOutcome> RehearseAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    ) =>
        await type.ReadAsync(move.Other, id, cancellationToken) is { Exists: true } source
            ? MoveOutcome.Present(
                Serialize(
                    id,
                    type,
                    (await move.Serializers.ChooseAsync(cancellationToken)).For(type.Type),
                    source
                ).Length
            )
            : MoveOutcome.Absent;

    /// <summary>Reads a state of Raft as its class.</summary>
    public async Task<(object? State, MoveOutcome Visit)> ReadOwnAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        var visit = found.Record is { Exists: true } record
            ? MoveOutcome.Present(record.StateBytes)
            : MoveOutcome.Absent;
        return (await DeserializeAsync(type, found, cancellationToken), visit);
    }

    /// <summary>Checks that Raft has a record of a listed state, on the way out or after a move in.</summary>
    public Task<MoveOutcome> RequireKnownAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken) =>
        SettleUnknownAsync(id, type, clears: false, cancellationToken);

    /// <summary>
    /// The same, but can clear the state in the other storage instead, and then counts it. That is allowed only on the
    /// way back to a storage, which may have states that Raft has cleared and forgotten. A storage that has never been
    /// part of a move may rather have the only copy, and the wrong direction be declared.
    /// </summary>
    public async Task<MoveOutcome> SettleUnknownAsync(
        RaftStateId id,
        StateClass type,
        bool clears,
        CancellationToken cancellationToken
    )
    {
        // The gate is read after the row, so it shows that the other storage has not served since.
        if (
            await type.ReadAsync(move.Other, id, cancellationToken) is not { Exists: true } row
            || await move.Groups.ReadAsync(id, cancellationToken) is not { Record: null } found
        )
        {
            return MoveOutcome.Uncounted;
        }

        var isWayBack = await IsWayBackAsync(cancellationToken);
        if (!clears || !isWayBack || found.Gate.Stage is not (MoveStage.Open or MoveStage.Mirroring))
        {
            throw new RaftException(
                $"Only '{move.Other.Name}' has this state. It was never copied into Raft, or was cleared there. "
                    + (
                        isWayBack
                            ? "If it was cleared, 'orleans-raft move repair --force' clears all such states there too. "
                            : ""
                    )
                    + $"If it is needed, {(isWayBack ? "first " : "")}bring it in with '{FetchOne}'."
            );
        }

        if (await type.TryReplaceAsync(move.Other, id, row, (row.State, false), cancellationToken) is null)
        {
            throw new RaftUnavailableException($"It has changed in '{move.Other.Name}' meanwhile. Try again.");
        }

        LogCleared(move.Logger, move.Provider, id, move.Other.Name);
        return MoveOutcome.Present(0);
    }

    /// <summary>
    /// Writes a pending state to the other storage. It stays pending if either storage changes meanwhile.
    /// </summary>
    public async Task<MoveOutcome> MirrorAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken)
    {
        // The ETag is read first, so a write with it fails once any later version has been mirrored.
        var target = await type.ReadAsync(move.Other, id, cancellationToken);
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        if (found is not { IsPending: true, Record: { } record })
        {
            return MoveOutcome.Uncounted;
        }

        // The listing may miss a state that is cleared before the copy has ended, and is correct nevertheless.
        if (!record.Exists && move.State.Copied is null)
        {
            await CountAsListedAsync(found, cancellationToken);
        }

        if (!found.PendingVersion.Admits(target))
        {
            throw Disagreement(ForeignRow);
        }

        var state = await DeserializeAsync(type, found, cancellationToken) ?? type.CreateEmpty(activators);
        var reserved = found with
        {
            PendingVersion = new(ExpectedVersionKind.Reserved, (ulong)Platform.Current.Random.NextInt64()),
        };
        if (found.Gate.IsWatched && !await move.Groups.TryMarkAsync(found, reserved.PendingVersion, cancellationToken))
        {
            return MoveOutcome.Pending;
        }

        if (
            await move.Inserts.AdmitAsync(id, type, (target, found), cancellationToken) is not { } inserts
            || await TryWriteAsync(id, type, (target, inserts), (state, record.Exists), cancellationToken)
                is not { } written
        )
        {
            // A conflict may come from another writer, which the next round then notices.
            if (found.Gate.IsWatched)
            {
                await move.Groups.TryMarkAsync(reserved, found.PendingVersion, cancellationToken);
            }

            return MoveOutcome.Pending;
        }

        move.Monitor.OnMirrored();

        // A storage from which the states came stores what it always has, and the way back must not depend on more.
        var copy = move.State.IsOutward ? await type.ReadAsync(move.Other, id, cancellationToken) : null;
        if (copy is not null && await FindDifferenceAsync(id, type, found, copy, cancellationToken) is { } difference)
        {
            return copy.Exists && copy.ETag != written.ETag
                ? MoveOutcome.Pending
                : throw new RaftException(
                    $"It was written and read back, and {difference}. Make that storage's serializer store "
                        + "it, or add it to "
                        + $"RaftGrainStorageOptions.{nameof(IMoveOptions.TransientMembers)}."
                );
        }

        var version = new MirroredVersion(record.Version, record.Operation, MoveETags.HashOf(written.ETag))
        {
            Inserts = inserts,
        };
        byte[] pendingVersions = found.Gate.IsWatched
            ? [.. reserved.PendingVersion.Encode(), .. ExpectedVersion.Of(written).Encode()]
            : [];
        var kind = found.Gate.IsWatched ? MoveMessageKind.MirroredReservation : MoveMessageKind.Mirrored;
        await SendAsync(
            kind,
            found,
            [.. pendingVersions, .. version.Encode(), .. found.Location.Key],
            cancellationToken
        );
        return MoveOutcome.Present(record.StateBytes);
    }

    /// <summary>Compares a state that Raft has a record of.</summary>
    /// <exception cref="RaftException">The storages differ in a way that no pending change explains.</exception>
    public async Task<MoveOutcome> CompareAsync(RaftStateId id, StateClass type, CancellationToken cancellationToken) =>
        await ExamineAsync(id, type, cancellationToken) switch
        {
            (_, { } difference) => throw Disagreement(difference),
            ({ IsPending: false, Record: { } record }, _) => record.Exists
                ? MoveOutcome.Present(record.StateBytes)
                : MoveOutcome.Absent,
            _ => MoveOutcome.Pending,
        };

    /// <summary>Lets the mirror write a state that differs, or fails with the objection. Counts only those.</summary>
    public async Task<MoveOutcome> RepairAsync(
        RaftStateId id,
        StateClass type,
        string? objection,
        CancellationToken cancellationToken
    )
    {
        if (await ExamineAsync(id, type, cancellationToken) is not ({ Record: { } record } found, not null))
        {
            return MoveOutcome.Uncounted;
        }

        if (objection is not null)
        {
            throw new RaftException(objection);
        }

        await move.Groups.OverwriteAsync(found, cancellationToken);
        return MoveOutcome.Present(record.StateBytes);
    }

    /// <summary>
    /// Stores the other storage's version of a state, as a grain's write would. Counts it if it was stored.
    /// </summary>
    public async Task<MoveOutcome> FetchAsync(
        RaftStateId id,
        StateClass type,
        bool overwrites,
        bool clears,
        CancellationToken cancellationToken
    )
    {
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        if (found is { Gate.Stage: MoveStage.Copying, Record: null })
        {
            return await CopyAsync(id, type, found, MoveMessageKind.CopyListed, cancellationToken);
        }

        if (found.Record is not null && !overwrites)
        {
            return MoveOutcome.Uncounted;
        }

        var source = await type.ReadAsync(move.Other, id, cancellationToken);
        if (!source.Exists && !(clears && found.Record is { Exists: true }))
        {
            return MoveOutcome.Uncounted;
        }

        var writer = (await move.Serializers.ChooseAsync(cancellationToken)).For(type.Type);
        var expected = found.Record is { } record
            ? WritePrecondition.Exactly(record.Version)
            : WritePrecondition.Absent;
        var operation = OperationIds.Next(writer.SerializerId);
        var command = source.Exists
            ? GrainCommand.Write(found.Location, operation, expected, Serialize(id, type, writer, source))
            : new GrainCommand(GrainCommandKind.Clear, found.Location, operation, expected);
        var answer = overwrites
            ? await move.Router.ProposeAsync(found.Location, move.Router.Pack(command), cancellationToken)
            : await move.Router.ProposeAsync(found.Location, move.Router.Pack(command).Encode(), cancellationToken);
        if (answer.Result is GrainResult.Fenced)
        {
            throw new RaftException(
                $"The state may have been cleared and purged in Raft, so it is fetched only by name, with '{FetchOne}'."
            );
        }

        if (answer.Result is not (GrainResult.Written or GrainResult.Cleared))
        {
            throw new RaftException("The state was not fetched, because its grain has written it meanwhile.");
        }

        // The row is now known, so the mirror may replace it.
        var now = await move.Groups.ReadAsync(id, cancellationToken);
        if (!now.PendingVersion.Admits(source))
        {
            await move.Groups.TryMarkAsync(now, ExpectedVersion.Of(source), cancellationToken);
        }

        return MoveOutcome.Present(command.Payload.Length);
    }

    public async Task CountAsListedAsync(MovedRecord found, CancellationToken cancellationToken)
    {
        if (found.IsUnlisted)
        {
            var command = new GrainCommand(GrainCommandKind.Clear, found.Location, default, WritePrecondition.Absent);
            await SendAsync(MoveMessageKind.CopyListed, found, command.Encode(), cancellationToken);
        }
    }

    private static RaftException Disagreement(string difference) =>
        new(
            $"The storages disagree: {difference}. '{FetchOne}' takes that storage's version, and "
                + "'orleans-raft move repair' keeps Raft's."
        );

    [LoggerMessage(11, LogLevel.Warning, "A repair of the move of '{Name}' has cleared {State} in '{Other}'")]
    private static partial void LogCleared(ILogger logger, string name, RaftStateId state, string other);

    // A move begins with an epoch above those of the provider's last move, and of the marker that it finds. One that
    // has kept copies may have been resumed, and the other storage then has the only copy of each state created there.
    private async Task<bool> IsWayBackAsync(CancellationToken cancellationToken) =>
        move.Declared.IsOutward
        && move.State switch
        {
            { Phase: RaftMovePhase.Moving } now => now is { IsOutward: true, KeepsCopies: false }
                && now.FirstEpoch > MoveState.InRaft.GateEpoch + 1,
            var now => now.Epoch > 0 || (await move.Other.ReadMarkerAsync(cancellationToken)).Turn > 0,
        };

    private async Task<NonRaftState?> TryWriteAsync(
        RaftStateId id,
        StateClass type,
        (NonRaftState Row, ulong Inserts) target,
        (object? State, bool Exists) next,
        CancellationToken cancellationToken
    )
    {
        try
        {
            // Some storages ignore the clear of an absent state, which would leave the ETag valid for an earlier write.
            var stored =
                next.Exists || target.Row.HasETag
                    ? target.Row
                    : await type.TryReplaceAsync(move.Other, id, target.Row, (next.State, true), cancellationToken);
            return stored is null ? null : await type.TryReplaceAsync(move.Other, id, stored, next, cancellationToken);
        }
        catch (RaftUnavailableException exception) when (!target.Row.HasETag)
        {
            move.Inserts.OnFailed(id, target.Inserts, exception.Message);
            throw;
        }
    }

    // A difference counts only if the mirror cannot have written between the two readings of the group.
    private async Task<(MovedRecord Found, string? Difference)> ExamineAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        var found = await move.Groups.ReadAsync(id, cancellationToken);
        if (
            found.Record is null
            || found.PendingVersion.Kind is ExpectedVersionKind.Any or ExpectedVersionKind.Reserved
        )
        {
            return (found, null);
        }

        // On the way out, two states that share a row may have equal values for now.
        var other = await type.ReadAsync(move.Other, id, cancellationToken);
        var checksETag = found.IsPending || found.Gate is { IsWatched: true, Stage: MoveStage.Mirroring };
        var difference = found.IsPending ? null : await FindDifferenceAsync(id, type, found, other, cancellationToken);
        difference ??= checksETag && !found.Expected.Admits(other) ? ForeignRow : null;
        if (difference is null)
        {
            return (found, null);
        }

        var now = await move.Groups.ReadAsync(id, cancellationToken);
        return (
            now,
            (now.Gate, now.Expected, now.Mirrored) == (found.Gate, found.Expected, found.Mirrored) ? difference : null
        );
    }

    // The gate was read before the other storage, so no silo can have had a write acknowledged there since.
    private async Task<MoveOutcome> CopyAsync(
        RaftStateId id,
        StateClass type,
        MovedRecord found,
        MoveMessageKind kind,
        CancellationToken cancellationToken
    )
    {
        await move.Other.RequireOfMoveAsync(found.Gate.FirstEpoch, cancellationToken);
        var source = await type.ReadAsync(move.Other, id, cancellationToken);
        if (source is { Exists: false, HasETag: false } && kind is MoveMessageKind.CopyListed)
        {
            return MoveOutcome.Absent;
        }

        var writer = (await move.Serializers.ChooseAsync(cancellationToken)).For(type.Type);
        var operation = MoveETags.CopyOf(source.ETag, writer.SerializerId);
        var command = source.Exists
            ? GrainCommand.Write(
                found.Location,
                operation,
                WritePrecondition.Absent,
                Serialize(id, type, writer, source)
            )
            : new GrainCommand(GrainCommandKind.Clear, found.Location, operation, WritePrecondition.Absent);
        var answer = await SendAsync(kind, found, move.Router.Pack(command).Encode(), cancellationToken);
        if (answer.Result is GrainResult.Moved)
        {
            return MoveOutcome.Pending;
        }

        return source.Exists ? MoveOutcome.Present(command.Payload.Length) : MoveOutcome.Absent;
    }

    private Task<MoveAnswer> SendAsync(MoveMessageKind kind, MovedRecord found, byte[] body, CancellationToken token) =>
        move.Groups.SendAsync(new(kind, found.Location.Slot, found.Gate, body), token);

    private ReadOnlyMemory<byte> Serialize(RaftStateId id, StateClass type, StateSerializer writer, NonRaftState source)
    {
        var payload = type.Serialize(move.Foreign, writer, id, source.State);
        if (payload.Length > move.Options.MaxStateSize)
        {
            throw new RaftException(
                $"State {id} is {payload.Length} bytes, and '{move.Provider}' takes up to {move.Options.MaxStateSize}. "
                    + $"Raise RaftGrainStorageOptions.{nameof(IMoveOptions.MaxStateSize)}."
            );
        }

        return payload;
    }

    private async Task<object?> DeserializeAsync(StateClass type, MovedRecord found, CancellationToken token) =>
        found is { Record: { Exists: true } record, Location: var at }
        && await _records.ToRecordAsync(at.Group.Id, new(at.Key, record), RaftReadOptions.Linearizable, token)
            is { } state
            ? type.Deserialize(state)
            : null;

    // With a new object, since the other storage's serializer may have filled the lazy members of one that it has
    // written.
    private async Task<string?> FindDifferenceAsync(
        RaftStateId id,
        StateClass type,
        MovedRecord found,
        NonRaftState other,
        CancellationToken cancellationToken
    )
    {
        if (found.Record is { Exists: true } != other.Exists)
        {
            return other.Exists ? $"only '{move.Other.Name}' has the state" : $"'{move.Other.Name}' lacks the state";
        }

        var own = await DeserializeAsync(type, found, cancellationToken);

        // A storage from which the states came need not keep members that it has never stored.
        if (
            other.Exists
            && found.Gate.Stage is MoveStage.Copying
            && found.Mirrored?.Version == found.Record?.Version
            && found.Expected.Admits(other)
        )
        {
            own = move.Other.Serializer is { } serializer ? type.PassThrough(serializer, own) : other.State;
        }

        var changed = other.Exists ? Compare(own) : [];

        // Two readings of one row differ if the class initializes a member that the row lacks, as with a new Guid.
        if (
            changed.Length > 0
            && found is { Gate.Stage: MoveStage.Copying, Record: { } copy }
            && MoveETags.IsCopy(copy.Operation)
        )
        {
            var again = await type.ReadAsync(move.Other, id, cancellationToken);
            if (again.ETag == other.ETag && found.Expected.Admits(other))
            {
                changed = [.. changed.Except(Compare(again.State))];
            }
        }

        return changed is [] ? null : $"'{move.Other.Name}' has another value of {string.Join(", ", changed)}";

        string[] Compare(object? state) =>
            [.. StateComparison.FindChanged(state, other.State, move.Options.TransientMembers).Keys];
    }
}
