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
internal sealed partial class MoveMonitor(ProviderMove move)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private volatile Counter? _written;
    private volatile MoveState? _unmarked;
    private volatile bool _isLockedOut;
    private bool _hasMirrored;
    private bool _isRecorded;

    /// <summary>What is wrong with the other storage, whether calls fail for it, and what to do; null if nothing is.</summary>
    public (string Cause, bool FailsCalls, string Advice)? Finding =>
        (move.State, $"'{move.Other.Name}'") switch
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
            var (moveState, _) when moveState != _unmarked => null,
            ({ Epoch: 0 }, var other) => (
                $"another Raft cluster has taken over the states of {other}",
                true,
                "If that cluster is lost, and had not finished the move, run 'orleans-raft move back'."
            ),
            var (moveState, other) => (
                $"{other} has lost the marker with which it took over, and may have lost states too",
                _isLockedOut,
                (moveState.HasCopies ? "'orleans-raft move resume' returns to Raft's copies. " : "")
                    + "'orleans-raft move discard' accepts that storage as it is."
            ),
        };

    private RaftStateId Row => move.Other.RowOf($"silo-{move.Silo}");

    public void OnMirrored() => Volatile.Write(ref _hasMirrored, true);

    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            move.Time,
            RunRoundAsync,
            exception => LogFailed(move.Logger, exception, move.Provider),
            stopping
        );

    /// <summary>Reads this silo's counter, and records a setback if it has fallen.</summary>
    public async Task<GrainState<MoveMarker>> CheckAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        var written = _written;
        var row = await move.Other.ReadAsync<MoveMarker>(Row, cancellationToken);
        if (written?.FirstEpoch == moveState.FirstEpoch && CountIn(row) < written.Count)
        {
            await RecordSetbackAsync(moveState, cancellationToken);
            _written = null;
        }

        return row;
    }

    private static long CountIn(GrainState<MoveMarker> row) => row.RecordExists ? row.State!.Turn : 0;

    private async Task RunRoundAsync(CancellationToken cancellationToken)
    {
        var moveState = move.State;
        var leads = move.IsDriver;
        if (moveState is { Epoch: 0, Phase: RaftMovePhase.InOther } && !_isRecorded)
        {
            _isRecorded = await move.TryRecordAsync(cancellationToken);
        }

        if (
            moveState.Phase is RaftMovePhase.Moving or RaftMovePhase.Returning
            && (_written is not null || Volatile.Read(ref _hasMirrored))
        )
        {
            await CountAsync(moveState, cancellationToken);
        }

        var lacksMarker = leads && await LacksMarkerAsync(moveState, cancellationToken);
        _unmarked = lacksMarker && moveState.Phase is RaftMovePhase.InOther ? moveState : null;
        if (lacksMarker && moveState.Phase is RaftMovePhase.Moving)
        {
            await RecordSetbackAsync(moveState, cancellationToken);
        }

        if (moveState.Phase is RaftMovePhase.InOther)
        {
            await move.Held.LoadAsync().WaitAsync(cancellationToken);
        }
    }

    private async Task CountAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        var id = Row;
        var row = await CheckAsync(moveState, cancellationToken);
        if (!Interlocked.Exchange(ref _hasMirrored, false))
        {
            return;
        }

        var next = new Counter(moveState.FirstEpoch, CountIn(row) + 1);
        var isWritten = false;
        row.State = new() { Turn = next.Count };
        try
        {
            isWritten = await move.Other.TryChangeAsync(
                token => move.Other.Storage.WriteStateAsync(id.StateName, id.GrainId, row, token),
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

    private async Task<bool> LacksMarkerAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        if (
            moveState
            is not ({ Phase: RaftMovePhase.InOther, IsSettled: true } or { Phase: RaftMovePhase.Moving, Setback: null })
        )
        {
            return false;
        }

        var marker = await move.Other.ReadMarkerAsync(cancellationToken);
        var lacks =
            moveState.Phase is RaftMovePhase.Moving
                ? marker.Turn < moveState.FirstEpoch
                : (_isLockedOut = marker.IsMoved) || (moveState.HasCopies && marker.Turn < moveState.Epoch);
        return lacks && await move.ReadMoveStateAsync(cancellationToken) == moveState;
    }

    private async Task RecordSetbackAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        var setback = Platform.Current.NewGuid();
        await move.UpdateAsync(
            now => now.FirstEpoch == moveState.FirstEpoch ? now with { Setback = setback } : now,
            cancellationToken
        );
        LogSetback(move.Logger, move.Other.Name, move.Provider);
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
