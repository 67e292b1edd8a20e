using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Keeps the other storage up to date during a move, for the groups that this silo leads. A <b>pass</b> writes the
/// pending states of all these groups, and the next one begins after a rest. So a state that changes often is written once
/// in each pass.
/// </summary>
internal sealed partial class MoveMirror(ProviderMove of) : WorkQueue(of.Host, of.Logger, Rules)
{
    // While calls wait for the way back, nothing competes with the mirror.
    private const int ReturningParallelism = 128;

    private static readonly WorkRules Rules = new("move-mirror", TimeSpan.FromMilliseconds(50))
    {
        Turns = 8,
        Yields = true,
        PostponedLevel = LogLevel.Debug,
    };

    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RestAfterFailure = TimeSpan.FromSeconds(5);

    // Mirroring a state costs more than writing it, so changes gather between the passes. During the copy they do so for
    // longer, and a pass also yields to callers for that long. These limits bound the lag of the other storage.
    private static readonly TimeSpan LongestRest = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LongestDuringCopy = TimeSpan.FromSeconds(15);

    private readonly ProviderMove _move = of;
    private volatile IReadOnlyList<RaftMoveProblem> _problems = [];
    private volatile bool _isStuck;
    private volatile bool _isWanted;
    private long _failingSince;

    // The latest pass, and the rest after it once it has ended.
    private Pass? _pass;
    private Deadline? _rest;

    /// <summary>What has failed in the last pass.</summary>
    public IReadOnlyList<RaftMoveProblem> Problems => _problems;

    /// <summary>Whether something has failed in each pass for a while.</summary>
    public bool IsStuck => _isStuck;

    /// <summary>Ends or omits one rest, unless it follows a failure.</summary>
    public void Hurry() => _isWanted = true;

    protected override bool Covers(RaftGroupId group) => group.Name == _move.Provider && IsMirrored(_move.State);

    protected override GroupTask[] CreateTasks(LocalReplica replica) => [new GroupMirror(this, replica)];

    protected override ValueTask<bool> BeginRoundAsync(CancellationToken cancellationToken) =>
        new(Runs.IsCompleted && TryBeginPass(_move.State));

    private static bool IsMirrored(MoveState state) => state.Phase is RaftMovePhase.Moving or RaftMovePhase.Returning;

    private bool TryBeginPass(MoveState state)
    {
        if (!IsMirrored(state))
        {
            _pass = null;
            Fail([]);
            _move.Inserts.EndRound();
            return false;
        }

        if (_pass is { } last)
        {
            var rest = _rest ??= Deadline.After(End(last), _move.Time);
            if (!rest.HasPassed && state == last.State && !(_isWanted && _problems.Count == 0))
            {
                return false;
            }
        }

        _pass = new Pass(_move, state, _isWanted);
        _rest = null;
        _isWanted = false;
        return true;
    }

    // Returns the length of the rest.
    private TimeSpan End(Pass pass)
    {
        Fail(pass.Failure is { } failure ? [new(null, failure.Message)] : pass.Visits.Report.Problems);
        if (pass.Failure is null && _move.State.Phase == pass.State.Phase)
        {
            _move.Inserts.EndRound();
        }

        if (pass.State.Phase is RaftMovePhase.Returning)
        {
            return TimeSpan.Zero;
        }

        if (_problems.Count > 0)
        {
            return RestAfterFailure;
        }

        return WorkPause.After(
            _move.Time.GetElapsedTime(pass.Began),
            Rest,
            pass.IsCopying ? LongestDuringCopy : LongestRest
        );
    }

    // A pass ends with its phase, and when the other storage does not answer at all.
    private bool IsCurrent(Pass pass) => _move.State.Phase == pass.State.Phase && pass.Failure is not RaftBusyException;

