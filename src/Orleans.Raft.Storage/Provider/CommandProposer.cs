using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// A grain's write or clear on its way to the group. It is a class, because each async method on that way would
/// otherwise allocate a copy of it.
/// </summary>
internal sealed record StateCall<T>(
    RaftStateId Id,
    StateLocation Location,
    IGrainState<T> State,
    IAttachment? Attachment,
    GrainCommand Command
)
{
    /// <summary>
    /// What stays in memory for it beside the command that is sent. A serializer's buffer may be much larger than what
    /// it has written there.
    /// </summary>
    public long HeldBytes { get; init; } =
        MemoryMarshal.TryGetArray(Command.Payload, out var buffer) ? buffer.Array!.Length - buffer.Count : 0;

    /// <summary>Gives the state the result of its write.</summary>
    /// <exception cref="RaftException">It was not written.</exception>
    public void EndWrite(in GrainAnswer answer)
    {
        answer.Require(answer is { Result: GrainResult.Written, Record: not null }, Id, Location);
        State.ETag = answer.Record?.Version.ToString();
        State.RecordExists = true;
    }
}

/// <summary>
/// Proposes a grain's write or clear, and waits for the group's result. A group that refuses a command has changed
/// nothing, so the command is sent again where that helps: to the new owner after a split, with the current fence, or
/// on top of a rewritten record.
/// </summary>
internal sealed partial class CommandProposer(
    GroupRouter router,
    InDoubtWrites inDoubt,
    ProviderSeams seams,
    ILogger logger
)
{
    /// <summary>Proposes a write, and gives the state its new ETag.</summary>
    /// <inheritdoc cref="ClearAsync" path="/exception"/>
    public Task WriteAsync<T>(StateCall<T> call, CancellationToken cancellationToken)
    {
        if (seams.Coordinator is { } coordinator && coordinator.Covers(call.Id))
        {
            return EndWriteAsync(call, CoordinateAsync(coordinator, call, cancellationToken));
        }

        if (seams.Encoder.Suits(call.Command))
        {
            return EndWriteAsync(call, SendEncodedAsync(call, cancellationToken));
        }

        // Each async method costs a task on the grain's scheduler, so a plain write has only one.
        return SendAsync(call, endsWrite: true, wait: null, cancellationToken);
    }

    /// <summary>Proposes a clear, and returns its result.</summary>
    /// <exception cref="InconsistentStateException">The ETag does not match.</exception>
    /// <exception cref="OutcomeUnknownException">Whether it was applied is not known.</exception>
    /// <exception cref="RaftException">It was not applied.</exception>
    public Task<GrainAnswer> ClearAsync<T>(StateCall<T> call, CancellationToken cancellationToken) =>
        SendAsync(call, endsWrite: false, wait: null, cancellationToken);

    private static async Task EndWriteAsync<T>(StateCall<T> call, Task<GrainAnswer> sending) =>
        call.EndWrite(await sending);

    private Task<GrainAnswer> CoordinateAsync<T>(
        IWriteCoordinator coordinator,
        StateCall<T> call,
        CancellationToken cancellationToken
    ) =>
        coordinator.SendAsync(
            call.Id,
            call.State,
            call.Command,
            coordinated => EncodeAsync(call with { Command = coordinated }, cancellationToken),
            cancellationToken
        );

    private Task<GrainAnswer> EncodeAsync<T>(StateCall<T> call, CancellationToken cancellationToken) =>
        seams.Encoder.Suits(call.Command)
            ? SendEncodedAsync(call, cancellationToken)
            : SendAsync(call, endsWrite: false, wait: null, cancellationToken);

    // A method of its own, so that only a write which may be encoded allocates the closure.
    private Task<GrainAnswer> SendEncodedAsync<T>(StateCall<T> call, CancellationToken cancellationToken) =>
        seams.Encoder.SendAsync(
            call.Id,
            call.Command,
            mustStayPlain: call.Attachment is { NeedsPlainPayload: true },
            (encoded, held) =>
                SendAsync(
                    call with
                    {
                        Command = encoded,
                        HeldBytes = call.HeldBytes + held,
                    },
                    endsWrite: false,
                    wait: null,
                    cancellationToken
                )
        );

    private async Task<GrainAnswer> SendAsync<T>(
        StateCall<T> call,
        bool endsWrite,
        SlotOwnerWait? wait,
        CancellationToken cancellationToken
    )
    {
        // From here on a cancellation leaves the outcome open.
        cancellationToken.ThrowIfCancellationRequested();
        var followsInDoubt = call.Attachment is { FollowsInDoubt: true };
        if (call.Command.Precondition.AcceptsAbsence)
        {
            // After a purge, a missing record no longer shows that an attachment in doubt was not stored.
            var fence = followsInDoubt ? inDoubt.FenceOf(call.State) : router.Fences.Of(call.Location);
            call = call with { Command = call.Command with { Fence = fence } };
        }

        GrainAnswer answer;
        var isAnswered = false;
        try
        {
            var bytes = await PassOnAsync(call, cancellationToken);
            if (seams.Leases is not null)
            {
                await seams.Leases.ConfirmWriteAsync(call.Id.GrainId);
            }

            isAnswered = true;
            answer = GrainAnswer.Decode(call.Location.Group.Id, bytes);
        }
        catch (Exception exception) when (isAnswered || exception is not RaftException)
        {
            // Only a refusal proves that it was not applied. A cancelled wait or an unreadable answer does not.
            var (id, location, state, attachment, command) = call;
            inDoubt.OnUnknown(command, state, attachment);
            LogOutcomeUnknown(exception, location.Group.Id, id.StateName, id.GrainId, command.Kind, command.Operation);
            if (isAnswered)
            {
                throw new OutcomeUnknownException(
                    $"{command.Kind} of state {id} was decided, and the answer can't be read: {exception.Message}",
                    exception
                );
            }

            throw;
        }

        if (answer.Result is GrainResult.NotOwned or GrainResult.Moved)
        {
            return await FollowAsync(call, endsWrite, answer.Result, wait, cancellationToken);
        }

        if (answer.Result is GrainResult.Fenced && !followsInDoubt)
        {
            router.Fences.Learn(call.Location, answer.Fence);
            return await SendAsync(call, endsWrite, wait, cancellationToken);
        }

        // The record has the content that the grain knows, in another form (docs/safety/states.md#rewritten-states).
        if (
            answer is { Result: GrainResult.Conflict, Record: { } found }
            && call.Command.Precondition.Version is { } expected
            && found.Operation == OperationId.RewriteOf(expected, found.Operation.Serializer)
        )
        {
            var onTop = call.Command with { Precondition = call.Command.Precondition with { Version = found.Version } };
            return await SendAsync(call with { Command = onTop }, endsWrite, wait, cancellationToken);
        }

        // These refusals leave an earlier write in doubt. The encoder or the coordinator may send another command.
        call.Attachment?.ThrowIfRefused(answer, call.Location.Group.Id);
        if (answer.Result is not (GrainResult.NoBase or GrainResult.Unreserved or GrainResult.Undeclared))
        {
            inDoubt.Remove(call.State);
        }

        if (answer.Result is GrainResult.Conflict or GrainResult.Fenced)
        {
            throw Conflict(call.Command, answer, $"{call.Id} in group {call.Location.Group.Id}", call.State.ETag);
        }

        if (endsWrite)
        {
            call.EndWrite(answer);
        }

        return answer;
    }

    private ValueTask<ReadOnlyMemory<byte>> PassOnAsync<T>(StateCall<T> call, CancellationToken cancellationToken)
    {
        var (id, location, _, attachment, command) = call;
        var encoded = attachment?.Encode(command) ?? command.Encode();
        return seams.Interceptor?.ProposeAsync(
            new(id.GrainId, id.StateName, location.Group, encoded, call.HeldBytes),
            cancellationToken
        ) ?? RaftGroup.ProposeAsync(location.Group, encoded, call.HeldBytes, cancellationToken);
    }

    private async Task<GrainAnswer> FollowAsync<T>(
        StateCall<T> call,
        bool endsWrite,
        GrainResult refusal,
        SlotOwnerWait? wait,
        CancellationToken cancellationToken
    )
    {
        (var owner, wait) = await router.FollowAsync(call.Location, refusal, wait, cancellationToken);
        return await SendAsync(call with { Location = owner }, endsWrite, wait, cancellationToken);
    }

    private static InconsistentStateException Conflict(
        in GrainCommand command,
        in GrainAnswer answer,
        string state,
        string? etag
    ) =>
        new(
            answer.Result is GrainResult.Fenced
                ? $"{command.Kind} of state {state}: an earlier write with events has an unknown outcome, and its record "
                    + "may have been cleared and purged since. Read the state again."
                : $"{command.Kind} of state {state}: expected {command.Precondition.ToETag() ?? "no record"}, found "
                    + $"{answer.Record?.ToString() ?? "no record"}. Somebody else changed the state; read it again.",
            WritePrecondition.Of(answer.Record).ToETag(),
            etag
        );

    [LoggerMessage(
        EventId = 1,
        Level = LogLevel.Warning,
        Message = "{Group}: the outcome of {Kind} {Operation} of state '{State}' of grain {Grain} is unknown; its "
            + "next write succeeds whether or not this one was applied"
    )]
    private partial void LogOutcomeUnknown(
        Exception exception,
        RaftGroupId group,
        string state,
        GrainId grain,
        GrainCommandKind kind,
        OperationId operation
    );
}
