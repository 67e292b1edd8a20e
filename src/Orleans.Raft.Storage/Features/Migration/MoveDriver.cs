using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Carries out the phase that a move's state names, on the leader of the control group. Each step can be repeated, and has
/// no effect once a later epoch has begun. So drivers may stop anywhere and overlap, and no switch waits for an operator.
/// </summary>
internal sealed partial class MoveDriver(ProviderMove move, MovePeers peers)
{
    // Below the 100 connections of a default pool of ADO.NET, together with the mirror.
    private const int CopyParallelism = 64;

    /// <summary>A switch that takes longer is given up, so that the calls which wait for it are served.</summary>
    private static readonly TimeSpan SwitchLimit = TimeSpan.FromSeconds(12);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(2));
    private static readonly TimeSpan CopyPause = TimeSpan.FromSeconds(10);

    private volatile MovePass? _copy;
    private volatile RaftMoveReport? _failedCopy;
    private volatile string? _failure;
    private volatile MoveState? _stuck;

    /// <summary>The copy that this silo is making, with the problems of its last attempt if it has none yet.</summary>
    public RaftMoveReport? Copy =>
        _copy?.Report is { Failed: 0 } running && _failedCopy is { } failed
            ? running with
            {
                Failed = failed.Failed,
                Problems = failed.Problems,
            }
            : _copy?.Report;

    /// <summary>Why this silo's last step has failed; null if it has not.</summary>
    public string? Failure => _failure;

    /// <summary>The move state whose work keeps failing on this silo; null if there is none.</summary>
    public MoveState? Stuck => _stuck is { } moveState && Drives(moveState) ? moveState : null;

    /// <summary>
    /// Yields to callers after a state of the copy. One that was copied before counts less, because each pass begins at
    /// the start of the listing, and must soon reach the state at which the last one has ended.
    /// </summary>
    public static Task RestAsync(Pacer pacer, MoveOutcome visit, TimeSpan took, CancellationToken cancellationToken) =>
        pacer.RestAsync(took, ProviderMove.StateWeight / (visit.HadRecord ? 4 : 1), isUrgent: null, cancellationToken);

    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(Interval, move.Time, DriveAsync, Fail, stopping);

    private bool Drives(MoveState moveState) => move.IsDriver && move.State == moveState;

    private async Task DriveAsync(CancellationToken stopping)
    {
        if (move.State is not { IsSettled: false } moveState || !Drives(moveState))
        {
            return;
        }

        LogPhase(move.Logger, move.Provider, moveState.Phase, move.Other.Name);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var work = InsistAsync(moveState, ending.Token);
        var deadline = Deadline.After(SwitchLimit, move.Time);
        try
        {
            while (!await work.CompletesWithinAsync(Interval, move.Time, stopping) && Drives(moveState))
            {
                stopping.ThrowIfCancellationRequested();
                if (moveState.IsSwitching && deadline.HasPassed)
                {
                    await GiveUpAsync(moveState, stopping);
                    break;
                }
            }
        }
        finally
        {
            await ending.CancelAsync();
            _copy = null;
            _failedCopy = null;
            _failure = null;
            _stuck = null;
        }

        peers.Announce();
    }

    private async Task GiveUpAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        LogGivenUp(move.Logger, move.Provider, moveState.Phase, SwitchLimit, _failure ?? "it has not ended in time");
        var before = moveState.Phase is RaftMovePhase.Starting ? RaftMovePhase.InOther : RaftMovePhase.Moving;
        await move.TryChangeAsync(moveState, moveState.Then(before), cancellationToken);
    }

    // Never throws, since the caller does not wait for it once it has canceled it.
    private async Task InsistAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        Deadline? tolerated = null;
        for (var pauses = 0; !cancellationToken.IsCancellationRequested; pauses++)
        {
            try
            {
                await move.TryChangeAsync(
                    moveState,
                    await CarryOutAsync(moveState, cancellationToken),
                    cancellationToken
                );
                return;
            }
            catch (Exception exception)
            {
                if (!cancellationToken.IsCancellationRequested)
                {
                    Fail(exception);
                    tolerated ??= Deadline.After(ProviderMove.StuckLimit, move.Time);
                    _stuck = tolerated.Value.HasPassed ? moveState : null;
                }
            }

            await Task.Delay(_copy is null ? Pauses.After(pauses) : CopyPause, move.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        }
    }

    // Returns the move state that follows.
    private Task<MoveState> CarryOutAsync(MoveState moveState, CancellationToken cancellationToken) =>
        moveState.Phase switch
        {
            RaftMovePhase.Starting => TakeOverAsync(moveState, cancellationToken),
            RaftMovePhase.Moving => CopyAsync(moveState, cancellationToken),
            RaftMovePhase.Returning => DrainAsync(moveState, cancellationToken),
            RaftMovePhase.InOther => ReleaseAsync(moveState, cancellationToken),
            RaftMovePhase.InRaft => FinishAsync(moveState, cancellationToken),
        };

    private async Task<MoveState> TakeOverAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        // A silo may learn of the next phase before a group does, which must not answer that it has no state.
        await move.Groups.SetAsync(MoveGroups.GateOf(moveState, MoveStage.Closed), cancellationToken);

        // The confirmations keep calls from failing. The lease keeps out the silos that have not confirmed.
        await peers.AwaitQuietAsync().WaitAsync(cancellationToken);
        if (!await move.Other.WriteMarkerAsync(moveState.Epoch, isMoved: true, cancellationToken))
        {
            throw new RaftException($"Another move has marked the grain storage '{move.Other.Name}' meanwhile.");
        }

        await Task.Delay(NonRaftStorage.LeaseEnd, move.Time, cancellationToken);
        return moveState.Then(RaftMovePhase.Moving);
    }

    private async Task<MoveState> CopyAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        var gate = MoveGroups.GateOf(moveState, moveState.IsOutward ? MoveStage.Mirroring : MoveStage.Copying);
        await move.Groups.SetAsync(gate, cancellationToken);
        if (moveState.Copied is not null)
        {
            return moveState with { IsSettled = true };
        }

        var pass = _copy = new MovePass(move)
        {
            Parallelism = moveState.IsOutward ? MovePass.DefaultParallelism : CopyParallelism,
        };
        if (moveState.IsOutward)
        {
            await move.Groups.SweepAsync(gate, [MoveRows.Records], cancellationToken);
        }

        var probe = new StorageProbe(move, "copy");
        var skipped = 0L;
        await pass.VisitListedAsync(
            ListingSlotSorter.BySlotAsync(move, cancellationToken),
            moveState.IsOutward ? move.Transfer.RequireKnownAsync : CopyExactAsync,
            cancellationToken
        );
        // On the way out the pass only looks, and the finish repeats it. The operator needs the commands that follow it.
        if (moveState.IsOutward)
        {
            skipped = pass.Report.Failed;
        }
        else if (pass.Report is { Failed: > 0 } or { Pending: > 0 })
        {
            _failedCopy = pass.Report;
            throw new RaftException($"{pass.Report.Failed + pass.Report.Pending} listed states have failed.");
        }

        LogCopied(move.Logger, move.Provider, pass.Report.States);
        return moveState with
        {
            IsSettled = true,
            Copied = pass.Report.States,
            Absent = pass.Report.Absent,
            Skipped = skipped,
        };

        // The finish asks about these keys.
        async Task<MoveOutcome> CopyExactAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            if (await probe.IsGuessAsync(id, type, token))
            {
                Interlocked.Increment(ref skipped);
                return MoveOutcome.Uncounted;
            }

            return await YieldingAsync(id, type, gate, token);
        }
    }

    private async Task<MoveOutcome> YieldingAsync(
        RaftStateId id,
        StateClass type,
        MoveGate gate,
        CancellationToken cancellationToken
    )
    {
        var began = move.Time.GetTimestamp();
        var visit = await move.Transfer.CopyBehindAsync(gate, id, type, cancellationToken);
        await RestAsync(move.Pacer, visit, move.Time.GetElapsedTime(began), cancellationToken);
        return visit;
    }

    private async Task<MoveState> DrainAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        await move.Groups.SetAsync(MoveGroups.GateOf(moveState, MoveStage.Closed), cancellationToken);
        while (await move.Groups.CountAsync(MoveRows.Pending, 1, cancellationToken) > 0)
        {
            _failure = $"Changes have yet to be written to '{move.Other.Name}'.";
            await Task.Delay(Interval, move.Time, cancellationToken);
        }

        // A second write of the same content by a former leader's mirror would cause a needless conflict.
        await peers.AwaitQuietAsync().WaitAsync(cancellationToken);

        // The silos have also checked their counters. A setback has changed the move state, so this step then runs again.
        var isIntact =
            moveState.Setback is null
            && (await move.Other.ReadMarkerAsync(cancellationToken)).Turn == moveState.FirstEpoch;
        return moveState.Then(isIntact ? RaftMovePhase.InOther : RaftMovePhase.Moving);
    }

    private async Task<MoveState> ReleaseAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        await move.Other.WriteMarkerAsync(moveState.Epoch, isMoved: false, cancellationToken);
        var gate = MoveGroups.GateOf(moveState, MoveStage.Discarding);
        await move.Groups.SetAsync(gate, cancellationToken);
        await move.Groups.SweepAsync(
            gate,
            moveState.HasCopies ? [] : [MoveRows.Records, MoveRows.Unlisted],
            cancellationToken
        );
        return moveState with { IsSettled = true };
    }

    private async Task<MoveState> FinishAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        var gate = MoveGroups.GateOf(moveState, MoveStage.Open);
        await move.Groups.SetAsync(gate, cancellationToken);
        await move.Groups.SweepAsync(gate, [MoveRows.Pending, MoveRows.Mirrored, MoveRows.Unlisted], cancellationToken);
        return moveState with { IsSettled = true };
    }

    private void Fail(Exception exception)
    {
        _failure = exception.Message;
        LogFailed(move.Logger, exception, move.Provider);
    }

    [LoggerMessage(
        1,
        LogLevel.Information,
        "The move of '{Name}' is in the phase {Phase}; the other storage is '{Other}'"
    )]
    private static partial void LogPhase(ILogger logger, string name, RaftMovePhase phase, string other);

    [LoggerMessage(
        2,
        LogLevel.Information,
        "The move of '{Name}' has gone through the listing, and copied {Count} states"
    )]
    private static partial void LogCopied(ILogger logger, string name, long count);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "A step in the move of '{Name}' has failed and will be retried. 'orleans-raft move status' shows the details"
    )]
    private static partial void LogFailed(ILogger logger, Exception exception, string name);

    [LoggerMessage(4, LogLevel.Warning, "The move of '{Name}' has given up the phase {Phase} after {Limit}: {Reason}")]
    private static partial void LogGivenUp(
        ILogger logger,
        string name,
        RaftMovePhase phase,
        TimeSpan limit,
        string reason
    );
}
