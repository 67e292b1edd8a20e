using System.Collections.Concurrent;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Migration;

/// <summary>The operator's commands. They check and change the move state, and then wait for the <see cref="MigrationDriver"/>.</summary>
internal sealed class MigrationManagement(ProviderMigration migration, MigrationPeers peers) : IRaftMoveManagement
{
    private const string AwaitedInserts =
        "The write of a new state to the other storage has an unknown outcome. The state stays pending until that write "
        + "has arrived, or for a minute.";

    private const string SkippedKeys =
        "The copy has skipped keys that the other storage may have changed. 'orleans-raft move rehearse' names those "
        + "that still need a rule, and 'orleans-raft move finish' copies the others.";

    private const string UnknownStates =
        "The other storage has had states that Raft lacks, or that could not be checked. 'orleans-raft move compare' "
        + "names those that remain, and what to do.";

    // What the estimate assumes for the read and the command with which a busy group takes a copy.
    private static readonly TimeSpan WriteTime = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan CatchUpLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan HurryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PhaseTimeout = TimeSpan.FromMinutes(30);
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    /// <inheritdoc/>
    public async Task<RaftMoveStatus> GetStatusAsync(CancellationToken cancellationToken = default)
    {
        var migrationState = await migration.ReadMigrationStateAsync(cancellationToken);
        var silos = await peers.AskAsync();
        var copy = silos.Select(static one => one.Activity?.Copy).FirstOrDefault(static one => one is not null);
        var hasRows = migrationState.Phase is RaftMovePhase.Moving or RaftMovePhase.Returning;
        var skipped = hasRows ? migrationState.Skipped : 0;
        var classless = new ConcurrentDictionary<(GrainType, string), RaftStateId>();
        var pending = hasRows
            ? await migration.Groups.CountAsync(
                MigrationRows.Pending,
                RaftMoveStatus.MaxCount,
                FindClassless,
                cancellationToken
            )
            : 0;
        return new()
        {
            Provider = migration.Provider,
            OtherProvider = migration.Other.Name,
            IsOutward = hasRows ? migrationState.IsOutward : migration.Declared.IsOutward,
            Phase = migrationState.Phase,
            IsSettled = migrationState.IsSettled,
            HasCopies = migrationState.HasCopies,
            Copied = migrationState.Copied ?? copy?.States ?? 0,
            Absent = migrationState.Copied is null ? copy?.Absent ?? 0 : migrationState.Absent,
            Skipped = skipped,
            Failed = copy?.Failed ?? 0,
            Pending = pending,
            Unlisted = hasRows ? await CountAsync(MigrationRows.Unlisted, cancellationToken) : 0,
            Problems =
            [
                .. classless
                    .Values.Select(static id => new RaftMoveProblem($"{id}", StateTypeResolver.Unknown(id).Message))
                    .Concat(
                        silos.SelectMany(static one =>
                            one.Activity?.Problems ?? [new(null, $"At present, {one.Failure}.")]
                        )
                    )
                    .Concat(copy?.Problems ?? [])
                    .Concat(AwaitsInserts(silos) ? [new(null, AwaitedInserts)] : [])
                    .Concat(skipped > 0 ? [new(null, migrationState.IsOutward ? UnknownStates : SkippedKeys)] : [])
                    .Distinct()
                    .Take(MigrationPass.MaxProblems),
            ],
        };

        // The mirror may not have come to them yet.
        void FindClassless(MigrationAnswer page)
        {
            foreach (
                var id in MigrationGroups
                    .StatesIn(page)
                    .Where(id => !migration.Classes.IsKnown(id) && !migration.Classes.IsLeftOut(id))
            )
            {
                classless.TryAdd((id.GrainId.Type, id.StateName), id);
            }
        }
    }

    /// <inheritdoc/>
    public async Task<RaftMoveReport> RehearseAsync(
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    )
    {
        var began = migration.Time.GetTimestamp();
        var report = await RecheckAsync(
            migration.State,
            new MigrationRehearsal(migration, progress).RunAsync(cancellationToken),
            cancellationToken
        );
        var writing = WriteTime * report.States / MigrationPass.DefaultParallelism;
        return report with { ExpectedTime = (migration.Time.GetElapsedTime(began) + writing) / Pacer.LeastShare };
    }

