using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Admin;

/// <summary>Moves a provider's states from or to another grain storage.</summary>
internal sealed class MoveRoutes : IAdminRoutes
{
    private const string GoesOn = "A switch that has begun is completed or undone. See 'orleans-raft move status'.";
    private const string WillKeepCopies = "Raft will keep its copies until you discard them.";
    private const string KeepsCopies = " Raft keeps its copies until 'orleans-raft move discard'.";
    private const string EmptyListing = " Warning: no state was found. Check which database the listing reads.";

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("moves", ListAsync),
            AdminRoute.Get("moves/one", call => DescribeAsync(call, Choose(call))),
            AdminRoute.Post("moves/rehearse", Rehearse),
            AdminRoute.Post("moves/compare", Compare),
            AdminRoute.Post("moves/start", Start),
            AdminRoute.Post("moves/back", call => End(call, "back", "Undo the move of")),
            AdminRoute.Post("moves/finish", call => End(Confirmed(call, "finish"), "finish", "Finish the move of")),
            AdminRoute.Post("moves/repair", Repair),
            new("POST", "moves/fetch", AdminRights.States | AdminRights.Change, Fetch),
            AdminRoute.Post("moves/resume", Resume),
            AdminRoute.Post("moves/discard", Discard),
            AdminRoute.Post("moves/abandon", Abandon),
        ];

    private static MoveHost[] Select(AdminCall call) =>
        [
            .. StateStore
                .Select(call.Silo.Services, call.Optional("provider"))
                .Select(store => MoveHost.Find(call.Silo.Services, store.Provider))
                .OfType<MoveHost>(),
        ];

    private static MoveHost Choose(AdminCall call) =>
        Select(call) switch
        {
            [var only] => only,
            [] => throw new AdminException(
                404,
                $"The silo {call.Silo.Local.Silo} declares no such move. Call MoveFrom or MoveTo on the provider's options."
            ),
            var several => throw new AdminException(
                400,
                $"Name one of the providers {string.Join(", ", several.Select(static one => one.Move.Provider))}."
            ),
        };

    private static async Task<object?> ListAsync(AdminCall call) =>
        new { Moves = await Task.WhenAll(Select(call).Select(host => DescribeAsync(call, host))) };

    private static async Task<object?> DescribeAsync(AdminCall call, MoveHost host)
    {
        var status = await host.Management.GetStatusAsync(call.Aborted);
        var maySee = call.Caller.Rights.HasFlag(AdminRights.States);
        return new
        {
            status.Provider,
            status.OtherProvider,
            status.IsOutward,
            status.Phase,
            status.IsSettled,
            status.HasCopies,
            status.Copied,
            status.Absent,
            status.Skipped,
            status.Failed,
            status.Pending,
            status.Unlisted,
            host.Move.Declared.ListsAll,
            Summary = SummaryOf(status.Phase, status.IsSettled, status.IsOutward, status.OtherProvider)
                + OutlookOf(status)
                + (status.HasCopies ? KeepsCopies : ""),
            Effects = new
            {
                Start = StartEffect(status),
                Back = BackEffect(status),
                Finish = FinishEffect(status),
                Repair = $"Each state that differs will be overwritten in '{status.OtherProvider}' with Raft's version."
                    + (
                        status.IsOutward
                            ? " With --force, the states that only that storage has will be cleared there."
                            : ""
                    ),
                Fetch = $"Raft will get the listed states of '{status.OtherProvider}' of which it has no record. If a state is "
                    + "named, it will get only that one, in place of its own version.",
                Resume = "Calls will wait for about three seconds, and Raft will then serve the copies that it has kept. Warning: "
                    + $"states that have changed in '{status.OtherProvider}' since will be outdated until you fetch them.",
                Discard = $"Raft's copies will be deleted for good, and only '{status.OtherProvider}' will have the states.",
            },

            // The reasons may name grains.
            Problems = maySee || status.Problems.Count == 0
                ? status.Problems
                : [new(null, "There are problems, which need the right States to be shown.")],
        };
    }

    private static string SummaryOf(RaftMovePhase phase, bool isSettled, bool isOutward, string otherProvider) =>
        (phase, isSettled, $"'{otherProvider}'") switch
        {
            (RaftMovePhase.Starting, _, _) => "Calls wait, while Raft takes over.",
            (RaftMovePhase.Returning, _, var other) => $"Calls wait, while {other} gets the last changes.",
            (RaftMovePhase.Moving, true, var other) => $"Raft serves, and {other} follows.",
            (RaftMovePhase.Moving, _, var other) => $"Raft serves, and {other} follows. The states are being copied.",
            (RaftMovePhase.InOther, false, var other) => $"{other} takes over, or Raft's copies are being deleted.",
            (RaftMovePhase.InOther, _, var other) => isOutward
                ? $"{other} serves. The move is finished."
                : $"{other} serves. The move can be started.",
            (_, false, _) => "Raft serves, and the records of the move are being deleted.",
            _ => isOutward ? "Raft serves. The move can be started." : "Raft serves. The move is finished.",
        };

    private static string OutlookOf(RaftMoveStatus status) =>
        status switch
        {
            not { Phase: RaftMovePhase.Moving, IsSettled: true } => "",
            { Problems: [_, ..] } => " Solve the problems before you finish.",
            { Unlisted: > 0 } => " Grains have read states that the listing lacked. Correct it, and then finish.",
            _ => " The move can be finished.",
        };

    private static string StartEffect(RaftMoveStatus status) =>
        status.IsOutward
            ? $"All states of '{status.Provider}' will be written to '{status.OtherProvider}', which then follows each change."
            : $"Calls of '{status.Provider}' will wait for about three seconds, and Raft will then serve them. No other "
                + $"program may write to '{status.OtherProvider}' from now on. Backups will lack these states until the move ends."
                + (status.HasCopies ? " The copies from the last move must be discarded first." : "");

    private static string BackEffect(RaftMoveStatus status)
    {
        if (status.IsOutward)
        {
            return $"Raft will keep the states, and '{status.OtherProvider}' will no longer follow.";
        }

        if (status.Phase is RaftMovePhase.InOther)
        {
            return $"'{status.OtherProvider}' will serve, even if another Raft cluster has taken its states over.";
        }

        return $"Calls will wait until '{status.OtherProvider}' has all changes. It will then serve. {WillKeepCopies}";
    }

    private static string FinishEffect(RaftMoveStatus status) =>
        status.IsOutward
            ? $"Calls will wait until '{status.OtherProvider}' has all changes. It will then serve. {WillKeepCopies}"
            : $"Raft has {MessageText.Count(status.Copied, "listed state")}; {status.Absent} more were cleared or do not exist. "
                + "States that grains have created since that listing are in Raft too. "
                + $"Grains have read {MessageText.Count(status.Unlisted, "state")} that no listing had. Warning: states that were "
                + $"neither listed nor used stay behind in '{status.OtherProvider}', and their grains will start empty. "
                + "There is no way back afterwards, other than a new move."
                + (status.Copied == 0 ? EmptyListing : "");

    private static Task<object?> Rehearse(AdminCall call) =>
        Check(
            call,
            "rehearse",
            "Rehearse the move of",
            static move => move.RehearseAsync,
            static (move, report) =>
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{MessageText.Count(report.States, "state")} can be moved, with {report.Bytes} bytes; the largest has "
                        + $"{report.LargestBytes}. {report.Absent} are cleared or do not exist, and {report.Skipped} belong to "
                        + $"other providers. The copy should take {Math.Ceiling(report.ExpectedTime.TotalSeconds)} s on a "
                        + $"busy cluster, and much less on an idle one."
                ) + (report is { States: 0, Failed: 0 } && !move.Declared.IsOutward ? EmptyListing : "")
        );

    private static Task<object?> Compare(AdminCall call) =>
        Check(
            call,
            "compare",
            "Compare the storages of",
            static move => move.CompareAsync,
            static (move, report) =>
                move.State.Phase is RaftMovePhase.InRaft
                    ? $"{MessageText.Count(report.Failed, "listed state")} may have stayed behind."
                    : $"Both storages agree on {MessageText.Count(report.States, "state")}, and on {report.Absent} that are cleared. "
                        + $"{report.Pending} were not compared, because they have yet to be copied or mirrored."
        );

    private static Task<object?> Repair(AdminCall call)
    {
        var force = call.Optional("force") is "true";
        return Check(
            call,
            "repair",
            "Repair the move of",
            move => (progress, token) => move.RepairAsync(progress, force, token),
            static (move, report) =>
                $"'{move.Other.Name}' gets Raft's version of {MessageText.Count(report.States, "state")}."
        );
    }

    private static Task<object?> Fetch(AdminCall call)
    {
        var force = call.Optional("force") is "true";
        RaftStateId? state = null;
        if (call.Optional("grain") is not null || call.Optional("name") is not null)
        {
            if (!GrainId.TryParse(call.Required("grain"), out var grain))
            {
                throw new AdminException(400, "The argument 'grain' must be TYPE/KEY, as a comparison prints it.");
            }

            state = new(grain, call.Required("name"));
        }

        return Check(
            call,
            "fetch",
            "Fetch states of",
            move => (progress, token) => move.FetchAsync(state, progress, force, token),
            static (move, report) =>
                $"Raft has fetched {MessageText.Count(report.States, "state")} from '{move.Other.Name}'."
        );
    }

    // Every viewer sees a job, so the grains that it finds are kept apart from its message and its result.
    private static Task<object?> Check(
        AdminCall call,
        string kind,
        string title,
        Func<IRaftMoveManagement, Func<IProgress<RaftMoveReport>, CancellationToken, Task<RaftMoveReport>>> run,
        Func<ProviderMove, RaftMoveReport, string> describe
    )
    {
        var host = Choose(call);
        return Run(call, kind, $"{title} '{host.Move.Provider}'", async job =>
        {
            job.Aftermath = "";
            var report = await run(host.Management)(new Counts(job), job.Token);
            job.SetResult(report with { Problems = [] });
            if (report.Failed > 0)
            {
                job.KeepState(new { report.Problems });
                throw new AdminException(
                    409,
                    $"{MessageText.Count(report.Failed, "state")} failed the check. {describe(host.Move, report)}"
                );
            }

            return describe(host.Move, report);
        });
    }

    private static AdminCall Confirmed(AdminCall call, string word) =>
        call.Required("confirmation") == word
            ? call
            : throw new AdminException(400, $"The argument 'confirmation' must be '{word}'.");

    private static Task<object?> Start(AdminCall call) =>
        Switch(call, "start", "Start the move of", static (move, job) => move.StartAsync(job.Token));

    private static Task<object?> Resume(AdminCall call) =>
        Switch(Confirmed(call, "resume"), "resume", "Resume the move of", static (move, job) =>
            move.ResumeAsync(job.Token)
        );

    private static Task<object?> Discard(AdminCall call) =>
        Switch(Confirmed(call, "discard"), "discard", "Discard the copies of", static (move, job) =>
            move.DiscardAsync(job.Token)
        );

    private static Task<object?> Abandon(AdminCall call)
    {
        var provider = Confirmed(call, "abandon").Required("provider");
        var services = call.Silo.Services;
        var move = services.GetRequiredKeyedService<UndeclaredMove>(
            StateStore.Select(services, provider).Single().Provider
        );
        return Run(call, "abandon", $"Give up the move of '{provider}'", async job =>
        {
            job.Aftermath = "The command can be repeated.";
            await move.AbandonAsync(job.Token);
            return $"Raft serves '{provider}', without the states of the other storage.";
        });
    }

    private static Task<object?> End(AdminCall call, string kind, string title)
    {
        var ending = new RaftMoveEnd
        {
            GoesBack = kind is "back",
            AllowUnlisted = call.Optional("allowUnlisted") is "true",
            AcceptedLosses = call.Number("acceptLoss", 0, long.MaxValue, 0),
        };
        var remarks = new List<string>();
        return Switch(call, kind, title, EndAsync, remarks);

        async Task EndAsync(IRaftMoveManagement move, Job job)
        {
            var counts = new Counts(job);
            try
            {
                var problems = (await move.EndAsync(ending, counts, job.Token)).Problems;
                remarks.AddRange(
                    from one in problems
                    where ending.GoesBack && one.State is null
                    select $" {one.Reason}"
                );
            }
            finally
            {
                if (counts.Last is { Failed: > 0 } report)
                {
                    job.SetResult(report with { Problems = [] });
                    job.KeepState(new { report.Problems });
                }
            }
        }
    }

    private static Task<object?> Switch(
        AdminCall call,
        string kind,
        string title,
        Func<IRaftMoveManagement, Job, Task> run,
        List<string>? remarks = null
    )
    {
        var host = Choose(call);
        return Run(call, kind, $"{title} '{host.Move.Provider}'", async job =>
        {
            job.Aftermath = GoesOn;
            job.Report(0, 0, "Switching. 'orleans-raft move status' shows the phase.");
            await run(host.Management, job);

            // Not from the groups, whose failure would make a completed switch look as if it had failed.
            var move = host.Move;
            var moveState = host.Move.State;
            return SummaryOf(moveState.Phase, moveState.IsSettled, move.Declared.IsOutward, move.Other.Name)
                + (moveState.HasCopies ? KeepsCopies : "")
                + string.Concat(remarks ?? []);
        });
    }

    private static Task<object?> Run(AdminCall call, string kind, string title, Func<Job, Task<string>> work)
    {
        call.Silo.Jobs.RequireRoom();
        return Task.FromResult<object?>(
            call.StartJob($"move-{kind}", title, async job => job.Conclude(await work(job)))
        );
    }

    private sealed class Counts(Job job) : IProgress<RaftMoveReport>
    {
        public RaftMoveReport? Last { get; private set; }

        public void Report(RaftMoveReport value)
        {
            Last = value;
            job.Report(value.States + value.Absent + value.Pending + value.Failed, 0, "Reading the states.");
        }
    }
}
