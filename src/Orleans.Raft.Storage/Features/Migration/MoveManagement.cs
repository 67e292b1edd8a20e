using System.Collections.Concurrent;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Migration;

/// <summary>The operator's commands. They check and change the move state, and then wait for the <see cref="MoveDriver"/>.</summary>
internal sealed class MoveManagement(ProviderMove move, MovePeers peers) : IRaftMoveManagement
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
        var moveState = await move.ReadMoveStateAsync(cancellationToken);
        var silos = await peers.AskAsync();
        var copy = silos.Select(static one => one.Activity?.Copy).FirstOrDefault(static one => one is not null);
        var hasRows = moveState.Phase is RaftMovePhase.Moving or RaftMovePhase.Returning;
        var skipped = hasRows ? moveState.Skipped : 0;
        var classless = new ConcurrentDictionary<(GrainType, string), RaftStateId>();
        var pending = hasRows
            ? await move.Groups.CountAsync(MoveRows.Pending, RaftMoveStatus.MaxCount, FindClassless, cancellationToken)
            : 0;
        List<RaftMoveProblem> problems =
        [
            .. classless.Values.Select(static id => new RaftMoveProblem(
                $"{id}",
                StateTypeResolver.Unknown(id).Message
            )),
            .. silos.SelectMany(static one => one.Activity?.Problems ?? [new(null, $"At present, {one.Failure}.")]),
            .. copy?.Problems ?? [],
        ];
        if (AwaitsInserts(silos))
        {
            problems.Add(new(null, AwaitedInserts));
        }

        if (skipped > 0)
        {
            problems.Add(new(null, moveState.IsOutward ? UnknownStates : SkippedKeys));
        }

        var (copied, absent) = moveState.Copied is { } all
            ? (all, moveState.Absent)
            : (copy?.States ?? 0, copy?.Absent ?? 0);
        return new()
        {
            Provider = move.Provider,
            OtherProvider = move.Other.Name,
            IsOutward = hasRows ? moveState.IsOutward : move.Declared.IsOutward,
            Phase = moveState.Phase,
            IsSettled = moveState.IsSettled,
            HasCopies = moveState.HasCopies,
            Copied = copied,
            Absent = absent,
            Skipped = skipped,
            Failed = copy?.Failed ?? 0,
            Pending = pending,
            Unlisted = hasRows ? await CountAsync(MoveRows.Unlisted, cancellationToken) : 0,
            Problems = [.. problems.Distinct().Take(MovePass.MaxProblems)],
        };

        // The mirror may not have come to them yet.
        void FindClassless(MoveAnswer page)
        {
            foreach (
                var id in MoveGroups
                    .StatesIn(page)
                    .Where(id => !move.Classes.IsKnown(id) && !move.Classes.IsLeftOut(id))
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
        var began = move.Time.GetTimestamp();
        var report = await RecheckAsync(
            move.State,
            new MoveRehearsal(move, progress).RunAsync(cancellationToken),
            cancellationToken
        );
        var writing = WriteTime * report.States / MovePass.DefaultParallelism;
        return report with { ExpectedTime = (move.Time.GetElapsedTime(began) + writing) / Pacer.LeastShare };
    }

    /// <inheritdoc/>
    public async Task<RaftMoveReport> CompareAsync(
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    )
    {
        var moveState = await move.ReadMoveStateAsync(cancellationToken);
        var isMovedIn = moveState.Phase is RaftMovePhase.InRaft && !move.Declared.IsOutward;
        var check = new MoveCheck(move, isMovedIn ? moveState : RequireComparable(moveState), progress);
        return await RecheckAsync(moveState, check.CompareAsync(cancellationToken), cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<RaftMoveReport> RepairAsync(
        IProgress<RaftMoveReport>? progress,
        bool force = false,
        CancellationToken cancellationToken = default
    )
    {
        await peers.CheckAsync().WaitAsync(cancellationToken);
        var moveState = await move.ReadMoveStateAsync(cancellationToken);
        if (force && move.Declared.IsOutward && moveState.Phase is RaftMovePhase.InRaft)
        {
            return await new MoveCheck(move, moveState, progress).RepairUnknownAsync(force, cancellationToken);
        }

        var repair = new MoveCheck(move, RequireComparable(moveState), progress).RepairAsync(force, cancellationToken);
        return await (
            moveState is { IsOutward: true, KeepsCopies: false }
                ? RecheckAsync(moveState, repair, cancellationToken)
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
        var moveState = await move.ReadMoveStateAsync(cancellationToken);
        move.MetadataStore.RequireOpen();
        return moveState.Phase is RaftMovePhase.Moving or RaftMovePhase.InRaft
            ? await new MoveCheck(move, moveState, progress).FetchAsync(state, force, cancellationToken)
            : throw Refused("States can be fetched only while Raft serves.");
    }

    /// <inheritdoc/>
    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        var moveState = await AwaitSwitchAsync(cancellationToken);
        if (moveState.Phase is RaftMovePhase.Moving)
        {
            await RemarkAsync(moveState, cancellationToken);
            return;
        }

        var isOutward = move.Declared.IsOutward;
        if (moveState.Phase != (isOutward ? RaftMovePhase.InRaft : RaftMovePhase.InOther))
        {
            throw Refused($"The states have moved to '{(isOutward ? move.Other.Name : move.Provider)}' already.");
        }

        moveState = await AwaitSettledAsync(moveState.Phase, cancellationToken);
        var marker = await CheckStartAsync(moveState, cancellationToken);
        if (moveState.HasCopies)
        {
            throw Refused(
                $"Raft keeps copies from the last move. If '{move.Other.Name}' has all states, delete the copies with "
                    + "'orleans-raft move discard', and start again. 'orleans-raft move resume' returns to them."
            );
        }

        if (!isOutward)
        {
            await new CollidingRows(move, new(move)).RequireDistinctAsync(cancellationToken);
        }

        var begun = Begin(isOutward ? RaftMovePhase.Moving : RaftMovePhase.Starting, moveState, marker);
        if (isOutward && !await move.Other.WriteMarkerAsync(begun.Epoch, isMoved: true, cancellationToken))
        {
            throw Superseded();
        }

        await TakeOverAsync(moveState, begun, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task ResumeAsync(CancellationToken cancellationToken = default)
    {
        var moveState = await AwaitSwitchAsync(cancellationToken);
        if (moveState.Phase is RaftMovePhase.Moving)
        {
            return;
        }

        if (!moveState.HasCopies)
        {
            throw Refused($"Raft keeps no copies of the states of '{move.Provider}'.");
        }

        // A move out has written all states, and another pass would overwrite what has changed there since.
        var begun = Begin(RaftMovePhase.Starting, moveState, await CheckStartAsync(moveState, cancellationToken)) with
        {
            IsOutward = moveState.IsOutward,
            Copied = moveState.IsOutward ? moveState.Copied : null,
            KeepsCopies = true,
            Setback = Platform.Current.NewGuid(),
            IsResumed = true,
        };
        await TakeOverAsync(moveState, begun, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task DiscardAsync(CancellationToken cancellationToken = default)
    {
        if (await AwaitSwitchAsync(cancellationToken) is not { Phase: RaftMovePhase.InOther, Epoch: > 0 } moveState)
        {
            throw Refused($"Raft has not handed the states over to '{move.Other.Name}'.");
        }

        // The driver repeats the epoch. A new one would end the leases under which the other storage serves.
        await ChangeAsync(moveState, moveState with { KeepsCopies = false, IsSettled = false }, cancellationToken);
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
        var moveState = await AwaitSwitchAsync(cancellationToken);
        var report = new RaftMoveReport();
        var isOutward = moveState.Phase is RaftMovePhase.Moving ? moveState.IsOutward : move.Declared.IsOutward;
        var check = new MoveCheck(move, moveState, progress);
        var goal = isOutward == ending.GoesBack ? RaftMovePhase.InRaft : RaftMovePhase.InOther;
        if (moveState.Phase is RaftMovePhase.Moving)
        {
            if (!isOutward || !ending.GoesBack)
            {
                report = await CheckEndAsync(moveState, ending, check, cancellationToken);
            }

            await SwitchAsync(moveState, goal, cancellationToken);
        }
        else if (moveState.Phase != goal)
        {
            throw ending.GoesBack
                ? Refused("The move is finished. To undo it, declare a move in the other direction, and start that.")
                : NotMoving();
        }
        else if (
            ending.GoesBack
            && moveState is { Epoch: 0, Phase: RaftMovePhase.InOther }
            && await move.Other.ReadMarkerAsync(cancellationToken) is { IsMoved: true } marker
        )
        {
            // The cluster that took the states over is lost, and the operator returns to what it had mirrored.
            await move.RequireEmptyAsync(cancellationToken);
            await ChangeAsync(moveState, Begin(goal, moveState, marker), cancellationToken);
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

    private static bool AwaitsInserts(MoveReply[] silos) => silos.Any(static one => one.Activity?.AwaitedInserts > 0);

    private Task<int> CountAsync(byte table, CancellationToken cancellationToken) =>
        move.Groups.CountAsync(table, RaftMoveStatus.MaxCount, cancellationToken);

    // A command that has gone through the listing without a failure ends the report of the states that the copy has left.
    private async Task<RaftMoveReport> RecheckAsync(
        MoveState moveState,
        Task<RaftMoveReport> command,
        CancellationToken cancellationToken
    )
    {
        var report = await command;
        if (report.Failed == 0 && moveState is { Phase: RaftMovePhase.Moving, Skipped: > 0 })
        {
            await move.UpdateAsync(
                now => now.Epoch == moveState.Epoch ? now with { Skipped = 0 } : now,
                cancellationToken
            );
        }

        return report;
    }

    private RaftException NotMoving() => Refused($"No move of '{move.Provider}' is under way.");

    private MoveState RequireComparable(MoveState moveState) =>
        moveState switch
        {
            { Phase: not RaftMovePhase.Moving } => throw NotMoving(),
            { IsOutward: true, Copied: null } => throw Refused(
                "The move has not gone through all states yet. See 'orleans-raft move status'."
            ),
            _ => moveState,
        };

    private MoveState Begin(RaftMovePhase phase, MoveState moveState, MoveMarker marker) =>
        move.MetadataStore.BeginMove(
            move.Provider,
            phase,
            Math.Max(moveState.GateEpoch, marker.Turn) + 1,
            move.Declared.IsOutward
        ) with
        {
            IsWatched = true,
        };

    private async Task TakeOverAsync(MoveState moveState, MoveState begun, CancellationToken cancellationToken)
    {
        await ChangeAsync(moveState, begun, cancellationToken);
        if ((await AwaitSwitchAsync(cancellationToken)).Phase is RaftMovePhase.InOther)
        {
            throw new RaftUnavailableException(
                $"The switch has not ended in time, so '{move.Other.Name}' serves again. The log of the control group's "
                    + "leader has the cause. Try again."
            );
        }
    }

    private async Task<RaftMoveReport> CheckEndAsync(
        MoveState moveState,
        RaftMoveEnd ending,
        MoveCheck check,
        CancellationToken cancellationToken
    )
    {
        if (ending.GoesBack)
        {
            await move.Other.RequireOfMoveAsync((ulong)moveState.FirstEpoch, cancellationToken);
            if (await CountAsync(MoveRows.Pending, cancellationToken) > 0)
            {
                if (moveState.IsWatched)
                {
                    await AwaitRepairsAsync(cancellationToken);
                }

                await CatchUpAsync(moveState, cancellationToken);
            }
        }
        else if (moveState.Copied is null)
        {
            throw Refused("Not all listed states are copied yet. 'orleans-raft move status' shows the progress.");
        }
        else if (moveState.IsOutward)
        {
            await CatchUpAsync(moveState, cancellationToken);
        }

        return await check.RequireNoLossAsync(ending, cancellationToken);
    }

    // A repair replaces any row, so the comparison must see its effect. That refuses the repairs which remain.
    private async Task AwaitRepairsAsync(CancellationToken cancellationToken)
    {
        for (var deadline = Deadline.After(CatchUpLimit, move.Time); !deadline.HasPassed; )
        {
            var pass = new MovePass(move);
            await pass.VisitAsync(
                move.Groups.ListAsync(MoveRows.Pending, cancellationToken),
                FindAsync,
                cancellationToken
            );
            if (pass.Report.Pending == 0)
            {
                return;
            }

            await HurryAsync(cancellationToken);
        }

        async Task<MoveOutcome> FindAsync(RaftStateId id, StateClass type, CancellationToken token) =>
            (await move.Groups.ReadAsync(id, token)).PendingVersion.Kind is ExpectedVersionKind.Any
                ? MoveOutcome.Pending
                : MoveOutcome.Uncounted;
    }

    // A storage that has lost the marker was restored, and has lost what was mirrored too. So all is mirrored again.
    private async Task RemarkAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        if ((await move.Other.ReadMarkerAsync(cancellationToken)).Turn < moveState.FirstEpoch)
        {
            var stage = moveState.IsOutward ? MoveStage.Mirroring : MoveStage.Copying;
            var gate = MoveGroups.GateOf(moveState, stage);
            await move.Groups.SetAsync(gate, cancellationToken);
            await move.Groups.SweepAsync(gate, [MoveRows.Records], cancellationToken);
        }

        await move.Other.WriteMarkerAsync(moveState.FirstEpoch, isMoved: true, cancellationToken);
    }

    private async Task<MoveMarker> CheckStartAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        foreach (var (silo, activity, failure) in await peers.AskAsync())
        {
            if (activity?.IsOutward != move.Declared.IsOutward)
            {
                throw Refused(
                    $"The move cannot start, because {(activity is null ? failure : $"the silo {silo} declares the other direction")}. "
                        + "Deploy the same configuration to all silos."
                );
            }
        }

        move.MetadataStore.RequireOpen();
        await move.RequireNotMovedOutAsync(cancellationToken);
        var marker = await move.Other.ReadMarkerAsync(cancellationToken);
        if (moveState is { Epoch: 0, Phase: RaftMovePhase.InOther })
        {
            await move.RequireEmptyAsync(cancellationToken);
            if (marker.IsMoved)
            {
                throw Refused(
                    $"Another Raft cluster has taken over the states of '{move.Other.Name}', which may be outdated. If that "
                        + "cluster is lost and has no backup, run 'orleans-raft move back' first."
                );
            }
        }

        return marker;
    }

    // Lets one storage serve alone.
    private async Task SwitchAsync(MoveState moveState, RaftMovePhase goal, CancellationToken cancellationToken)
    {
        if (goal is RaftMovePhase.InOther)
        {
            // Calls are paused only if the switch is likely to succeed.
            await CatchUpAsync(moveState, cancellationToken);
            await AwaitInsertsAsync(cancellationToken);
        }

        // The copy may have ended meanwhile, which changes the move state within its epoch. The check has not covered a
        // later setback, for which the driver gives the switch up.
        var next = goal is RaftMovePhase.InOther ? RaftMovePhase.Returning : goal;
        await move.UpdateAsync(
            now =>
                now.Epoch == moveState.Epoch
                    ? now.Then(next) with
                    {
                        KeepsCopies = true,
                        Setback = now.Setback == moveState.Setback ? null : now.Setback,
                    }
                    : now,
            cancellationToken
        );
        peers.Announce();
        if ((await AwaitSwitchAsync(cancellationToken)).Phase is RaftMovePhase.Moving)
        {
            throw new RaftUnavailableException(
                $"'{move.Other.Name}' lacks some changes, so Raft continues to serve. 'orleans-raft move status' "
                    + "shows what fails. If nothing does, lower the load and try again."
            );
        }
    }

    // Waits for as long as the mirror gains. Under a load it never catches up, but it is faster once calls wait.
    private async Task CatchUpAsync(MoveState moveState, CancellationToken cancellationToken)
    {
        var least = int.MaxValue;
        var deadline = default(Deadline);
        var longest = Deadline.After(PhaseTimeout, move.Time);
        do
        {
            await move.Other.RequireOfMoveAsync((ulong)moveState.FirstEpoch, cancellationToken);
            var works = await HurryAsync(cancellationToken);
            var pending = await CountAsync(MoveRows.Pending, cancellationToken);

            // Beyond the largest count, a gain cannot be seen.
            if (pending < least - (least / 10) || (pending == RaftMoveStatus.MaxCount && works && !longest.HasPassed))
            {
                least = pending;
                deadline = Deadline.After(PatienceFor(pending), move.Time);
            }
        } while (!deadline.HasPassed && move.State.Epoch == moveState.Epoch);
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

        await Task.Delay(HurryInterval, move.Time, cancellationToken);
        return !silos.Any(static one => one.Activity is { Problems: [_, ..] });
    }

    // Such states stay pending for longer than a switch may take.
    private async Task AwaitInsertsAsync(CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(MirrorInsertGate.ArrivalLimit + CatchUpLimit, move.Time);
        while (AwaitsInserts(await peers.AskAsync()))
        {
            if (deadline.HasPassed)
            {
                throw new RaftUnavailableException(
                    $"The switch cannot begin, because writes of new states to '{move.Other.Name}' keep failing. "
                        + "'orleans-raft move status' shows why. Nothing was changed."
                );
            }

            await HurryAsync(cancellationToken);
        }
    }

    private async Task ChangeAsync(MoveState from, MoveState to, CancellationToken cancellationToken)
    {
        if (!await move.TryChangeAsync(from, to, cancellationToken))
        {
            throw Superseded();
        }

        peers.Announce();
    }

    private async Task<MoveState> AwaitSwitchAsync(CancellationToken cancellationToken)
    {
        await move.ReadMoveStateAsync(cancellationToken);
        return await AwaitAsync(static moveState => !moveState.IsSwitching, cancellationToken);
    }

    private async Task<MoveState> AwaitSettledAsync(RaftMovePhase phase, CancellationToken cancellationToken)
    {
        var settled = await AwaitAsync(moveState => moveState.IsSettled || moveState.Phase != phase, cancellationToken);
        return settled.Phase == phase ? settled : throw Superseded();
    }

    private async Task<MoveState> AwaitAsync(Func<MoveState, bool> isSo, CancellationToken cancellationToken)
    {
        var moveState = move.State;
        return await Deadline
            .After(PhaseTimeout, move.Time)
            .UntilAsync(() => isSo(moveState = move.State), Interval, cancellationToken)
            ? moveState
            : throw new OutcomeUnknownException(
                $"The move has not completed the phase {moveState.Phase} within {PhaseTimeout}, and keeps trying. See "
                    + "'orleans-raft move status'."
            );
    }
}
