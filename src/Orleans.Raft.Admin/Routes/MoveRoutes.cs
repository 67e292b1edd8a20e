using System.Globalization;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Moves;

namespace Orleans.Raft.Admin;

/// <summary>Moves a provider's states from or to another grain storage.</summary>
internal sealed class MoveRoutes : IAdminRoutes
{
    private const string GoesOn = "A switch that has begun is completed or undone. See 'orleans-raft move status'.";

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("moves", ListAsync),
            AdminRoute.Get("moves/one", call => DescribeAsync(call, Choose(call))),
            AdminRoute.Post("moves/rehearse", Rehearse),
            AdminRoute.Post("moves/compare", Compare),
            AdminRoute.Post("moves/start", Start),
            AdminRoute.Post("moves/back", Back),
            AdminRoute.Post("moves/finish", Finish),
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
            status.Copied,
            status.Absent,
            status.Failed,
            status.Pending,
            status.Unlisted,
            Summary = SummaryOf(status.Phase, status.IsSettled, status.IsOutward, status.OtherProvider),
            Effects = new
            {
                Start = StartEffect(status),
                Back = BackEffect(status),
                Finish = FinishEffect(status),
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
            (RaftMovePhase.Moving, true, var other) => $"Raft serves, and {other} follows. The move can be finished.",
            (RaftMovePhase.Moving, _, var other) => $"Raft serves, and {other} follows. The states are being copied.",
            (RaftMovePhase.InOther, false, var other) => $"{other} takes over, and Raft's copies are being deleted.",
            (RaftMovePhase.InOther, _, var other) => isOutward
                ? $"{other} serves. The move is finished."
                : $"{other} serves. The move can be started.",
            (_, false, _) => "Raft serves, and the notes of the move are being deleted.",
            _ => isOutward ? "Raft serves. The move can be started." : "Raft serves. The move is finished.",
        };

    private static string StartEffect(RaftMoveStatus status) =>
        status.IsOutward
            ? $"All states of '{status.Provider}' will be written to '{status.OtherProvider}', which then follows each change."
            : $"Calls of '{status.Provider}' will wait for about three seconds, and Raft will then serve them. No other "
                + $"program may write to '{status.OtherProvider}' from now on. No backup can be taken until the move ends.";

    private static string BackEffect(RaftMoveStatus status) =>
        status.IsOutward ? $"Raft will keep the states, and '{status.OtherProvider}' will no longer follow."
        : status.Phase is RaftMovePhase.InOther
            ? $"'{status.OtherProvider}' will serve, even if another Raft cluster has taken its states over."
        : $"Calls will wait until '{status.OtherProvider}' has all changes. It will then serve, and Raft's copies will "
            + "be deleted.";

    private static string FinishEffect(RaftMoveStatus status) =>
        status.IsOutward
            ? $"Calls will wait until '{status.OtherProvider}' has all changes. It will then serve, and all states of "
                + $"'{status.Provider}' will be deleted from Raft."
            : $"Raft has {Words.Count(status.Copied, "listed state")}; {status.Absent} more were cleared or do not exist. "
                + $"Grains have read {Words.Count(status.Unlisted, "state")} that no listing had. Warning: states that were "
                + $"neither listed nor used stay behind in '{status.OtherProvider}', and their grains will start empty. "
                + "There is no way back afterwards, other than a new move.";

    private static Task<object?> Rehearse(AdminCall call) =>
        Check(
            call,
            "rehearse",
            "Rehearse the move of",
            static move => move.RehearseAsync,
            static report =>
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{Words.Count(report.States, "state")} can be moved, with {report.Bytes} bytes; the largest has "
                        + $"{report.LargestBytes}. {report.Absent} are cleared or do not exist, and {report.Skipped} belong to "
                        + $"other providers. The copy should take {Math.Ceiling(report.ExpectedTime.TotalSeconds)} s on a "
                        + $"busy cluster, and much less on an idle one."
                )
        );

    private static Task<object?> Compare(AdminCall call) =>
        Check(
            call,
            "compare",
            "Compare the storages of",
            static move => move.CompareAsync,
            static report =>
                $"Both storages agree on {Words.Count(report.States, "state")}, and on {report.Absent} that are cleared. "
                + $"{report.Pending} were not compared, because they have yet to be copied or mirrored."
        );

    // Every viewer sees a job, so the grains that it finds are kept apart from its message and its result.
    private static Task<object?> Check(
        AdminCall call,
        string kind,
        string title,
        Func<IRaftMoveManagement, Func<IProgress<RaftMoveReport>, CancellationToken, Task<RaftMoveReport>>> run,
        Func<RaftMoveReport, string> describe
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
                    $"{Words.Count(report.Failed, "state")} failed the check. {describe(report)}"
                );
            }

            return describe(report);
        });
    }

    private static Task<object?> Start(AdminCall call) =>
        Switch(call, "start", "Start the move of", static (move, token) => move.StartAsync(token));

    private static Task<object?> Back(AdminCall call) =>
        Switch(call, "back", "Undo the move of", static (move, token) => move.BackAsync(token));

    private static Task<object?> Finish(AdminCall call)
    {
        var allowsUnlisted = call.Optional("allowUnlisted") is "true";
        return call.Required("confirmation") == "finish"
            ? Switch(call, "finish", "Finish the move of", (move, token) => move.FinishAsync(allowsUnlisted, token))
            : throw new AdminException(400, "The argument 'confirmation' must be 'finish'.");
    }

    private static Task<object?> Switch(
        AdminCall call,
        string kind,
        string title,
        Func<IRaftMoveManagement, CancellationToken, Task> run
    )
    {
        var host = Choose(call);
        return Run(call, kind, $"{title} '{host.Move.Provider}'", async job =>
        {
            job.Aftermath = GoesOn;
            job.Report(0, 0, "Switching. 'orleans-raft move status' shows the phase.");
            await run(host.Management, job.Token);

            // Not from the groups, whose failure would make a completed switch look as if it had failed.
            var (move, note) = (host.Move, host.Move.Note);
            return SummaryOf(note.Phase, note.IsSettled, move.Declared.IsOutward, move.Other.Name);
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
        public void Report(RaftMoveReport value) =>
            job.Report(value.States + value.Absent + value.Pending + value.Failed, 0, "Reading the states.");
    }
}
