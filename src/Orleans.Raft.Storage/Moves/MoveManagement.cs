using Orleans.Raft.Storage.Notes;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Moves;

/// <summary>The operator's commands. They check and change the note, and then wait for the <see cref="MoveDriver"/>.</summary>
internal sealed class MoveManagement(ProviderMove move, MovePeers peers) : IRaftMoveManagement
{
    private const string AwaitedInserts =
        "The write of a new state to the other storage has an unknown outcome. The state stays pending until that write "
        + "has arrived, or for a minute.";

    // What the estimate assumes for the read and the command with which a busy group takes a copy.
    private static readonly TimeSpan WriteTime = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan CatchUpLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan HurryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StepLimit = TimeSpan.FromMinutes(30);
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    /// <inheritdoc/>
    public async Task<RaftMoveStatus> GetStatusAsync(CancellationToken cancellationToken = default)
    {
        var (note, silos) = (await move.ReadNoteAsync(cancellationToken), await peers.AskAsync());
        var copy = silos.Select(static one => one.Activity?.Copy).FirstOrDefault(static one => one is not null);
        var hasRows = note.Phase is RaftMovePhase.Moving or RaftMovePhase.Returning;
        return new()
        {
            Provider = move.Provider,
            OtherProvider = move.Other.Name,
            IsOutward = hasRows ? note.IsOutward : move.Declared.IsOutward,
            Phase = note.Phase,
            IsSettled = note.IsSettled,
            Copied = note.Copied ?? copy?.States ?? 0,
            Absent = note.Copied is null ? copy?.Absent ?? 0 : note.Absent,
            Failed = copy?.Failed ?? 0,
            Pending = hasRows ? await CountAsync(MoveRows.Pending, cancellationToken) : 0,
            Unlisted = hasRows ? await CountAsync(MoveRows.Unlisted, cancellationToken) : 0,
            Problems =
            [
                .. silos
                    .SelectMany(static one => one.Activity?.Problems ?? [new(null, $"At present, {one.Failure}.")])
                    .Concat(copy?.Problems ?? [])
                    .Concat(AwaitsInserts(silos) ? [new(null, AwaitedInserts)] : [])
                    .Distinct()
                    .Take(MovePass.MaxProblems),
            ],
        };
    }

    /// <inheritdoc/>
    public async Task<RaftMoveReport> RehearseAsync(
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    )
    {
        var (pass, began) = (new MovePass(move, progress), move.Time.GetTimestamp());
        if (move.Declared.IsOutward)
        {
            await RequireLevelAsync(cancellationToken);
            var records = move.Groups.ListAsync(MoveRows.Records, cancellationToken);
            await pass.VisitAsync(records, move.Transfer.RehearseOutAsync, cancellationToken);
            await pass.VisitListedAsync(move.Transfer.RequireKnownAsync, cancellationToken);
        }
        else
        {
            await pass.VisitListedAsync(move.Transfer.RehearseAsync, cancellationToken);
        }

        var writing = WriteTime * pass.Report.States / MovePass.DefaultParallelism;
        return pass.Report with
        {
            ExpectedTime = (1 + MoveDriver.RestFactor) * (move.Time.GetElapsedTime(began) + writing),
        };
    }

    /// <inheritdoc/>
    public async Task<RaftMoveReport> CompareAsync(
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    )
    {
        var (note, pass) = (await RequireMovingAsync(cancellationToken), new MovePass(move, progress));
        if (note is { IsOutward: true, Copied: null })
        {
            throw new RaftException("The move has not gone through all states yet. See 'orleans-raft move status'.");
        }

        var records = move.Groups.ListAsync(MoveRows.Records, cancellationToken);
        await pass.VisitAsync(records, move.Transfer.CompareAsync, cancellationToken);
        await pass.VisitListedAsync(
            note.IsOutward ? move.Transfer.RequireKnownAsync : move.Transfer.FindUncopiedAsync,
            cancellationToken
        );
        return (await move.ReadNoteAsync(cancellationToken)).Turn == note.Turn ? pass.Report : throw Superseded();
    }

    /// <inheritdoc/>
    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        await RequireLevelAsync(cancellationToken);
        var note = await AwaitSwitchAsync(cancellationToken);
        if (note.Phase is RaftMovePhase.Moving)
        {
            await RemarkAsync(note, cancellationToken);
            return;
        }

        var isOutward = move.Declared.IsOutward;
        if (note.Phase != (isOutward ? RaftMovePhase.InRaft : RaftMovePhase.InOther))
        {
            throw Refused($"The states have moved to '{(isOutward ? move.Other.Name : move.Provider)}' already.");
        }

