using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Moves;

/// <summary>
/// Keeps the other storage up to date during a move, for the groups that this silo leads. It finds the pending states in
/// the local rows, so idle groups keep sleeping. A state that changes often is written once in each round.
/// </summary>
internal sealed partial class MoveMirror(ProviderMove move)
{
    // While calls wait for the way back, nothing competes with the mirror.
    private const int ReturningParallelism = 128;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RestAfterFailure = TimeSpan.FromSeconds(5);

    // Mirroring a state costs more than writing it, so changes gather between the rounds. During the copy they do so for
    // longer, and a round also yields to callers for that long. These limits bound the lag of the other storage.
    private static readonly TimeSpan LongestRest = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LongestDuringCopy = TimeSpan.FromSeconds(15);

    private volatile IReadOnlyList<RaftMoveProblem> _problems = [];
    private volatile bool _isStuck;
    private volatile bool _isWanted;
    private long _failingSince;

    /// <summary>What has failed in the last round.</summary>
    public IReadOnlyList<RaftMoveProblem> Problems => _problems;

    /// <summary>Whether something has failed in each round for a while.</summary>
    public bool IsStuck => _isStuck;

    /// <summary>Ends or omits one rest, unless it follows a failure.</summary>
    public void Hurry() => _isWanted = true;

    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            move.Time,
            RunRoundAsync,
            exception => Fail([new(null, exception.Message)]),
            stopping
        );

    private async Task RunRoundAsync(CancellationToken cancellationToken)
    {
        var moveState = move.State;
        if (moveState.Phase is not (RaftMovePhase.Moving or RaftMovePhase.Returning))
        {
            Fail([]);
            move.Inserts.EndRound();
            return;
        }

        var isCopying = moveState is { Phase: RaftMovePhase.Moving, IsOutward: false, Copied: null };
        var longest = isCopying ? LongestDuringCopy : LongestRest;
        var yielding = Deadline.After(isCopying && !_isWanted ? longest : TimeSpan.Zero, move.Time);
        _isWanted = false;
        var isReturning = moveState.Phase is RaftMovePhase.Returning;
        var began = move.Time.GetTimestamp();
        var pass = new MovePass(move)
        {
            Parallelism = isReturning ? ReturningParallelism : MovePass.DefaultParallelism,
            ReleasesUnneeded = true,
        };
        try
        {
            // A round ends with its phase, and when the other storage does not answer at all.
            var pending = ListAsync((ulong)moveState.FirstEpoch, cancellationToken)
                .TakeWhile(_ => move.State.Phase == moveState.Phase);
            await pass.VisitAsync(pending, YieldingAsync, cancellationToken);
            Fail(pass.Report.Problems);
            if (move.State.Phase == moveState.Phase)
            {
                move.Inserts.EndRound();
            }
        }
        catch (Exception exception) when (exception is RaftException or StateElsewhereException)
        {
            Fail([new(null, exception.Message)]);
        }

        await Deadline
            .After(
                isReturning ? TimeSpan.Zero
                    : _problems.Count > 0 ? RestAfterFailure
                    : WorkPause.After(move.Time.GetElapsedTime(began), Rest, longest),
                move.Time
            )
            .UntilAsync(
                () => move.State != moveState || (_isWanted && _problems.Count == 0),
                Interval,
                cancellationToken
            );

        async Task<StateMoveOutcome> YieldingAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            var since = move.Time.GetTimestamp();
            var visit = await MirrorAsync(id, type, token);
            await move.RestAsync(since, () => yielding.HasPassed || _isWanted || move.State != moveState, token);
            return visit;
        }
    }

    private async Task<StateMoveOutcome> MirrorAsync(
        RaftStateId id,
        StateClass type,
        CancellationToken cancellationToken
    )
    {
        move.CountOpenCalls(1);
        try
        {
            return await move.Transfer.MirrorAsync(id, type, cancellationToken);
        }
        finally
        {
            move.CountOpenCalls(-1);
        }
    }

    private async IAsyncEnumerable<RaftStateId> ListAsync(
        ulong firstEpoch,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        foreach (var replica in move.Leaders)
        {
            ReadOnlyMemory<byte> from = (byte[])[MoveRows.Pending];
            while (!from.IsEmpty && replica.IsLeader)
            {
                var query = new MoveMessage(MoveMessageKind.Keys, MoveMessage.AnySlot, default, from).Encode();
                var page = MoveAnswer.Decode(
                    replica.Group,
                    await replica.QueryAsync(query).WaitAsync(cancellationToken)
                );
                foreach (var id in MoveGroups.StatesIn(page))
                {
                    await move.Other.RequireOfMoveAsync(firstEpoch, cancellationToken);
                    yield return id;
                }

                from = page.Next;
            }
        }
    }

    private void Fail(IReadOnlyList<RaftMoveProblem> problems)
    {
        if (problems is [var first, ..] && _problems.Count == 0)
        {
            LogBehind(move.Logger, move.Other.Name, move.Provider, first.State ?? "all", first.Reason);
            _failingSince = move.Time.GetTimestamp();
        }

        _problems = problems;
        _isStuck = problems.Count > 0 && move.Time.GetElapsedTime(_failingSince) >= ProviderMove.StuckLimit;
    }

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "The grain storage '{Other}' falls behind '{Name}', so the move cannot switch to it. State: {State}. {Reason}"
    )]
    private static partial void LogBehind(ILogger logger, string other, string name, string state, string reason);
}
