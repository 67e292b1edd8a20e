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
internal sealed partial class MigrationDriver(ProviderMigration migration, MigrationPeers peers)
{
    // Below the 100 connections of a default pool of ADO.NET, together with the mirror.
    private const int CopyParallelism = 64;

    /// <summary>A switch that takes longer is given up, so that the calls which wait for it are served.</summary>
    private static readonly TimeSpan SwitchLimit = TimeSpan.FromSeconds(12);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(2));
    private static readonly TimeSpan CopyPause = TimeSpan.FromSeconds(10);

    private volatile MigrationPass? _copy;
    private volatile RaftMoveReport? _failedCopy;
    private volatile string? _failure;
    private volatile MigrationState? _stuck;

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
    public MigrationState? Stuck => _stuck is { } migrationState && Drives(migrationState) ? migrationState : null;

    /// <summary>
    /// Yields to callers after a state of the copy. One that was copied before counts less, because each pass begins at
    /// the start of the listing, and must soon reach the state at which the last one has ended.
    /// </summary>
    public static Task RestAsync(
        Pacer pacer,
        MigrationOutcome visit,
        TimeSpan took,
        CancellationToken cancellationToken
    ) =>
        pacer.RestAsync(
            took,
            ProviderMigration.StateWeight / (visit.HadRecord ? 4 : 1),
            isUrgent: null,
            cancellationToken
        );

    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(Interval, migration.Time, DriveAsync, Fail, stopping);

    private bool Drives(MigrationState migrationState) => migration.IsDriver && migration.State == migrationState;

    private async Task DriveAsync(CancellationToken stopping)
    {
        if (migration.State is not { IsSettled: false } migrationState || !Drives(migrationState))
        {
            return;
        }

        LogPhase(migration.Logger, migration.Provider, migrationState.Phase, migration.Other.Name);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var work = InsistAsync(migrationState, ending.Token);
        var deadline = Deadline.After(SwitchLimit, migration.Time);
        try
        {
            while (!await work.CompletesWithinAsync(Interval, migration.Time, stopping) && Drives(migrationState))
            {
                stopping.ThrowIfCancellationRequested();
                if (migrationState.IsSwitching && deadline.HasPassed)
                {
                    await GiveUpAsync(migrationState, stopping);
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

    private async Task GiveUpAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        LogGivenUp(
            migration.Logger,
            migration.Provider,
            migrationState.Phase,
            SwitchLimit,
            _failure ?? "it has not ended in time"
        );
        var before = migrationState.Phase is RaftMovePhase.Starting ? RaftMovePhase.InOther : RaftMovePhase.Moving;
        await migration.TryChangeAsync(migrationState, migrationState.Then(before), cancellationToken);
    }

    // Never throws, since the caller does not wait for it once it has canceled it.
    private async Task InsistAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        Deadline? tolerated = null;
        for (var pauses = 0; !cancellationToken.IsCancellationRequested; pauses++)
        {
            try
            {
                await migration.TryChangeAsync(
                    migrationState,
                    await CarryOutAsync(migrationState, cancellationToken),
                    cancellationToken
                );
                return;
            }
            catch (Exception exception)
            {
                if (!cancellationToken.IsCancellationRequested)
                {
                    Fail(exception);
                    tolerated ??= Deadline.After(ProviderMigration.StuckLimit, migration.Time);
                    _stuck = tolerated.Value.HasPassed ? migrationState : null;
                }
            }

            await Task.Delay(_copy is null ? Pauses.After(pauses) : CopyPause, migration.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        }
    }

    // Returns the move state that follows.
    private Task<MigrationState> CarryOutAsync(MigrationState migrationState, CancellationToken cancellationToken) =>
        migrationState.Phase switch
        {
            RaftMovePhase.Starting => TakeOverAsync(migrationState, cancellationToken),
            RaftMovePhase.Moving => CopyAsync(migrationState, cancellationToken),
            RaftMovePhase.Returning => DrainAsync(migrationState, cancellationToken),
            RaftMovePhase.InOther => ReleaseAsync(migrationState, cancellationToken),
            RaftMovePhase.InRaft => FinishAsync(migrationState, cancellationToken),
        };

    private async Task<MigrationState> TakeOverAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        // A silo may learn of the next phase before a group does, which must not answer that it has no state.
        await migration.Groups.SetAsync(
            MigrationGroups.GateOf(migrationState, MigrationStage.Closed),
            cancellationToken
        );

        // The confirmations keep calls from failing. The lease keeps out the silos that have not confirmed.
        await peers.AwaitQuietAsync().WaitAsync(cancellationToken);
        if (!await migration.Other.WriteMarkerAsync(migrationState.Epoch, isMoved: true, cancellationToken))
        {
            throw new RaftException($"Another move has marked the grain storage '{migration.Other.Name}' meanwhile.");
        }

        await Task.Delay(NonRaftStorage.LeaseEnd, migration.Time, cancellationToken);
        return migrationState.Then(RaftMovePhase.Moving);
    }

    private async Task<MigrationState> CopyAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        var gate = MigrationGroups.GateOf(
            migrationState,
            migrationState.IsOutward ? MigrationStage.Mirroring : MigrationStage.Copying
        );
        await migration.Groups.SetAsync(gate, cancellationToken);
        if (migrationState.Copied is not null)
        {
            return migrationState with { IsSettled = true };
        }

        var pass = _copy = new MigrationPass(migration)
        {
            Parallelism = migrationState.IsOutward ? MigrationPass.DefaultParallelism : CopyParallelism,
        };
        if (migrationState.IsOutward)
        {
            await migration.Groups.SweepAsync(gate, [MigrationRows.Records], cancellationToken);
        }

        var probe = new StorageProbe(migration, "copy");
        var skipped = 0L;
        await pass.VisitListedAsync(
            ListingSlotSorter.BySlotAsync(migration, cancellationToken),
            migrationState.IsOutward ? migration.Transfer.RequireKnownAsync : CopyExactAsync,
            cancellationToken
        );
        // On the way out the pass only looks, and the finish repeats it. The operator needs the commands that follow it.
        if (migrationState.IsOutward)
        {
            skipped = pass.Report.Failed;
        }
        else if (pass.Report is { Failed: > 0 } or { Pending: > 0 })
        {
            _failedCopy = pass.Report;
            throw new RaftException($"{pass.Report.Failed + pass.Report.Pending} listed states have failed.");
        }

        LogCopied(migration.Logger, migration.Provider, pass.Report.States);
        return migrationState with
        {
            IsSettled = true,
            Copied = pass.Report.States,
            Absent = pass.Report.Absent,
            Skipped = skipped,
        };

        // The finish asks about these keys.
        async Task<MigrationOutcome> CopyExactAsync(RaftStateId id, StateClass type, CancellationToken token)
        {
            if (await probe.IsGuessAsync(id, type, token))
            {
                Interlocked.Increment(ref skipped);
                return MigrationOutcome.Uncounted;
            }

            return await YieldingAsync(id, type, gate, token);
        }
    }

    private async Task<MigrationOutcome> YieldingAsync(
        RaftStateId id,
        StateClass type,
        MigrationGate gate,
        CancellationToken cancellationToken
    )
    {
        var began = migration.Time.GetTimestamp();
        var visit = await migration.Transfer.CopyBehindAsync(gate, id, type, cancellationToken);
        await RestAsync(migration.Pacer, visit, migration.Time.GetElapsedTime(began), cancellationToken);
        return visit;
    }

    private async Task<MigrationState> DrainAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        await migration.Groups.SetAsync(
            MigrationGroups.GateOf(migrationState, MigrationStage.Closed),
            cancellationToken
        );
        while (await migration.Groups.CountAsync(MigrationRows.Pending, 1, cancellationToken) > 0)
        {
            _failure = $"Changes have yet to be written to '{migration.Other.Name}'.";
            await Task.Delay(Interval, migration.Time, cancellationToken);
        }

        // A second write of the same content by a former leader's mirror would cause a needless conflict.
        await peers.AwaitQuietAsync().WaitAsync(cancellationToken);

        // The silos have also checked their counters. A setback has changed the move state, so this step then runs again.
        var isIntact =
            migrationState.Setback is null
            && (await migration.Other.ReadMarkerAsync(cancellationToken)).Turn == migrationState.FirstEpoch;
        return migrationState.Then(isIntact ? RaftMovePhase.InOther : RaftMovePhase.Moving);
    }

    private async Task<MigrationState> ReleaseAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        await migration.Other.WriteMarkerAsync(migrationState.Epoch, isMoved: false, cancellationToken);
        var gate = MigrationGroups.GateOf(migrationState, MigrationStage.Discarding);
        await migration.Groups.SetAsync(gate, cancellationToken);
        await migration.Groups.SweepAsync(
            gate,
            migrationState.HasCopies ? [] : [MigrationRows.Records, MigrationRows.Unlisted],
            cancellationToken
        );
        return migrationState with { IsSettled = true };
    }

    private async Task<MigrationState> FinishAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        var gate = MigrationGroups.GateOf(migrationState, MigrationStage.Open);
        await migration.Groups.SetAsync(gate, cancellationToken);
        await migration.Groups.SweepAsync(
            gate,
            [MigrationRows.Pending, MigrationRows.Mirrored, MigrationRows.Unlisted],
            cancellationToken
        );
        return migrationState with { IsSettled = true };
    }

    private void Fail(Exception exception)
    {
        _failure = exception.Message;
        LogFailed(migration.Logger, exception, migration.Provider);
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