        note =
            await AwaitAsync(now => now.IsSettled || now.Turn != note.Turn, cancellationToken) is var settled
            && settled.Turn == note.Turn
                ? settled
                : throw Superseded();
        var marker = await CheckStartAsync(note, cancellationToken);
        var turn = Math.Max(note.Turn, marker.Turn) + 1;
        var begun = move.Ledger.BeginMove(
            move.Provider,
            isOutward ? RaftMovePhase.Moving : RaftMovePhase.Starting,
            turn,
            isOutward
        );
        if (isOutward && !await move.Other.MarkAsync(turn, isMoved: true, cancellationToken))
        {
            throw Superseded();
        }

        await ChangeAsync(note, begun, cancellationToken);
        if ((await AwaitSwitchAsync(cancellationToken)).Phase is RaftMovePhase.InOther)
        {
            throw new RaftUnavailableException(
                $"The switch has not ended in time, so '{move.Other.Name}' serves again. The log of the control group's "
                    + "leader has the cause. Start again."
            );
        }
    }

    /// <inheritdoc/>
    public async Task BackAsync(CancellationToken cancellationToken = default)
    {
        await RequireLevelAsync(cancellationToken);
        var note = await AwaitSwitchAsync(cancellationToken);
        var origin =
            (note.Phase is RaftMovePhase.Moving ? note.IsOutward : move.Declared.IsOutward)
                ? RaftMovePhase.InRaft
                : RaftMovePhase.InOther;
        if (note.Phase is RaftMovePhase.Moving)
        {
            await EndAsync(note, origin, cancellationToken);
        }
        else if (note.Phase != origin)
        {
            throw Refused("The move is finished. To undo it, declare a move in the other direction, and start that.");
        }
        else if (
            note is { Turn: 0, Phase: RaftMovePhase.InOther }
            && await move.Other.ReadMarkerAsync(cancellationToken) is { IsMoved: true } marker
        )
        {
            // The cluster that took the states over is lost, and the operator returns to what it had mirrored.
            await move.RequireEmptyAsync(cancellationToken);
            await ChangeAsync(
                note,
                move.Ledger.BeginMove(move.Provider, origin, marker.Turn + 1, isOutward: false),
                cancellationToken
            );
        }

        await AwaitSettledAsync(origin, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task FinishAsync(bool allowUnlisted = false, CancellationToken cancellationToken = default)
    {
        var note = await AwaitSwitchAsync(cancellationToken);
        var goal =
            (note.Phase is RaftMovePhase.Moving ? note.IsOutward : move.Declared.IsOutward)
                ? RaftMovePhase.InOther
                : RaftMovePhase.InRaft;
        if (note.Phase != goal)
        {
            note = await RequireMovingAsync(cancellationToken);
            if (note.Copied is null)
            {
                throw Refused("Not all listed states are copied yet. 'orleans-raft move status' shows the progress.");
            }

            if (!allowUnlisted && await CountAsync(MoveRows.Unlisted, cancellationToken) is > 0 and var unlisted)
            {
                throw Refused(
                    $"Grains have read {unlisted} states that the listing lacks, so others may be missing too, and would "
                        + $"stay behind in '{move.Other.Name}'. Correct the listing, go back and start again, or allow it."
                );
            }

            await EndAsync(note, goal, cancellationToken);
        }

        await AwaitSettledAsync(goal, cancellationToken);
    }

    private static RaftException Refused(string reason) => new($"{reason} Nothing was changed.");

    private static RaftException Superseded() =>
        new("Another command has changed the move meanwhile. Check its status.");

    // How long the pending states may take to become a tenth fewer.
    private static TimeSpan PatienceFor(int pending) =>
        pending switch
        {
            < 10 => TimeSpan.Zero,
            < 2_000 => TimeSpan.FromSeconds(4),
            _ => CatchUpLimit,
        };

    private static bool AwaitsInserts((string Silo, MoveActivity? Activity, string Failure)[] silos) =>
        silos.Any(static one => one.Activity?.AwaitedInserts > 0);

    private Task<int> CountAsync(byte table, CancellationToken cancellationToken) =>
        move.Groups.CountAsync(table, RaftMoveStatus.MaxCount, cancellationToken);

    private async Task RequireLevelAsync(CancellationToken cancellationToken)
    {
        if (!await move.Ledger.ReachesLevelAsync(FeatureLevels.Moves, cancellationToken))
        {
            throw Refused(
                $"A move needs feature level {FeatureLevels.Moves}. Run this release on all silos, and finish the upgrade."
            );
        }
    }

    private async Task<MoveNote> RequireMovingAsync(CancellationToken cancellationToken) =>
        await move.ReadNoteAsync(cancellationToken) is { Phase: RaftMovePhase.Moving } note
            ? note
            : throw Refused($"No move of '{move.Provider}' is under way.");

    // A storage that has lost the marker was restored, and has lost what was mirrored too. So all is mirrored again.
    private async Task RemarkAsync(MoveNote note, CancellationToken cancellationToken)
    {
        if ((await move.Other.ReadMarkerAsync(cancellationToken)).Turn < note.FirstTurn)
        {
            var stage = note.IsOutward ? MoveStage.Mirroring : MoveStage.Copying;
            var gate = new MoveGate(stage, (ulong)note.Turn, (ulong)note.FirstTurn);
            await move.Groups.SetAsync(gate, cancellationToken);
            await move.Groups.SweepAsync(gate, [MoveRows.Records], cancellationToken);
        }

        await move.Other.MarkAsync(note.FirstTurn, isMoved: true, cancellationToken);
    }

    private async Task<MoveMarker> CheckStartAsync(MoveNote note, CancellationToken cancellationToken)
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

        move.Ledger.RequireOpen();
        await move.RequireNotMovedOutAsync(cancellationToken);
        var marker = await move.Other.ReadMarkerAsync(cancellationToken);
        if (note is { Turn: 0, Phase: RaftMovePhase.InOther })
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
    private async Task EndAsync(MoveNote note, RaftMovePhase goal, CancellationToken cancellationToken)
    {
        if (goal is RaftMovePhase.InOther)
        {
            // Calls are paused only if the switch is likely to succeed.
            await CatchUpAsync(note, cancellationToken);
            await AwaitInsertsAsync(cancellationToken);
        }

        // The copy may have ended meanwhile, which changes the note within its turn.
        var next = goal is RaftMovePhase.InOther ? RaftMovePhase.Returning : goal;
        await move.Ledger.ChangeAsync(
            all =>
                all.MoveOf(move.Provider) is { } now && now.Turn == note.Turn
                    ? all.WithMove(move.Provider, now.Then(next))
                    : all,
            cancellationToken
        );
        peers.Announce();
        if ((await AwaitSwitchAsync(cancellationToken)).Phase is RaftMovePhase.Moving)
        {
            throw new RaftUnavailableException(
                $"'{move.Other.Name}' has not got all changes in time, so Raft serves again. 'orleans-raft move status' "
                    + "shows what fails. If nothing does, lower the load and try again."
            );
        }
    }

    // Waits for as long as the mirror gains. Under a load it never catches up, but it is faster once calls wait.
    private async Task CatchUpAsync(MoveNote note, CancellationToken cancellationToken)
    {
        var (least, deadline, longest) = (int.MaxValue, default(Deadline), Deadline.After(StepLimit, move.Time));
        do
        {
            await move.Other.RequireOfMoveAsync((ulong)note.FirstTurn, cancellationToken);
            var works = await HurryAsync(cancellationToken);
            var pending = await CountAsync(MoveRows.Pending, cancellationToken);

            // Beyond the largest count, a gain cannot be seen.
            if (pending < least - (least / 10) || (pending == RaftMoveStatus.MaxCount && works && !longest.HasPassed))
            {
                (least, deadline) = (pending, Deadline.After(PatienceFor(pending), move.Time));
            }
        } while (!deadline.HasPassed && move.Note.Turn == note.Turn);
    }

    // Gives the mirrors a moment without rest. Returns false if a silo reports a failure.
    private async Task<bool> HurryAsync(CancellationToken cancellationToken)
    {
        // A leader without the move would never end the switch.
        var silos = await peers.HurryAsync();
        if (Array.Find(silos, static one => MovePeers.IsUndeclared(one.Failure)).Failure is { } failure)
        {
            throw Refused($"The switch cannot begin, because {failure}. Deploy the same configuration to all silos.");
        }

        await Task.Delay(HurryInterval, move.Time, cancellationToken);
        return !silos.Any(static one => one.Activity is { Problems: [_, ..] });
    }

    // Such states stay pending for longer than a switch may take.
    private async Task AwaitInsertsAsync(CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(MirrorInserts.ArrivalLimit + CatchUpLimit, move.Time);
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

    private async Task ChangeAsync(MoveNote from, MoveNote to, CancellationToken cancellationToken)
    {
        if (!await move.TryChangeAsync(from, to, cancellationToken))
        {
            throw Superseded();
        }

        peers.Announce();
    }

    private async Task<MoveNote> AwaitSwitchAsync(CancellationToken cancellationToken)
    {
        await move.ReadNoteAsync(cancellationToken);
        return await AwaitAsync(
            static note => note.Phase is not (RaftMovePhase.Starting or RaftMovePhase.Returning),
            cancellationToken
        );
    }

    private async Task AwaitSettledAsync(RaftMovePhase phase, CancellationToken cancellationToken)
    {
        if ((await AwaitAsync(note => note.IsSettled || note.Phase != phase, cancellationToken)).Phase != phase)
        {
            throw Superseded();
        }
    }

    private async Task<MoveNote> AwaitAsync(Func<MoveNote, bool> isSo, CancellationToken cancellationToken)
    {
        var note = move.Note;
        return await Deadline
            .After(StepLimit, move.Time)
            .UntilAsync(() => isSo(note = move.Note), Interval, cancellationToken)
            ? note
            : throw new OutcomeUnknownException(
                $"The move has not completed the phase {note.Phase} within {StepLimit}, and keeps trying. See "
                    + "'orleans-raft move status'."
            );
    }
}
