using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Writes the states of one import according to its mode. An interrupted import can be run again.</summary>
/// <param name="router">Finds the states' groups.</param>
/// <param name="unique">Reserves their values in unique indexes.</param>
/// <param name="maxStateSize">The provider's limit.</param>
/// <param name="mode">What becomes of existing and cleared states.</param>
/// <param name="mayReplace">Asked about an existing state that the mode would keep.</param>
internal sealed class StateImport(
    GroupRouter router,
    UniqueImports unique,
    int maxStateSize,
    RaftImportMode mode,
    Func<Task<bool>>? mayReplace = null
)
{
    /// <summary>Whether a state that may have been purged is written, although the mode keeps cleared states.</summary>
    public bool WritesUntraced { get; init; }

    /// <summary>Keeps the tombstones that a repetition of the import needs; null if it needs none.</summary>
    public ImportHolds? Holds { get; init; }

    /// <summary>
    /// Called after a group has shown a cleared state or a new fence, and before that is passed. It may throw.
    /// </summary>
    public Func<Task>? BeforeReviving { get; init; }

    /// <summary>Whether it stores a state although another one has its value in a unique index.</summary>
    public bool IsRestore { get; init; }

    public UniqueImports Unique => unique;

    /// <summary>The fences that its commands name.</summary>
    public PurgeFenceCache Fences { get; init; } = router.Fences;

    /// <summary>The index keys of the state, if the import writes only one.</summary>
    public ReadOnlyMemory<byte> IndexKeys { get; init; }

    /// <summary>The command that writes a state if it has no record.</summary>
    public GrainCommand InsertOf(StateLocation location, RaftStateRecord state)
    {
        if (state.Payload.Length > maxStateSize)
        {
            throw new RaftException(
                $"State '{state.StateName}' of grain {state.GrainId} is {state.Payload.Length} bytes; this provider "
                    + $"takes up to {maxStateSize}."
            );
        }

        var command = GrainCommand.Write(
            location,
            OperationIds.Next(state.SerializerId),
            WritePrecondition.Absent,
            state.Payload
        );
        return router.Pack(command);
    }

    // All attempts use one operation id, so a record written by an unanswered attempt is recognized as this import's.
    public async Task<ImportOutcome> WriteAsync(RaftStateRecord state, CancellationToken cancellationToken)
    {
        var location = await router.LocateAsync(state.GrainId, state.StateName, cancellationToken);
        var command = InsertOf(location, state) with { IndexKeys = IndexKeys };
        await (Holds?.HoldAsync(location.Key, cancellationToken) ?? Task.CompletedTask);
        var namesFence = WritesUntraced || mode is not RaftImportMode.KeepCleared;
        var written = ImportOutcome.Written;
        for (var attempt = 1; ; attempt++)
        {
            GrainAnswer answer;
            var fence = namesFence ? Fences.Of(location) : 0;
            try
            {
                answer = await SendAsync(state, location, command with { Fence = fence }, cancellationToken);
            }
            catch (OutcomeUnknownException) when (attempt < ImportRun.MaxAttempts)
            {
                // Written or not: the next attempt finds out.
                continue;
            }

            if (BeforeReviving is not null && answer is { Result: GrainResult.Fenced } or { Record.Exists: false })
            {
                await BeforeReviving();
            }

            switch (answer)
            {
                case { Result: GrainResult.Written }:
                case { Result: GrainResult.Conflict, Record: { } ours } when ours.Operation == command.Operation:
                    return WritesUntraced && fence != 0 ? ImportOutcome.WrittenUntraced : written;
                case { Result: GrainResult.Conflict, Record.Exists: true }
                    when mode is not RaftImportMode.Replace && (mayReplace is null || !await mayReplace()):
                    return ImportOutcome.Kept;
                case { Result: GrainResult.Conflict, Record.Exists: false } when mode is RaftImportMode.KeepCleared:
                    return ImportOutcome.Cleared;
                case { Result: GrainResult.Fenced } when !namesFence:
                    return ImportOutcome.Untraced;
                case { Result: GrainResult.Fenced }:
                    Fences.Learn(location, answer.Fence);
                    break;
                case { Result: GrainResult.Conflict } when attempt < ImportRun.MaxAttempts:
                    // The next attempt expects the record that was found, or no record if it was deleted meanwhile.
                    written = answer.Record is { Exists: false } ? ImportOutcome.Restored : ImportOutcome.Written;
                    command = command with
                    {
                        Precondition = answer.Record is { } found
                            ? WritePrecondition.Exactly(found.Version)
                            : WritePrecondition.Absent,
                    };
                    break;
                default:
                    answer.RequireDeclared(new(state.GrainId, state.StateName));
                    throw new RaftException(
                        $"Group {location.Group.Id} answered {answer.Result} to the import of state "
                            + $"'{state.StateName}' of grain {state.GrainId}, at attempt {attempt}."
                    );
            }
        }
    }

    private Task<GrainAnswer> SendAsync(
        RaftStateRecord state,
        StateLocation location,
        GrainCommand command,
        CancellationToken cancellationToken
    )
    {
        return IsRestore
            ? unique.RestoreAsync(state, command, ProposeAsync, cancellationToken)
            : unique.ImportAsync(state, command, ProposeAsync, cancellationToken);

        async Task<GrainAnswer> ProposeAsync(GrainCommand reserved) =>
            await router.ProposeAsync(location, reserved.Encode(), cancellationToken);
    }
}
