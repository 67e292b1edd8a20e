using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// One pass through both storages for an operator's command, which finds or removes their differences while grains use the
/// states (docs/safety/moves.md#move-checks).
/// </summary>
internal sealed partial class MoveCheck(ProviderMove move, MoveState moveState, IProgress<RaftMoveReport>? progress)
{
    private readonly MovePass _pass = new(move, progress) { RemembersFailures = true };
    private readonly StorageProbe _probe = new(move);
    private readonly ConcurrentDictionary<UInt128, bool> _guesses = new();
    private bool _isListed;

    public CollidingRows Shared => field ??= new(move, _probe);

    public async Task<RaftMoveReport> CompareAsync(CancellationToken cancellationToken)
    {
        if (moveState.Phase is RaftMovePhase.Moving)
        {
            await Shared.FindAliasesAsync(moveState, goesBack: false, cancellationToken);
            await VisitAsync(MoveRows.Records, CompareOneAsync, cancellationToken);
        }

        await _pass.VisitListedAsync(moveState.IsWhole ? FindLeftAsync : FindUncopiedAsync, cancellationToken);
        return await ConcludeAsync(cancellationToken);
    }

    public async Task<RaftMoveReport> RepairAsync(bool force, CancellationToken cancellationToken)
    {
        await move.Other.RequireOfMoveAsync((ulong)moveState.FirstEpoch, cancellationToken);
        var sharesRow = await Shared.FindAsync(moveState, cancellationToken);
        if (sharesRow is not null)
        {
            await Shared.FindAliasesAsync(moveState, goesBack: false, cancellationToken);
        }

        await VisitAsync(
            MoveRows.Records,
            async (id, type, token) =>
                await Shared.IsAliasAsync(id, token)
                    ? MoveOutcome.Uncounted
                    : await move.Transfer.RepairAsync(id, type, ObjectionTo(id), token),
            cancellationToken
        );
        if ((await ConcludeAsync(cancellationToken)).Failed == 0)
        {
            await move.UpdateAsync(
                now => now.Setback == moveState.Setback ? now with { Setback = null, IsResumed = false } : now,
                cancellationToken
            );
        }

        return moveState is { IsOutward: true, KeepsCopies: false }
            ? await RepairUnknownAsync(force, cancellationToken)
            : _pass.Report;

        // Without expected versions, a repair also writes the records that follow the state.
        string? ObjectionTo(RaftStateId id)
        {
            if (sharesRow is not null && (!moveState.IsWatched || sharesRow(id)))
            {
                return $"States with similar ids share a row in '{move.Other.Name}', so a repair could replace the "
                    + "good one. Let Raft keep the states with "
                    + (moveState.IsOutward ? "'orleans-raft move back'" : "'orleans-raft move finish'")
                    + ", or end the move with --accept-loss.";
            }

            if (moveState.IsResumed && !force)
            {
                return $"'{move.Other.Name}' has served since Raft kept this copy, and may have the newer version. "
                    + $"Take that with '{StateTransfer.FetchOne}', or add --force to overwrite it.";
            }

            return null;
        }
    }

    /// <summary>On the way out, clears the listed states of which Raft has no record if forced, or else names them.</summary>
    public async Task<RaftMoveReport> RepairUnknownAsync(bool force, CancellationToken cancellationToken)
    {
        move.MetadataStore.RequireOpen();
        await move.RequireNotMovedOutAsync(cancellationToken);
        await _pass.VisitListedAsync(
            (id, type, token) => move.Transfer.SettleUnknownAsync(id, type, clears: force, token),
            cancellationToken
        );
        return await ConcludeAsync(cancellationToken);
    }

