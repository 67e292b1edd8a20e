using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Notes;
using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft.Storage.Moves;

/// <summary>
/// Notices that the other storage has gone back in time, or lets rows expire (docs/internals/safety.md#move-checks). After
/// its mirror has written, a silo raises a counter in that storage, and remembers the number. A lower one, or a missing
/// marker, is a <b>setback</b>, which the note keeps until all states have been compared. The counter has a row of its
/// own, because a marker that is rewritten would never expire.
/// </summary>
internal sealed partial class MoveWatch(ProviderMove move)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private volatile Counter? _written;
    private volatile MoveNote? _unmarked;
    private volatile bool _isLockedOut;
    private bool _hasMirrored;
    private bool _isRecorded;

    /// <summary>What is wrong with the other storage, whether calls fail for it, and what to do; null if nothing is.</summary>
    public (string Cause, bool FailsCalls, string Advice)? Finding =>
        (move.Note, $"'{move.Other.Name}'") switch
        {
            ({ Phase: RaftMovePhase.Moving, IsResumed: true }, var other) => (
                $"Raft serves kept copies, and {other} may have newer versions",
                false,
                "'orleans-raft move compare' names the states. Take each newer one with 'orleans-raft move fetch'. "
                    + "'orleans-raft move repair' then ends this report, and overwrites nothing without --force."
            ),
            ({ Phase: RaftMovePhase.Moving, Setback: not null }, var other) => (
                $"{other} may have lost writes or rows",
                false,
                "'orleans-raft move compare' names the states, and 'orleans-raft move repair' writes them again."
            ),
            var (note, _) when note != _unmarked => null,
            ({ Epoch: 0 }, var other) => (
                $"another Raft cluster has taken over the states of {other}",
                true,
                "If that cluster is lost, and had not finished the move, run 'orleans-raft move back'."
            ),
            var (note, other) => (
                $"{other} has lost the marker with which it took over, and may have lost states too",
                _isLockedOut,
                (note.HasCopies ? "'orleans-raft move resume' returns to Raft's copies. " : "")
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
    public async Task<GrainState<MoveMarker>> CheckAsync(MoveNote note, CancellationToken cancellationToken)
    {
        var written = _written;
        var row = await move.Other.ReadAsync<MoveMarker>(Row, cancellationToken);
        if (written?.FirstEpoch == note.FirstEpoch && CountIn(row) < written.Count)
        {
            await RecordSetbackAsync(note, cancellationToken);
            _written = null;
        }

        return row;
    }

    private static long CountIn(GrainState<MoveMarker> row) => row.RecordExists ? row.State!.Turn : 0;

    private async Task RunRoundAsync(CancellationToken cancellationToken)
    {
        var note = move.Note;
        var leads = move.IsDriver;
        if (note is { Epoch: 0, Phase: RaftMovePhase.InOther } && !_isRecorded)
        {
            _isRecorded = await move.TryRecordAsync(cancellationToken);
        }

        if (
            note.Phase is RaftMovePhase.Moving or RaftMovePhase.Returning
            && (_written is not null || Volatile.Read(ref _hasMirrored))
        )
        {
            await CountAsync(note, cancellationToken);
        }

        var lacksMarker = leads && await LacksMarkerAsync(note, cancellationToken);
        _unmarked = lacksMarker && note.Phase is RaftMovePhase.InOther ? note : null;
        if (lacksMarker && note.Phase is RaftMovePhase.Moving)
        {
            await RecordSetbackAsync(note, cancellationToken);
        }

        await (
            note.Phase is RaftMovePhase.InOther
                ? move.Held.LoadAsync().WaitAsync(cancellationToken)
                : Task.CompletedTask
        );
    }

    private async Task CountAsync(MoveNote note, CancellationToken cancellationToken)
    {
        var id = Row;
        var row = await CheckAsync(note, cancellationToken);
        if (!Interlocked.Exchange(ref _hasMirrored, false))
        {
            return;
        }

        var next = new Counter(note.FirstEpoch, CountIn(row) + 1);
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

    private async Task<bool> LacksMarkerAsync(MoveNote note, CancellationToken cancellationToken)
    {
        if (
            note
            is not ({ Phase: RaftMovePhase.InOther, IsSettled: true } or { Phase: RaftMovePhase.Moving, Setback: null })
        )
        {
            return false;
        }

        var marker = await move.Other.ReadMarkerAsync(cancellationToken);
        var lacks =
            note.Phase is RaftMovePhase.Moving
                ? marker.Turn < note.FirstEpoch
                : (_isLockedOut = marker.IsMoved) || (note.HasCopies && marker.Turn < note.Epoch);
        return lacks && await move.ReadNoteAsync(cancellationToken) == note;
    }

    private async Task RecordSetbackAsync(MoveNote note, CancellationToken cancellationToken)
    {
        var setback = Platform.Current.NewGuid();
        await move.UpdateAsync(
            now => now.FirstEpoch == note.FirstEpoch ? now with { Setback = setback } : now,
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
