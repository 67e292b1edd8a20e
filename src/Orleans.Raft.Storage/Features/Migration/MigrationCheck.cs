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
internal sealed partial class MigrationCheck(
    ProviderMigration migration,
    MigrationState migrationState,
    IProgress<RaftMoveReport>? progress
)
{
    private readonly MigrationPass _pass = new(migration, progress) { RemembersFailures = true };
    private readonly StorageProbe _probe = new(migration);
    private readonly ConcurrentDictionary<UInt128, bool> _guesses = new();
    private bool _isListed;

    public CollidingRows Shared => field ??= new(migration, _probe);

    public async Task<RaftMoveReport> CompareAsync(CancellationToken cancellationToken)
    {
        if (migrationState.Phase is RaftMovePhase.Moving)
        {
            await Shared.FindAliasesAsync(migrationState, goesBack: false, cancellationToken);
            await VisitAsync(MigrationRows.Records, CompareOneAsync, cancellationToken);
        }

        await _pass.VisitListedAsync(migrationState.IsWhole ? FindLeftAsync : FindUncopiedAsync, cancellationToken);
        return await ConcludeAsync(cancellationToken);
    }

    public async Task<RaftMoveReport> RepairAsync(bool force, CancellationToken cancellationToken)
    {
        await migration.Other.RequireOfMigrationAsync((ulong)migrationState.FirstEpoch, cancellationToken);
        var sharesRow = await Shared.FindAsync(migrationState, cancellationToken);
        await (
            sharesRow is null
                ? Task.CompletedTask
                : Shared.FindAliasesAsync(migrationState, goesBack: false, cancellationToken)
        );
        await VisitAsync(
            MigrationRows.Records,
            async (id, type, token) =>
                await Shared.IsAliasAsync(id, token)
                    ? MigrationOutcome.Uncounted
                    : await migration.Transfer.RepairAsync(id, type, ObjectionTo(id), token),
            cancellationToken
        );
        if ((await ConcludeAsync(cancellationToken)).Failed == 0)
        {
            await migration.UpdateAsync(
                now => now.Setback == migrationState.Setback ? now with { Setback = null, IsResumed = false } : now,
                cancellationToken
            );
        }

        return migrationState is { IsOutward: true, KeepsCopies: false }
            ? await RepairUnknownAsync(force, cancellationToken)
            : _pass.Report;

        // Without expected versions, a repair also writes the records that follow the state.
        string? ObjectionTo(RaftStateId id) =>
            sharesRow is not null && (!migrationState.IsWatched || sharesRow(id))
                ? $"States with similar ids share a row in '{migration.Other.Name}', so a repair could replace the "
                    + "good one. Let Raft keep the states with "
                    + (migrationState.IsOutward ? "'orleans-raft move back'" : "'orleans-raft move finish'")
                    + ", or end the move with --accept-loss."
            : migrationState.IsResumed && !force
                ? $"'{migration.Other.Name}' has served since Raft kept this copy, and may have the newer version. "
                    + $"Take that with '{StateTransfer.FetchOne}', or add --force to overwrite it."
            : null;
    }

    /// <summary>On the way out, clears the listed states of which Raft has no record if forced, or else names them.</summary>
    public async Task<RaftMoveReport> RepairUnknownAsync(bool force, CancellationToken cancellationToken)
    {
        migration.MetadataStore.RequireOpen();
        await migration.RequireNotMovedOutAsync(cancellationToken);
        await _pass.VisitListedAsync(
            (id, type, token) => migration.Transfer.SettleUnknownAsync(id, type, clears: force, token),
            cancellationToken
        );
        return await ConcludeAsync(cancellationToken);
    }

    public async Task<RaftMoveReport> FetchAsync(RaftStateId? state, bool force, CancellationToken cancellationToken)
    {
        if (state is { } named)
        {
            await _pass.VisitListedAsync(
                AsyncEnumerable.Repeat(migration.Resolve(named), 1),
                FetchOneAsync,
                cancellationToken
            );
            return _pass.Report is { States: 0, Failed: 0 }
                ? throw MigrationManagement.Refused(
                    $"'{migration.Other.Name}' has no such state of '{migration.Provider}'. If it was cleared there, "
                        + "--force clears it in Raft too while the move is under way."
                )
                : _pass.Report;
        }

        if (migrationState.IsWhole && migration.Options.DeleteStateOnClear)
        {
            throw MigrationManagement.Refused(
                "With DeleteStateOnClear, a cleared state looks like one that was never copied, and would come back. "
                    + $"Name each state that is to be fetched, as in '{StateTransfer.FetchOne}'."
            );
        }

        if (migrationState.IsWhole && !force)
        {
            throw MigrationManagement.Refused(
                "A state that has expired or was deleted in Raft looks like one that was never copied, and would "
                    + "come back. Name each state that is to be fetched, or add --force to fetch all."
            );
        }

        await _pass.VisitListedAsync(FetchExactAsync, cancellationToken);
        return _pass.Report;

        Task<MigrationOutcome> FetchOneAsync(RaftStateId id, StateClass type, CancellationToken token) =>
            migration.Transfer.FetchAsync(
                id,
                type,
                overwrites: state is not null,
                clears: state is not null && force && migrationState.Phase is RaftMovePhase.Moving,
                token
            );

        async Task<MigrationOutcome> FetchExactAsync(RaftStateId id, StateClass type, CancellationToken token)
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
        var keepsRaft = !migrationState.IsOutward && !end.GoesBack;
        var isDown = keepsRaft && !await _probe.AnswersAsync(cancellationToken);
        await (
            keepsRaft
                ? CopyAgainAsync(end, isDown, cancellationToken)
                : VisitAsync(MigrationRows.Pending, RequireWrittenAsync, cancellationToken)
        );
        if (migrationState.IsOutward)
        {
            await _pass.VisitListedAsync(migration.Transfer.RequireKnownAsync, cancellationToken);
        }

        // A listing that has not got through once may never end, and must not block the way back.
        var remark = end.GoesBack && migrationState.Copied is not null ? await ListAgainAsync(cancellationToken) : null;
        await (
            _isListed && !isDown
                ? Shared.FindAliasesAsync(migrationState, end.GoesBack, cancellationToken)
                : Task.CompletedTask
        );
        await VisitAsync(
            MigrationRows.Records,
            (id, type, token) => isDown ? throw Down() : CompareOneAsync(id, type, token),
            cancellationToken
        );
        var report = await ConcludeAsync(cancellationToken);
        if (report.Failed > end.AcceptedLosses)
        {
            throw MigrationManagement.Refused(
                $"The storages differ in {MessageText.Count(report.Failed, "state")}, counting those that could not be checked, so "
                    + $"the version in '{(keepsRaft ? migration.Other.Name : migration.Provider)}' would be lost. "
                    + "'orleans-raft move compare' names the states, and what repairs them. To lose one version of "
                    + $"each, add --accept-loss {report.Failed}."
            );
        }

        // This comes last, so that the operator has seen every definite problem before overruling it.
        if (keepsRaft && !migration.Declared.ListsAll && !end.AllowUnlisted)
        {
            throw MigrationManagement.Refused(
                $"The listing is the application's own, so nothing shows that it names every state of '{migration.Other.Name}'. "
                    + "Those that it lacks would stay behind, and their grains would start empty. Compare the number of rows "
                    + "in that storage with 'orleans-raft move status'. To give up whatever is not listed, add --allow-unlisted."
            );
        }

        foreach (var problem in accepted)
        {
            LogAccepted(
                migration.Logger,
                migration.Provider,
                report.Failed,
                problem.State ?? "the listing",
                problem.Reason
            );
        }

        // The changes that the mirror holds back would keep the switch from ending.
        if (report.Failed > 0 && !keepsRaft)
        {
            await SettlePendingAsync(cancellationToken);
        }

        await (
            !_guesses.IsEmpty ? CopyGuessesAsync(report.Failed - _guesses.Count, cancellationToken) : Task.CompletedTask
        );
        return remark is null ? report : report with { Problems = [.. report.Problems, new(null, remark)] };
    }

    private RaftException Guessed() =>
        MigrationManagement.Refused(
            $"The keys of {MessageText.Count(_guesses.Count, "listed state")} may not be those of the grains, which would then start "
                + $"empty. Give a rule with {nameof(RaftMove.WithKeys)}. To copy them under the listed keys instead, "
                + $"add --accept-loss {_pass.Report.Failed}."
        );

    private RaftException Down() => new($"It cannot be checked, because '{migration.Other.Name}' does not answer.");

    private Task VisitAsync(byte table, MigrationPass.Visitor visit, CancellationToken cancellationToken) =>
        _pass.VisitAsync(migration.Groups.ListAsync(table, cancellationToken), visit, cancellationToken);

    private async Task<RaftMoveReport> ConcludeAsync(CancellationToken cancellationToken) =>
        (await migration.ReadMigrationStateAsync(cancellationToken)).Epoch == migrationState.Epoch
            ? _pass.Report
            : throw MigrationManagement.Superseded();

    private async Task<MigrationOutcome> CompareOneAsync(RaftStateId id, StateClass type, CancellationToken token) =>
        await Shared.IsAliasAsync(id, token)
            ? MigrationOutcome.Uncounted
            : await migration.Transfer.CompareAsync(id, type, token);

    // After a move in, a record under a guessed key does not show that the grain has its state.
    private async Task<MigrationOutcome> FindLeftAsync(RaftStateId id, StateClass type, CancellationToken token)
    {
        await (migration.Declared.IsOutward ? Task.CompletedTask : _probe.RequireExactKeyAsync(id, type, token));
        return await migration.Transfer.RequireKnownAsync(id, type, token);
    }

    // On the way back, the states that only the listing knows stay where they are. So they get a remark and no refusal.
    // It names no grain, because every viewer sees it.
    private async Task<string?> ListAgainAsync(CancellationToken cancellationToken)
    {
        var pass = new MigrationPass(migration);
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
            : $"'{migration.Other.Name}' also has {MessageText.Count(count, "listed state")} that Raft may not have copied.";
    }

    // Each pending state whose loss is accepted replaces its row. If it or the row cannot even be read, it is given up.
    private async Task SettlePendingAsync(CancellationToken cancellationToken)
    {
        var pass = new MigrationPass(migration) { RemembersFailures = true };
        var unneeded = new UnneededRecords(migration);
        await pass.VisitAsync(Pending(), RepairOneAsync, cancellationToken);
        await ImportRun.RunAsync(
            Pending().Where(id => _pass.HasFailed(id) && pass.HasFailed(id)),
            async (id, token) =>
            {
                await unneeded.ReleaseAsync(await migration.Groups.ReadAsync(id, token), otherETag: null, token);
                return ImportOutcome.Kept;
            },
            progress: null,
            cancellationToken
        );

        IAsyncEnumerable<RaftStateId> Pending() => migration.Groups.ListAsync(MigrationRows.Pending, cancellationToken);

        async Task<MigrationOutcome> RepairOneAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            if (_pass.HasFailed(id))
            {
                await migration.Transfer.ReadOwnAsync(id, type, token);
                await type.ReadAsync(migration.Other, id, token);
            }

            return await migration.Transfer.RepairAsync(id, type, objection: null, token);
        }
    }

    // The operator has accepted their loss, which does not happen if the listed keys are the grains' own.
    private async Task CopyGuessesAsync(long otherLosses, CancellationToken cancellationToken)
    {
        var pass = new MigrationPass(migration) { RemembersFailures = true };
        await pass.VisitListedAsync(migration.Transfer.CopyListedAsync, cancellationToken);
        if (pass.Report.Failed > otherLosses)
        {
            throw new RaftUnavailableException(
                $"{MessageText.Count(pass.Report.Failed, "listed state")} could not be copied, so the move continues. "
                    + "'orleans-raft move rehearse' names the causes."
            );
        }
    }

    // A listed state counts as pending if it has yet to be copied.
    private async Task<MigrationOutcome> FindUncopiedAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        var record = (await migration.Groups.ReadAsync(id, cancellationToken)).Record;
        var exists = record?.Exists ?? (await type.ReadAsync(migration.Other, id, cancellationToken)).Exists;
        await (exists ? _probe.RequireExactKeyAsync(id, type, cancellationToken) : Task.CompletedTask);
        return exists && record is null ? MigrationOutcome.Pending : MigrationOutcome.Uncounted;
    }

    // A state's first write may replace the row of another state, so it must precede the comparison.
    private async Task<MigrationOutcome> RequireWrittenAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    ) =>
        await migration.Groups.ReadAsync(id, cancellationToken)
            is { Gate.IsWatched: true, PendingVersion.Kind: ExpectedVersionKind.Any }
            ? throw new RaftUnavailableException(
                $"It has yet to be written to '{migration.Other.Name}'. Try again later."
            )
            : MigrationOutcome.Uncounted;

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

        var unlisted = await migration.Groups.CountAsync(
            MigrationRows.Unlisted,
            RaftMoveStatus.MaxCount,
            cancellationToken
        );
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

        async Task<MigrationOutcome> CopyAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            if (isDown && (await migration.Groups.ReadAsync(id, token)).Record is null)
            {
                throw Down();
            }

            if (!isDown && await _probe.IsGuessAsync(id, type, token))
            {
                await migration.Transfer.CountAsListedAsync(await migration.Groups.ReadAsync(id, token), token);
                _guesses[default(KeyCollisionKinds).HashOf(id)] = true;
                throw _probe.Inexact(id);
            }

            var visit = await migration.Transfer.CopyListedAsync(id, type, token);
            if (visit.States > 0 || visit.HadRecord)
            {
                hasStates = true;
            }

            return visit.PendingStates == 0 ? MigrationOutcome.Uncounted : throw MigrationManagement.Superseded();
        }

        void Doubt(string reason)
        {
            if (!end.AllowUnlisted)
            {
                throw MigrationManagement.Refused(
                    $"{reason}, so any number of states may stay behind in '{migration.Other.Name}'. Check which database it "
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