    // Only a stop cancels a write, since a switch waits until the other storage has no open calls.
    private Task VisitAsync(Pass pass, RaftStateId[] states)
    {
        return pass.Visits.VisitAsync(ListAsync(Stopping), MirrorAsync, Stopping);

        async IAsyncEnumerable<RaftStateId> ListAsync([EnumeratorCancellation] CancellationToken token)
        {
            foreach (var id in states.TakeWhile(_ => IsCurrent(pass)))
            {
                await _move.Other.RequireOfMoveAsync((ulong)pass.State.FirstEpoch, token);
                yield return id;
            }
        }

        async Task<MoveOutcome> MirrorAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            await pass.Lanes.WaitAsync(token);
            try
            {
                var since = _move.Time.GetTimestamp();
                var outcome = IsCurrent(pass) ? await WriteAsync(pass, id, type, token) : MoveOutcome.Uncounted;
                await _move.RestAsync(
                    since,
                    () => pass.Yielding.HasPassed || _isWanted || _move.State != pass.State,
                    token
                );
                return outcome;
            }
            finally
            {
                pass.Lanes.Release();
            }
        }
    }

    private async Task<MoveOutcome> WriteAsync(Pass pass, RaftStateId id, StateClass type, CancellationToken token)
    {
        // Again, because the state may have waited for its lane.
        await _move.Other.RequireOfMoveAsync((ulong)pass.State.FirstEpoch, token);
        _move.CountOpenCalls(1);
        try
        {
            return await _move.Transfer.MirrorAsync(id, type, token);
        }
        finally
        {
            _move.CountOpenCalls(-1);
        }
    }

    private void Fail(IReadOnlyList<RaftMoveProblem> problems)
    {
        if (problems is [var first, ..] && _problems.Count == 0)
        {
            LogBehind(_move.Logger, _move.Other.Name, _move.Provider, first.State ?? "all", first.Reason);
            _failingSince = _move.Time.GetTimestamp();
        }

        _problems = problems;
        _isStuck = problems.Count > 0 && _move.Time.GetElapsedTime(_failingSince) >= ProviderMove.StuckLimit;
    }

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "The grain storage '{Other}' falls behind '{Name}', so the move cannot switch to it. State: {State}. {Reason}"
    )]
    private static partial void LogBehind(ILogger logger, string other, string name, string state, string reason);

    /// <summary>What the groups share in one pass.</summary>
    private sealed class Pass
    {
        public Pass(ProviderMove move, MoveState state, bool isWanted)
        {
            State = state;
            Began = move.Time.GetTimestamp();
            Yielding = Deadline.After(IsCopying && !isWanted ? LongestDuringCopy : TimeSpan.Zero, move.Time);
            var lanes = state.Phase is RaftMovePhase.Returning ? ReturningParallelism : MovePass.DefaultParallelism;
            Visits = new(move) { Parallelism = lanes, ReleasesUnneeded = true };
            Lanes = new(lanes);
        }

        public MoveState State { get; }

        public long Began { get; }

        public Deadline Yielding { get; }

        public MovePass Visits { get; }

        /// <summary>Limits the states that are being written, of all groups together.</summary>
        public SemaphoreSlim Lanes { get; }

        /// <summary>Why a group has not come to its end.</summary>
        public Exception? Failure { get; set; }

        public bool IsCopying => State is { Phase: RaftMovePhase.Moving, IsOutward: false, Copied: null };
    }

    private sealed class GroupMirror(MoveMirror mirror, LocalReplica replica) : GroupTask(replica)
    {
        private Pass? _pass;

        // The rest of the page of pending states, and the key of the next page.
        private Queue<RaftStateId[]> _chunks = [];
        private ReadOnlyMemory<byte> _next;

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            var pass = mirror._pass!;
            if (_pass != pass)
            {
                _pass = pass;
                _chunks = [];
                _next = (byte[])[MoveRows.Pending];
            }

            if (_chunks.Count == 0)
            {
                var query = new MoveMessage(MoveMessageKind.Keys, MoveMessage.AnySlot, default, _next).Encode();
                var page = MoveAnswer.Decode(Replica.Group, await Replica.QueryAsync(query, cancellationToken));
                _chunks = new(MoveGroups.StatesIn(page).Chunk(pass.Visits.Parallelism));
                _next = page.Next;
            }

            if (_chunks.TryDequeue(out var states))
            {
                await mirror.VisitAsync(pass, states);
            }

            return new(HasMore: (_chunks.Count > 0 || !_next.IsEmpty) && mirror.IsCurrent(pass));
        }

        public override void OnFailed(Exception exception) => mirror._pass!.Failure = exception;
    }
}
