using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;

namespace Orleans.Raft.Storage.Import;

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

    private bool KeepsCleared => mode is RaftImportMode.KeepCleared or RaftImportMode.AddMissing;

    /// <exception cref="RaftException">The state is too large.</exception>
    public static void RequireFit(RaftStateRecord state, int maxStateSize)
    {
        if (state.Payload.Length > maxStateSize)
        {
            throw new RaftException(
                $"State '{state.StateName}' of grain {state.GrainId} is {state.Payload.Length} bytes; this provider "
                    + $"takes up to {maxStateSize}."
            );
        }
    }

    /// <summary>
    /// The fence that a command names. Without one, it can't create a state that may have been purged.
    /// </summary>
    public ulong FenceOf(StateLocation location) => mode is RaftImportMode.KeepCleared ? 0 : Fences.Of(location);

    /// <summary>
    /// What an attempt to insert a state means; null if the mode lets the state replace what was found.
    /// </summary>
    public ImportOutcome? OutcomeOf(BatchResult result, ulong fence) =>
        result switch
        {
            BatchResult.Stored when mode is RaftImportMode.AddMissing && fence != 0 => ImportOutcome.WrittenUntraced,
            BatchResult.Stored => ImportOutcome.Written,
            BatchResult.Exists when mode is not RaftImportMode.Replace => ImportOutcome.Kept,
            BatchResult.Cleared when KeepsCleared => ImportOutcome.Cleared,
            _ => null,
        };

    /// <summary>What <see cref="WriteAsync"/> would do, as far as the state's record tells.</summary>
    public async Task<ImportOutcome> PredictAsync(RaftStateRecord state, CancellationToken cancellationToken)
    {
        var location = await router.LocateAsync(state.GrainId, state.StateName, cancellationToken);
        return await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken) switch
        {
            null => ImportOutcome.Written,
            { Exists: true } => OutcomeOf(BatchResult.Exists, fence: 0) ?? ImportOutcome.Written,
            _ => OutcomeOf(BatchResult.Cleared, fence: 0) ?? ImportOutcome.Restored,
        };
    }

    /// <summary>The command that writes a state if it has no record.</summary>
    public GrainCommand InsertOf(StateLocation location, RaftStateRecord state)
    {
        RequireFit(state, maxStateSize);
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
        var written = ImportOutcome.Written;
        for (var attempt = 1; ; attempt++)
        {
            GrainAnswer answer;
            var fence = FenceOf(location);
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
                    return written is ImportOutcome.Restored ? written : OutcomeOf(BatchResult.Stored, fence)!.Value;
                case { Result: GrainResult.Conflict, Record.Exists: true }
                    when mode is not RaftImportMode.Replace && (mayReplace is null || !await mayReplace()):
                    return ImportOutcome.Kept;
                case { Result: GrainResult.Conflict, Record.Exists: false } when KeepsCleared:
                    return ImportOutcome.Cleared;
                case { Result: GrainResult.Fenced } when mode is RaftImportMode.KeepCleared:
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