    public async Task<RaftMoveReport> FetchAsync(RaftStateId? state, bool force, CancellationToken cancellationToken)
    {
        if (state is { } named)
        {
            await _pass.VisitListedAsync(
                AsyncEnumerable.Repeat(move.Resolve(named), 1),
                FetchOneAsync,
                cancellationToken
            );
            return _pass.Report is { States: 0, Failed: 0 }
                ? throw MoveManagement.Refused(
                    $"'{move.Other.Name}' has no such state of '{move.Provider}'. If it was cleared there, "
                        + "--force clears it in Raft too while the move is under way."
                )
                : _pass.Report;
        }

        if (moveState.IsWhole && move.Options.DeleteStateOnClear)
        {
            throw MoveManagement.Refused(
                "With DeleteStateOnClear, a cleared state looks like one that was never copied, and would come back. "
                    + $"Name each state that is to be fetched, as in '{StateTransfer.FetchOne}'."
            );
        }

        if (moveState.IsWhole && !force)
        {
            throw MoveManagement.Refused(
                "A state that has expired or was deleted in Raft looks like one that was never copied, and would "
                    + "come back. Name each state that is to be fetched, or add --force to fetch all."
            );
        }

        await _pass.VisitListedAsync(FetchExactAsync, cancellationToken);
        return _pass.Report;

        Task<MoveOutcome> FetchOneAsync(RaftStateId id, StateClass type, CancellationToken token) =>
            move.Transfer.FetchAsync(
                id,
                type,
                overwrites: state is not null,
                clears: state is not null && force && moveState.Phase is RaftMovePhase.Moving,
                token
            );

        async Task<MoveOutcome> FetchExactAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            await _probe.RequireExactKeyAsync(id, type, token);
            return await FetchOneAsync(id, type, token);
        }
    }

    /// <summary>Requires that one storage can be given up with no more loss than the operator has accepted.</summary>
    /// <exception cref="RaftException">It cannot.</exception>
    public async Task<RaftMoveReport> RequireNoLossAsync(RaftMoveEnd end, CancellationToken cancellationToken)
    {
        var accepted = new List<RaftMoveProblem>();
        _pass.OnFailed = problem =>
        {
            if (accepted.Count < end.AcceptedLosses)
            {
                accepted.Add(problem);
            }
        };
        var keepsRaft = !moveState.IsOutward && !end.GoesBack;
        var isDown = keepsRaft && !await _probe.AnswersAsync(cancellationToken);
        if (keepsRaft)
        {
            await CopyAgainAsync(end, isDown, cancellationToken);
        }
        else
        {
            await VisitAsync(MoveRows.Pending, RequireWrittenAsync, cancellationToken);
        }

        if (moveState.IsOutward)
        {
            await _pass.VisitListedAsync(move.Transfer.RequireKnownAsync, cancellationToken);
        }

        // A listing that has not got through once may never end, and must not block the way back.
        var remark = end.GoesBack && moveState.Copied is not null ? await ListAgainAsync(cancellationToken) : null;
        if (_isListed && !isDown)
        {
            await Shared.FindAliasesAsync(moveState, end.GoesBack, cancellationToken);
        }

        await VisitAsync(
            MoveRows.Records,
            (id, type, token) => isDown ? throw Down() : CompareOneAsync(id, type, token),
            cancellationToken
        );
        var report = await ConcludeAsync(cancellationToken);
        if (report.Failed > end.AcceptedLosses)
        {
            throw MoveManagement.Refused(
                $"The storages differ in {MessageText.Count(report.Failed, "state")}, counting those that could not be checked, so "
                    + $"the version in '{(keepsRaft ? move.Other.Name : move.Provider)}' would be lost. "
                    + "'orleans-raft move compare' names the states, and what repairs them. To lose one version of "
                    + $"each, add --accept-loss {report.Failed}."
            );
        }

        // This comes last, so that the operator has seen every definite problem before overruling it.
        if (keepsRaft && !move.Declared.ListsAll && !end.AllowUnlisted)
        {
            throw MoveManagement.Refused(
                $"The listing is the application's own, so nothing shows that it names every state of '{move.Other.Name}'. "
                    + "Those that it lacks would stay behind, and their grains would start empty. Compare the number of rows "
                    + "in that storage with 'orleans-raft move status'. To give up whatever is not listed, add --allow-unlisted."
            );
        }

        foreach (var problem in accepted)
        {
            LogAccepted(move.Logger, move.Provider, report.Failed, problem.State ?? "the listing", problem.Reason);
        }

        // The changes that the mirror holds back would keep the switch from ending.
        if (report.Failed > 0 && !keepsRaft)
        {
            await SettlePendingAsync(cancellationToken);
        }

        if (!_guesses.IsEmpty)
        {
            await CopyGuessesAsync(report.Failed - _guesses.Count, cancellationToken);
        }

        return remark is null ? report : report with { Problems = [.. report.Problems, new(null, remark)] };
    }

    private RaftException Guessed() =>
        MoveManagement.Refused(
            $"The keys of {MessageText.Count(_guesses.Count, "listed state")} may not be those of the grains, which would then start "
                + $"empty. Give a rule with {nameof(RaftMove.WithKeys)}. To copy them under the listed keys instead, "
                + $"add --accept-loss {_pass.Report.Failed}."
        );

    private RaftException Down() => new($"It cannot be checked, because '{move.Other.Name}' does not answer.");

    private Task VisitAsync(byte table, MovePass.Visitor visit, CancellationToken cancellationToken) =>
        _pass.VisitAsync(move.Groups.ListAsync(table, cancellationToken), visit, cancellationToken);

    private async Task<RaftMoveReport> ConcludeAsync(CancellationToken cancellationToken) =>
        (await move.ReadMoveStateAsync(cancellationToken)).Epoch == moveState.Epoch
            ? _pass.Report
            : throw MoveManagement.Superseded();

    private async Task<MoveOutcome> CompareOneAsync(RaftStateId id, StateClass type, CancellationToken token) =>
        await Shared.IsAliasAsync(id, token)
            ? MoveOutcome.Uncounted
            : await move.Transfer.CompareAsync(id, type, token);

    // After a move in, a record under a guessed key does not show that the grain has its state.
    private async Task<MoveOutcome> FindLeftAsync(RaftStateId id, StateClass type, CancellationToken token)
    {
        if (!move.Declared.IsOutward)
        {
            await _probe.RequireExactKeyAsync(id, type, token);
        }

        return await move.Transfer.RequireKnownAsync(id, type, token);
    }

    // On the way back, the states that only the listing knows stay where they are. So they get a remark and no refusal.
    // It names no grain, because every viewer sees it.
    private async Task<string?> ListAgainAsync(CancellationToken cancellationToken)
    {
        var pass = new MovePass(move);
        try
        {
            await pass.VisitListedAsync(FindUncopiedAsync, cancellationToken);
            _isListed = true;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            return $"The listing has failed with {exception.GetType().Name}, so only Raft's states were checked.";
        }

        var count = pass.Report.Pending + pass.Report.Failed;
        return count == 0
            ? null
            : $"'{move.Other.Name}' also has {MessageText.Count(count, "listed state")} that Raft may not have copied.";
    }

    // Each pending state whose loss is accepted replaces its row. If it or the row cannot even be read, it is given up.
    private async Task SettlePendingAsync(CancellationToken cancellationToken)
    {
        var pass = new MovePass(move) { RemembersFailures = true };
        var unneeded = new UnneededRecords(move);
        await pass.VisitAsync(Pending(), RepairOneAsync, cancellationToken);
        await ImportRun.RunAsync(
            Pending().Where(id => _pass.HasFailed(id) && pass.HasFailed(id)),
            async (id, token) =>
            {
                await unneeded.ReleaseAsync(await move.Groups.ReadAsync(id, token), otherETag: null, token);
                return ImportOutcome.Kept;
            },
            progress: null,
            cancellationToken
        );

        IAsyncEnumerable<RaftStateId> Pending() => move.Groups.ListAsync(MoveRows.Pending, cancellationToken);

        async Task<MoveOutcome> RepairOneAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            if (_pass.HasFailed(id))
            {
                await move.Transfer.ReadOwnAsync(id, type, token);
                await type.ReadAsync(move.Other, id, token);
            }

            return await move.Transfer.RepairAsync(id, type, objection: null, token);
        }
    }

    // The operator has accepted their loss, which does not happen if the listed keys are the grains' own.
    private async Task CopyGuessesAsync(long otherLosses, CancellationToken cancellationToken)
    {
        var pass = new MovePass(move) { RemembersFailures = true };
        await pass.VisitListedAsync(move.Transfer.CopyListedAsync, cancellationToken);
        if (pass.Report.Failed > otherLosses)
        {
            throw new RaftUnavailableException(
                $"{MessageText.Count(pass.Report.Failed, "listed state")} could not be copied, so the move continues. "
                    + "'orleans-raft move rehearse' names the causes."
            );
        }
    }

    // A listed state counts as pending if it has yet to be copied.
    private async Task<MoveOutcome> FindUncopiedAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        var record = (await move.Groups.ReadAsync(id, cancellationToken)).Record;
        var exists = record?.Exists ?? (await type.ReadAsync(move.Other, id, cancellationToken)).Exists;
        if (exists)
        {
            await _probe.RequireExactKeyAsync(id, type, cancellationToken);
        }

        return exists && record is null ? MoveOutcome.Pending : MoveOutcome.Uncounted;
    }

    // A state's first write may replace the row of another state, so it must precede the comparison.
    private async Task<MoveOutcome> RequireWrittenAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    ) =>
        await move.Groups.ReadAsync(id, cancellationToken)
            is { Gate.IsWatched: true, PendingVersion.Kind: ExpectedVersionKind.Any }
            ? throw new RaftUnavailableException($"It has yet to be written to '{move.Other.Name}'. Try again later.")
            : MoveOutcome.Uncounted;

    // The listing may have been corrected since the copy, or another program may have added states.
    private async Task CopyAgainAsync(RaftMoveEnd end, bool isDown, CancellationToken cancellationToken)
    {
        var hasStates = false;
        try
        {
            await _pass.VisitListedAsync(CopyAsync, cancellationToken);
            _isListed = true;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            _pass.Fail(new(null, $"The listing has failed: {exception.Message}"));
            Doubt($"The listing has failed with {exception.GetType().Name}");
        }

        if (_guesses.Count > end.AcceptedLosses)
        {
            throw Guessed();
        }

        var unlisted = await move.Groups.CountAsync(MoveRows.Unlisted, RaftMoveStatus.MaxCount, cancellationToken);
        if (unlisted > 0)
        {
            Doubt(
                $"Grains have read {unlisted} states that the listing lacks{(hasStates ? "" : ", and it has no others")}"
            );
        }

        if (!hasStates && _pass.Report.Failed == 0)
        {
            Doubt("The listing has no state that exists");
        }

        async Task<MoveOutcome> CopyAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            if (isDown && (await move.Groups.ReadAsync(id, token)).Record is null)
            {
                throw Down();
            }

            if (!isDown && await _probe.IsGuessAsync(id, type, token))
            {
                await move.Transfer.CountAsListedAsync(await move.Groups.ReadAsync(id, token), token);
                _guesses[default(KeyCollisionKinds).HashOf(id)] = true;
                throw _probe.Inexact(id);
            }

            var visit = await move.Transfer.CopyListedAsync(id, type, token);
            if (visit.States > 0 || visit.HadRecord)
            {
                hasStates = true;
            }

            return visit.PendingStates == 0 ? MoveOutcome.Uncounted : throw MoveManagement.Superseded();
        }

        void Doubt(string reason)
        {
            if (!end.AllowUnlisted)
            {
                throw MoveManagement.Refused(
                    $"{reason}, so any number of states may stay behind in '{move.Other.Name}'. Check which database it "
                        + "reads, correct it and finish again, or add --allow-unlisted."
                );
            }
        }
    }

    [LoggerMessage(
        9,
        LogLevel.Warning,
        "The move of '{Name}' ends with {Count} accepted losses, among them {State}: {Reason}"
    )]
    private static partial void LogAccepted(ILogger logger, string name, long count, string state, string reason);
}