    /// <inheritdoc/>
    public async Task<RaftMoveReport> CompareAsync(
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    )
    {
        var migrationState = await migration.ReadMigrationStateAsync(cancellationToken);
        var isMovedIn = migrationState.Phase is RaftMovePhase.InRaft && !migration.Declared.IsOutward;
        var check = new MigrationCheck(
            migration,
            isMovedIn ? migrationState : RequireComparable(migrationState),
            progress
        );
        return await RecheckAsync(migrationState, check.CompareAsync(cancellationToken), cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<RaftMoveReport> RepairAsync(
        IProgress<RaftMoveReport>? progress,
        bool force = false,
        CancellationToken cancellationToken = default
    )
    {
        await peers.CheckAsync().WaitAsync(cancellationToken);
        var migrationState = await migration.ReadMigrationStateAsync(cancellationToken);
        if (force && migration.Declared.IsOutward && migrationState.Phase is RaftMovePhase.InRaft)
        {
            return await new MigrationCheck(migration, migrationState, progress).RepairUnknownAsync(
                force,
                cancellationToken
            );
        }

        var repair = new MigrationCheck(migration, RequireComparable(migrationState), progress).RepairAsync(
            force,
            cancellationToken
        );
        return await (
            migrationState is { IsOutward: true, KeepsCopies: false }
                ? RecheckAsync(migrationState, repair, cancellationToken)
                : repair
        );
    }

    /// <inheritdoc/>
    public async Task<RaftMoveReport> FetchAsync(
        RaftStateId? state,
        IProgress<RaftMoveReport>? progress,
        bool force = false,
        CancellationToken cancellationToken = default
    )
    {
        var migrationState = await migration.ReadMigrationStateAsync(cancellationToken);
        migration.MetadataStore.RequireOpen();
        return migrationState.Phase is RaftMovePhase.Moving or RaftMovePhase.InRaft
            ? await new MigrationCheck(migration, migrationState, progress).FetchAsync(state, force, cancellationToken)
            : throw Refused("States can be fetched only while Raft serves.");
    }

    /// <inheritdoc/>
    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        var migrationState = await AwaitSwitchAsync(cancellationToken);
        if (migrationState.Phase is RaftMovePhase.Moving)
        {
            await RemarkAsync(migrationState, cancellationToken);
            return;
        }

        var isOutward = migration.Declared.IsOutward;
        if (migrationState.Phase != (isOutward ? RaftMovePhase.InRaft : RaftMovePhase.InOther))
        {
            throw Refused(
                $"The states have moved to '{(isOutward ? migration.Other.Name : migration.Provider)}' already."
            );
        }

        migrationState = await AwaitSettledAsync(migrationState.Phase, cancellationToken);
        var marker = await CheckStartAsync(migrationState, cancellationToken);
        if (migrationState.HasCopies)
        {
            throw Refused(
                $"Raft keeps copies from the last move. If '{migration.Other.Name}' has all states, delete the copies with "
                    + "'orleans-raft move discard', and start again. 'orleans-raft move resume' returns to them."
            );
        }

        await (
            isOutward
                ? Task.CompletedTask
                : new CollidingRows(migration, new(migration)).RequireDistinctAsync(cancellationToken)
        );
        var begun = Begin(isOutward ? RaftMovePhase.Moving : RaftMovePhase.Starting, migrationState, marker);
        if (isOutward && !await migration.Other.WriteMarkerAsync(begun.Epoch, isMoved: true, cancellationToken))
        {
            throw Superseded();
        }

        await TakeOverAsync(migrationState, begun, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task ResumeAsync(CancellationToken cancellationToken = default)
    {
        var migrationState = await AwaitSwitchAsync(cancellationToken);
        if (migrationState.Phase is RaftMovePhase.Moving)
        {
            return;
        }

        if (!migrationState.HasCopies)
        {
            throw Refused($"Raft keeps no copies of the states of '{migration.Provider}'.");
        }

        // A move out has written all states, and another pass would overwrite what has changed there since.
        var begun = Begin(
            RaftMovePhase.Starting,
            migrationState,
            await CheckStartAsync(migrationState, cancellationToken)
        ) with
        {
            IsOutward = migrationState.IsOutward,
            Copied = migrationState.IsOutward ? migrationState.Copied : null,
            KeepsCopies = true,
            Setback = Platform.Current.NewGuid(),
            IsResumed = true,
        };
        await TakeOverAsync(migrationState, begun, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task DiscardAsync(CancellationToken cancellationToken = default)
    {
        if (
            await AwaitSwitchAsync(cancellationToken) is not { Phase: RaftMovePhase.InOther, Epoch: > 0 } migrationState
        )
        {
            throw Refused($"Raft has not handed the states over to '{migration.Other.Name}'.");
        }

        // The driver repeats the epoch. A new one would end the leases under which the other storage serves.
        await ChangeAsync(
            migrationState,
            migrationState with
            {
                KeepsCopies = false,
                IsSettled = false,
            },
            cancellationToken
        );
        if ((await AwaitSettledAsync(RaftMovePhase.InOther, cancellationToken)).HasCopies)
        {
            throw Superseded();
        }
    }

    /// <inheritdoc/>
    public Task BackAsync(CancellationToken cancellationToken = default) =>
        EndAsync(new() { GoesBack = true }, progress: null, cancellationToken);

    /// <inheritdoc/>
    public Task FinishAsync(bool allowUnlisted = false, CancellationToken cancellationToken = default) =>
        EndAsync(new() { AllowUnlisted = allowUnlisted }, progress: null, cancellationToken);

    /// <inheritdoc/>
    public async Task<RaftMoveReport> EndAsync(
        RaftMoveEnd ending,
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(ending);
        ArgumentOutOfRangeException.ThrowIfNegative(ending.AcceptedLosses);
        var migrationState = await AwaitSwitchAsync(cancellationToken);
        var report = new RaftMoveReport();
        var isOutward =
            migrationState.Phase is RaftMovePhase.Moving ? migrationState.IsOutward : migration.Declared.IsOutward;
        var check = new MigrationCheck(migration, migrationState, progress);
        var goal = isOutward == ending.GoesBack ? RaftMovePhase.InRaft : RaftMovePhase.InOther;
        if (migrationState.Phase is RaftMovePhase.Moving)
        {
            if (!isOutward || !ending.GoesBack)
            {
                report = await CheckEndAsync(migrationState, ending, check, cancellationToken);
            }

            await SwitchAsync(migrationState, goal, cancellationToken);
        }
        else if (migrationState.Phase != goal)
        {
            throw ending.GoesBack
                ? Refused("The move is finished. To undo it, declare a move in the other direction, and start that.")
                : NotMoving();
        }
        else if (
            ending.GoesBack
            && migrationState is { Epoch: 0, Phase: RaftMovePhase.InOther }
            && await migration.Other.ReadMarkerAsync(cancellationToken) is { IsMoved: true } marker
        )
        {
            // The cluster that took the states over is lost, and the operator returns to what it had mirrored.
            await migration.RequireEmptyAsync(cancellationToken);
            await ChangeAsync(migrationState, Begin(goal, migrationState, marker), cancellationToken);
        }

        await AwaitSettledAsync(goal, cancellationToken);
        if (goal is RaftMovePhase.InRaft)
        {
            check.Shared.LogPhantoms();
        }
        else
        {
            await peers.AwaitETagsAsync().WaitAsync(cancellationToken);
        }

        return report;
    }

    internal static RaftException Refused(string reason) => new($"{reason} Nothing was changed.");

    internal static RaftException Superseded() =>
        new("Another command has changed the move meanwhile. Check its status.");

    // How long the pending states may take to become a tenth fewer.
    private static TimeSpan PatienceFor(int pending) =>
        pending switch
        {
            < 10 => TimeSpan.Zero,
            < 2_000 => TimeSpan.FromSeconds(4),
            _ => CatchUpLimit,
        };

    private static bool AwaitsInserts(MigrationReply[] silos) =>
        silos.Any(static one => one.Activity?.AwaitedInserts > 0);

    private Task<int> CountAsync(byte table, CancellationToken cancellationToken) =>
        migration.Groups.CountAsync(table, RaftMoveStatus.MaxCount, cancellationToken);

    // A command that has gone through the listing without a failure ends the report of the states that the copy has left.
    private async Task<RaftMoveReport> RecheckAsync(
        MigrationState migrationState,
        Task<RaftMoveReport> command,
        CancellationToken cancellationToken
    )
    {
        var report = await command;
        if (report.Failed == 0 && migrationState is { Phase: RaftMovePhase.Moving, Skipped: > 0 })
        {
            await migration.UpdateAsync(
                now => now.Epoch == migrationState.Epoch ? now with { Skipped = 0 } : now,
                cancellationToken
            );
        }

        return report;
    }

    private RaftException NotMoving() => Refused($"No move of '{migration.Provider}' is under way.");

    private MigrationState RequireComparable(MigrationState migrationState) =>
        migrationState switch
        {
            { Phase: not RaftMovePhase.Moving } => throw NotMoving(),
            { IsOutward: true, Copied: null } => throw Refused(
                "The move has not gone through all states yet. See 'orleans-raft move status'."
            ),
            _ => migrationState,
        };

    private MigrationState Begin(RaftMovePhase phase, MigrationState migrationState, MoveMarker marker) =>
        migration.MetadataStore.BeginMigration(
            migration.Provider,
            phase,
            Math.Max(migrationState.GateEpoch, marker.Turn) + 1,
            migration.Declared.IsOutward
        ) with
        {
            IsWatched = true,
        };

    private async Task TakeOverAsync(
        MigrationState migrationState,
        MigrationState begun,
        CancellationToken cancellationToken
    )
    {
        await ChangeAsync(migrationState, begun, cancellationToken);
        if ((await AwaitSwitchAsync(cancellationToken)).Phase is RaftMovePhase.InOther)
        {
            throw new RaftUnavailableException(
                $"The switch has not ended in time, so '{migration.Other.Name}' serves again. The log of the control group's "
                    + "leader has the cause. Try again."
            );
        }
    }

    private async Task<RaftMoveReport> CheckEndAsync(
        MigrationState migrationState,
        RaftMoveEnd ending,
        MigrationCheck check,
        CancellationToken cancellationToken
    )
    {
        if (ending.GoesBack)
        {
            await migration.Other.RequireOfMigrationAsync((ulong)migrationState.FirstEpoch, cancellationToken);
            if (await CountAsync(MigrationRows.Pending, cancellationToken) > 0)
            {
                await (migrationState.IsWatched ? AwaitRepairsAsync(cancellationToken) : Task.CompletedTask);
                await CatchUpAsync(migrationState, cancellationToken);
            }
        }
        else if (migrationState.Copied is null)
        {
            throw Refused("Not all listed states are copied yet. 'orleans-raft move status' shows the progress.");
        }
        else if (migrationState.IsOutward)
        {
            await CatchUpAsync(migrationState, cancellationToken);
        }

        return await check.RequireNoLossAsync(ending, cancellationToken);
    }

    // A repair replaces any row, so the comparison must see its effect. That refuses the repairs which remain.
    private async Task AwaitRepairsAsync(CancellationToken cancellationToken)
    {
        for (var deadline = Deadline.After(CatchUpLimit, migration.Time); !deadline.HasPassed; )
        {
            var pass = new MigrationPass(migration);
            await pass.VisitAsync(
                migration.Groups.ListAsync(MigrationRows.Pending, cancellationToken),
                FindAsync,
                cancellationToken
            );
            if (pass.Report.Pending == 0)
            {
                return;
            }

            await HurryAsync(cancellationToken);
        }

        async Task<MigrationOutcome> FindAsync(RaftStateId id, StateClass type, CancellationToken token) =>
            (await migration.Groups.ReadAsync(id, token)).PendingVersion.Kind is ExpectedVersionKind.Any
                ? MigrationOutcome.Pending
                : MigrationOutcome.Uncounted;
    }

    // A storage that has lost the marker was restored, and has lost what was mirrored too. So all is mirrored again.
    private async Task RemarkAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        if ((await migration.Other.ReadMarkerAsync(cancellationToken)).Turn < migrationState.FirstEpoch)
        {
            var stage = migrationState.IsOutward ? MigrationStage.Mirroring : MigrationStage.Copying;
            var gate = MigrationGroups.GateOf(migrationState, stage);
            await migration.Groups.SetAsync(gate, cancellationToken);
            await migration.Groups.SweepAsync(gate, [MigrationRows.Records], cancellationToken);
        }

        await migration.Other.WriteMarkerAsync(migrationState.FirstEpoch, isMoved: true, cancellationToken);
    }

    private async Task<MoveMarker> CheckStartAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        foreach (var (silo, activity, failure) in await peers.AskAsync())
        {
            if (activity?.IsOutward != migration.Declared.IsOutward)
            {
                throw Refused(
                    $"The move cannot start, because {(activity is null ? failure : $"the silo {silo} declares the other direction")}. "
                        + "Deploy the same configuration to all silos."
                );
            }
        }

        migration.MetadataStore.RequireOpen();
        await migration.RequireNotMovedOutAsync(cancellationToken);
        var marker = await migration.Other.ReadMarkerAsync(cancellationToken);
        if (migrationState is { Epoch: 0, Phase: RaftMovePhase.InOther })
        {
            await migration.RequireEmptyAsync(cancellationToken);
            if (marker.IsMoved)
            {
                throw Refused(
                    $"Another Raft cluster has taken over the states of '{migration.Other.Name}', which may be outdated. If that "
                        + "cluster is lost and has no backup, run 'orleans-raft move back' first."
                );
            }
        }

        return marker;
    }

    // Lets one storage serve alone.
    private async Task SwitchAsync(
        MigrationState migrationState,
        RaftMovePhase goal,
        CancellationToken cancellationToken
    )
    {
        if (goal is RaftMovePhase.InOther)
        {
            // Calls are paused only if the switch is likely to succeed.
            await CatchUpAsync(migrationState, cancellationToken);
            await AwaitInsertsAsync(cancellationToken);
        }

        // The copy may have ended meanwhile, which changes the move state within its epoch. The check has not covered a
        // later setback, for which the driver gives the switch up.
        var next = goal is RaftMovePhase.InOther ? RaftMovePhase.Returning : goal;
        await migration.UpdateAsync(
            now =>
                now.Epoch == migrationState.Epoch
                    ? now.Then(next) with
                    {
                        KeepsCopies = true,
                        Setback = now.Setback == migrationState.Setback ? null : now.Setback,
                    }
                    : now,
            cancellationToken
        );
        peers.Announce();
        if ((await AwaitSwitchAsync(cancellationToken)).Phase is RaftMovePhase.Moving)
        {
            throw new RaftUnavailableException(
                $"'{migration.Other.Name}' lacks some changes, so Raft continues to serve. 'orleans-raft move status' "
                    + "shows what fails. If nothing does, lower the load and try again."
            );
        }
    }

    // Waits for as long as the mirror gains. Under a load it never catches up, but it is faster once calls wait.
    private async Task CatchUpAsync(MigrationState migrationState, CancellationToken cancellationToken)
    {
        var least = int.MaxValue;
        var deadline = default(Deadline);
        var longest = Deadline.After(PhaseTimeout, migration.Time);
        do
        {
            await migration.Other.RequireOfMigrationAsync((ulong)migrationState.FirstEpoch, cancellationToken);
            var works = await HurryAsync(cancellationToken);
            var pending = await CountAsync(MigrationRows.Pending, cancellationToken);

            // Beyond the largest count, a gain cannot be seen.
            if (pending < least - (least / 10) || (pending == RaftMoveStatus.MaxCount && works && !longest.HasPassed))
            {
                least = pending;
                deadline = Deadline.After(PatienceFor(pending), migration.Time);
            }
        } while (!deadline.HasPassed && migration.State.Epoch == migrationState.Epoch);
    }

    // Gives the mirrors a moment without rest. Returns false if a silo reports a failure.
    private async Task<bool> HurryAsync(CancellationToken cancellationToken)
    {
        // A leader without the move would never end the switch.
        var silos = await peers.HurryAsync();
        if (Array.Find(silos, static one => one.IsUndeclared)?.Failure is { } failure)
        {
            throw Refused($"The switch cannot begin, because {failure}. Deploy the same configuration to all silos.");
        }

        await Task.Delay(HurryInterval, migration.Time, cancellationToken);
        return !silos.Any(static one => one.Activity is { Problems: [_, ..] });
    }

    // Such states stay pending for longer than a switch may take.
    private async Task AwaitInsertsAsync(CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(MirrorInsertGate.ArrivalLimit + CatchUpLimit, migration.Time);
        while (AwaitsInserts(await peers.AskAsync()))
        {
            if (deadline.HasPassed)
            {
                throw new RaftUnavailableException(
                    $"The switch cannot begin, because writes of new states to '{migration.Other.Name}' keep failing. "
                        + "'orleans-raft move status' shows why. Nothing was changed."
                );
            }

            await HurryAsync(cancellationToken);
        }
    }

    private async Task ChangeAsync(MigrationState from, MigrationState to, CancellationToken cancellationToken)
    {
        if (!await migration.TryChangeAsync(from, to, cancellationToken))
        {
            throw Superseded();
        }

        peers.Announce();
    }

    private async Task<MigrationState> AwaitSwitchAsync(CancellationToken cancellationToken)
    {
        await migration.ReadMigrationStateAsync(cancellationToken);
        return await AwaitAsync(static migrationState => !migrationState.IsSwitching, cancellationToken);
    }

    private async Task<MigrationState> AwaitSettledAsync(RaftMovePhase phase, CancellationToken cancellationToken)
    {
        var settled = await AwaitAsync(
            migrationState => migrationState.IsSettled || migrationState.Phase != phase,
            cancellationToken
        );
        return settled.Phase == phase ? settled : throw Superseded();
    }

    private async Task<MigrationState> AwaitAsync(Func<MigrationState, bool> isSo, CancellationToken cancellationToken)
    {
        var migrationState = migration.State;
        return await Deadline
            .After(PhaseTimeout, migration.Time)
            .UntilAsync(() => isSo(migrationState = migration.State), Interval, cancellationToken)
            ? migrationState
            : throw new OutcomeUnknownException(
                $"The move has not completed the phase {migrationState.Phase} within {PhaseTimeout}, and keeps trying. See "
                    + "'orleans-raft move status'."
            );
    }
}
