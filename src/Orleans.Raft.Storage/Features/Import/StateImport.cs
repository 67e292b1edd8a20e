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

    /// <summary>Null in the restore of a cluster, whose records replace others as they are.</summary>
    public StateAccess? Access { get; init; }

    /// <summary>Null if it writes erased grains too.</summary>
    public SharedErasedKeys? Erasures { get; init; }

    /// <summary>What the caller has checked the states of a batch against.</summary>
    public ErasedKeys CheckedKeys { get; init; } = ErasedKeys.None;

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
        if (state.Payload.Length > maxStateSize && !FamilyMetadata.IsMetadata(state.GrainId))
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

    /// <summary>What a batch's attempt to insert a state means; null if the state needs a command of its own.</summary>
    public ImportOutcome? OutcomeOf(RaftStateRecord state, BatchResult result, ulong fence) =>
        result switch
        {
            BatchResult.Stored => OutcomeOfInsert(fence),

            // A batch tells neither a placeholder from a cleared state, nor whether a record has a committed value.
            BatchResult.Exists when Access?.IsTransactional(IdOf(state)) is not true => OutcomeOf(StatePresence.Exists),
            _ => null,
        };

    /// <summary>What <see cref="WriteAsync"/> would do, as far as the state's record tells.</summary>
    public async Task<ImportOutcome> PredictAsync(RaftStateRecord state, CancellationToken cancellationToken)
    {
        var location = await router.LocateAsync(state.GrainId, state.StateName, cancellationToken);
        var stored = await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
        var presence = (await FindAsync(IdOf(state), stored, replaces: false, cancellationToken)).Presence;
        return OutcomeOf(presence) ?? OutcomeOfReplacing(presence);
    }

    /// <summary>The grains that it leaves out.</summary>
    public async ValueTask<ErasedKeys> ErasedAsync(CancellationToken cancellationToken) =>
        Erasures is null ? ErasedKeys.None : await Erasures.GetAsync(cancellationToken);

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
        if (Holds is not null)
        {
            await Holds.HoldAsync(location.Key, cancellationToken);
        }

        var written = ImportOutcome.Written;
        for (var attempt = 1; ; attempt++)
        {
            var erased = await ErasedAsync(cancellationToken);
            if (erased.Contains(state.GrainId))
            {
                return ImportOutcome.Erased;
            }

            GrainAnswer answer;
            var fence = FenceOf(location);
            command = command with { Fence = fence, ErasureFence = erased.FenceOf(location) };
            try
            {
                answer = await SendAsync(state, location, command, cancellationToken);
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
                    return written is ImportOutcome.Restored ? written : OutcomeOfInsert(fence);
                case { Result: GrainResult.Fenced } when mode is RaftImportMode.KeepCleared:
                    return ImportOutcome.Untraced;
                case { Result: GrainResult.Fenced }:
                    Fences.Learn(location, answer.Fence);
                    continue;
                case { Result: GrainResult.MissedErasure }:
                    Erasures!.OnOutdated(erased);
                    continue;
                case { Result: not GrainResult.Conflict }:
                    answer.RequireDeclared(IdOf(state));
                    throw new RaftException(
                        $"Group {location.Group.Id} answered {answer.Result} to the import of state {IdOf(state)}."
                    );
            }

            var found = await FindAsync(IdOf(state), answer.Record, mode is RaftImportMode.Replace, cancellationToken);
            if (OutcomeOf(found.Presence) is { } skipped && !await MayReplaceAsync(found))
            {
                return skipped;
            }

            if (attempt >= ImportRun.MaxAttempts)
            {
                throw new RaftException(
                    $"The state {found.Id} kept changing during {attempt} attempts to import it. Import it again when "
                        + "its grain is less busy."
                );
            }

            // The next attempt expects the record that was found, or no record if it was deleted meanwhile.
            written = OutcomeOfReplacing(found.Presence);
            command = command with { Precondition = found.Precondition };
        }
    }

    private static RaftStateId IdOf(RaftStateRecord state) => new(state.GrainId, state.StateName);

    private static ImportOutcome OutcomeOfReplacing(StatePresence presence) =>
        presence is StatePresence.Cleared ? ImportOutcome.Restored : ImportOutcome.Written;

    private ImportOutcome OutcomeOfInsert(ulong fence) =>
        mode is RaftImportMode.AddMissing && fence != 0 ? ImportOutcome.WrittenUntraced : ImportOutcome.Written;

    // Null if the mode lets the state replace what was found. A placeholder may stand where a tombstone was purged.
    private ImportOutcome? OutcomeOf(StatePresence presence) =>
        presence switch
        {
            StatePresence.Exists when mode is not RaftImportMode.Replace => ImportOutcome.Kept,
            StatePresence.Cleared when KeepsCleared => ImportOutcome.Cleared,
            StatePresence.Placeholder when mode is RaftImportMode.KeepCleared => ImportOutcome.Untraced,
            _ => null,
        };

    private async Task<bool> MayReplaceAsync(FoundState found) =>
        found.Presence is StatePresence.Exists && mayReplace is not null && await mayReplace();

    private async Task<FoundState> FindAsync(
        RaftStateId id,
        GrainRecord? stored,
        bool replaces,
        CancellationToken cancellationToken
    )
    {
        if (Access is null || stored is not { Exists: true } || !Access.IsTransactional(id))
        {
            return FoundState.Of(id, stored);
        }

        // A state that is kept need not come to rest.
        if (!replaces && await Access.ReadAsync(id, RaftReadOptions.Linearizable, cancellationToken) is not null)
        {
            return FoundState.Of(id, stored);
        }

        return await Access.ReadForChangeAsync(id, cancellationToken);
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
