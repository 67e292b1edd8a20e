using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Notices that the other storage has gone back in time, or lets rows expire (docs/safety/moves.md#move-checks). After
/// its mirror has written, a silo raises a counter in that storage, and remembers the number. A lower one, or a missing
/// marker, is a <b>setback</b>, which the move state keeps until all states have been compared. The counter has a row
/// of its own, because a marker that is rewritten would never expire.
/// </summary>
internal sealed partial class MigrationMonitor(ProviderMigration migration)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private volatile Counter? _written;
    private volatile MigrationState? _unmarked;
    private volatile bool _isLockedOut;
    private bool _hasMirrored;
    private bool _isRecorded;

    /// <summary>What is wrong with the other storage, whether calls fail for it, and what to do; null if nothing is.</summary>
    public (string Cause, bool FailsCalls, string Advice)? Finding =>
        (migration.State, $"'{migration.Other.Name}'") switch
        {
            ({ Phase: RaftMovePhase.Moving, IsResumed: true }, var other) => (
                $"Raft serves kept copies, and {other} may have newer versions",
                false,
                $"'orleans-raft move compare' names the states. Take each newer one with '{StateTransfer.FetchOne}'. "
                    + "'orleans-raft move repair' then ends this report, and overwrites nothing without --force."
            ),
            ({ Phase: RaftMovePhase.Moving, Setback: not null }, var other) => (
                $"{other} may have lost writes or rows",
                false,
                "'orleans-raft move compare' names the states, and 'orleans-raft move repair' writes them again."
            ),
            var (migrationState, _) when migrationState != _unmarked => null,
            ({ Epoch: 0 }, var other) => (
                $"another Raft cluster has taken over the states of {other}",
                true,
                "If that cluster is lost, and had not finished the move, run 'orleans-raft move back'."
            ),
            var (migrationState, other) => (
                $"{other} has lost the marker with which it took over, and may have lost states too",
                _isLockedOut,
                (migrationState.HasCopies ? "'orleans-raft move resume' returns to Raft's copies. " : "")
                    + "'orleans-raft move discard' accepts that storage as it is."
            ),
        };

    private RaftStateId Row => migration.Other.RowOf($"silo-{migration.Silo}");

    public void OnMirrored() => Volatile.Write(ref _hasMirrored, true);

    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            migration.Time,
            RunRoundAsync,
            exception => LogFailed(migration.Logger, exception, migration.Provider),
            stopping
        );

    /// <summary>Reads this silo's counter, and records a setback if it has fallen.</summary>
    public async Task<GrainState<MoveMarker>> CheckAsync(
        MigrationState migrationState,
        CancellationToken cancellationToken
    )
    {
        var written = _written;
        var row = await migration.Other.ReadAsync<MoveMarker>(Row, cancellationToken);
        if (written?.FirstEpoch == migrationState.FirstEpoch && CountIn(row) < written.Count)
        {
            await RecordSetbackAsync(migrationState, cancellationToken);
            _written = null;
        }

        return row;
    }

    private static long CountIn(GrainState<MoveMarker> row) => row.RecordExists ? row.State!.Turn : 0;

    private async Task RunRoundAsync(CancellationToken cancellationToken)
    {
        var migrationState = migration.State;
        var leads = migration.IsDriver;
        if (migrationState is { Epoch: 0, Phase: RaftMovePhase.InOther } && !_isRecorded)
        {
            _isRecorded = await migration.TryRecordAsync(cancellationToken);
        }

        if (
            migrationState.Phase is RaftMovePhase.Moving or RaftMovePhase.Returning
            && (_written is not null || Volatile.Read(ref _hasMirrored))
        )
        {
            await CountAsync(migrationState, cancellationToken);
        }

        var lacksMarker = leads && await LacksMarkerAsync(migrationState, cancellationToken);
        _unmarked = lacksMarker && migrationState.Phase is RaftMovePhase.InOther ? migrationState : null;
        if (lacksMarker && migrationState.Phase is RaftMovePhase.Moving)
        {
            await RecordSetbackAsync(migrationState, cancellationToken);
        }

        await (
            migrationState.Phase is RaftMovePhase.InOther
                ? migration.Held.LoadAsync().WaitAsync(cancellationToken)
                : Task.CompletedTask
        );
    }

    private async Task CountAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        var id = Row;
        var row = await CheckAsync(migrationState, cancellationToken);
        if (!Interlocked.Exchange(ref _hasMirrored, false))
        {
            return;
        }

        var next = new Counter(migrationState.FirstEpoch, CountIn(row) + 1);
        var isWritten = false;
        row.State = new() { Turn = next.Count };
        try
        {
            isWritten = await migration.Other.TryChangeAsync(
                token => migration.Other.Storage.WriteStateAsync(id.StateName, id.GrainId, row, token),
                cancellationToken
            );
        }
        finally
        {
            if (isWritten)
            {
                _written = next;
            }
            else
            {
                OnMirrored();
            }
        }
    }

    private async Task<bool> LacksMarkerAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        if (
            migrationState
            is not ({ Phase: RaftMovePhase.InOther, IsSettled: true } or { Phase: RaftMovePhase.Moving, Setback: null })
        )
        {
            return false;
        }

        var marker = await migration.Other.ReadMarkerAsync(cancellationToken);
        var lacks =
            migrationState.Phase is RaftMovePhase.Moving
                ? marker.Turn < migrationState.FirstEpoch
                : (_isLockedOut = marker.IsMoved) || (migrationState.HasCopies && marker.Turn < migrationState.Epoch);
        return lacks && await migration.ReadMigrationStateAsync(cancellationToken) == migrationState;
    }

    private async Task RecordSetbackAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        var setback = Platform.Current.NewGuid();
        await migration.UpdateAsync(
            now => now.FirstEpoch == migrationState.FirstEpoch ? now with { Setback = setback } : now,
            cancellationToken
        );
        LogSetback(migration.Logger, migration.Other.Name, migration.Provider);
    }

    [LoggerMessage(
        7,
        LogLevel.Warning,
        "The grain storage '{Other}' has lost a row that the move of '{Name}' has written"
    )]
    private static partial void LogSetback(ILogger logger, string other, string name);

    // An outage is reported by the calls and the mirror that it affects.
    [LoggerMessage(8, LogLevel.Debug, "A check of the move of '{Name}' has failed and will be repeated")]
    private static partial void LogFailed(ILogger logger, Exception exception, string name);

    private sealed record Counter(long FirstEpoch, long Count);
}
