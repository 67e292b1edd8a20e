namespace Orleans.Raft.Storage.Provider;

/// <summary>Writes the states of one import by its mode. Running it again goes on where it was cut off.</summary>
internal sealed class StateImport(GroupRouter router, int maxStateSize, RaftImportMode mode)
{
    // The same operation each time: what an attempt without an answer wrote is known by it, and is no other's state.
    public async Task<ImportOutcome> WriteAsync(RaftStateRecord state, CancellationToken cancellationToken)
    {
        if (state.Payload.Length > maxStateSize)
        {
            throw new RaftException(
                $"State '{state.StateName}' of grain {state.GrainId} is {state.Payload.Length} bytes; this provider "
                    + $"takes up to {maxStateSize}."
            );
        }

        var location = await router.LocateAsync(state.GrainId, state.StateName, cancellationToken);
        var command = GrainCommand.Write(location, OperationIds.Next(state.Mark), Expectation.Absent, state.Payload);
        var wasCleared = false;
        for (var attempt = 1; ; attempt++)
        {
            GrainAnswer answer;
            try
            {
                answer = await router.ProposeAsync(location, command, cancellationToken);
            }
            catch (OutcomeUnknownException) when (attempt < ImportRun.MaxAttempts)
            {
                // Written or not: the next attempt finds out.
                continue;
            }

            switch (answer)
            {
                case { Verdict: GrainVerdict.Written }:
                case { Verdict: GrainVerdict.Conflict, Record: { } ours } when ours.Operation == command.Operation:
                    return wasCleared ? ImportOutcome.Restored : ImportOutcome.Written;
                case { Verdict: GrainVerdict.Conflict, Record.Exists: true } when mode is not RaftImportMode.Replace:
                    return ImportOutcome.Kept;
                case { Verdict: GrainVerdict.Conflict, Record.Exists: false } when mode is RaftImportMode.KeepCleared:
                    return ImportOutcome.Cleared;
                case { Verdict: GrainVerdict.Conflict } when attempt < ImportRun.MaxAttempts:
                    // The next attempt goes on top of what was found, or of nothing where that is gone meanwhile.
                    wasCleared = answer.Record is { Exists: false };
                    command = command with
                    {
                        Expectation = answer.Record is { } found
                            ? Expectation.Exactly(found.Version)
                            : Expectation.Absent,
                    };
                    break;
                default:
                    throw new RaftException(
                        $"Group {location.Group.Id} answered {answer.Verdict} to the import of state "
                            + $"'{state.StateName}' of grain {state.GrainId}, at attempt {attempt}."
                    );
            }
        }
    }
}
