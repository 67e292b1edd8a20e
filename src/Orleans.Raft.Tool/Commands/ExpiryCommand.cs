using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft expiry</c>: how many states would expire, and whether they do.</summary>
internal sealed class ExpiryCommand : IRemoteCommand
{
    private readonly Option<string> _days = RemoteCommands.Text(
        "--days",
        "Also count the states that expire within so many days. Default: 1."
    );

    public int Order => 57;

    public Command Create(RemoteCommands commands) =>
        new("expiry", "Counts the states that would expire, and pauses or resumes their deletion.")
        {
            commands.Make(
                "status",
                "Shows whether expiry is paused, and counts the overdue states.",
                [_days],
                async session =>
                    session.Show(await session.Client.GetAsync("expiry", ("days", session.Get(_days))), status =>
                        Print(session, status)
                    )
            ),
            commands.Make("pause", "Stops the deletion of expired states in the whole cluster.", [], static session =>
                ChangeAsync(session, "expiry/pause")
            ),
            commands.Make(
                "resume",
                "Lets states expire again after a pause or a restore.",
                [commands.Yes],
                ResumeAsync
            ),
        };

    private static void Print(Session session, JsonNode status)
    {
        session.Line(
            status.Is("isPaused") ? $"Expiry is paused, because {status.Text("pauseReason")}." : "Expiry is running."
        );
        session.Line($"The cluster's time is {status.Time("time")}.");
        session.Rows(
            status.Items("expiries"),
            "This silo declares no expiry.",
            ("provider", static one => one.Text("provider")),
            ("grain type", static one => one.Text("grainType")),
            ("state", static one => one.Text("stateName")),
            ("after", static one => $"{TimeSpan.FromSeconds(one["expireAfterSeconds"]!.GetValue<double>()):c}"),
            ("overdue", static one => one.Text("overdue", "?")),
            ($"within {status.Text("days")} d", static one => one.Text("upcoming", "?")),
            ("total", static one => one.Text("total", "?"))
        );
        foreach (var uncounted in status.Items("expiries").Where(static one => one["problem"] is not null))
        {
            session.Line(EffectOn(uncounted));
        }

        foreach (var failing in status.Items("expiries").Where(static one => one.Number("failed") > 0))
        {
            session.Line(
                $"{failing.Text("failed")} more states '{failing.Text("stateName")}' of the grain type "
                    + $"'{failing.Text("grainType")}' never expire, because the selector fails on them. "
                    + "'orleans-raft index list' says why."
            );
        }
    }

    private static string EffectOn(JsonNode expiry)
    {
        var states = $"'{expiry.Text("stateName")}' of the grain type '{expiry.Text("grainType")}'";
        return expiry.Number("overdue") is { } overdue
            ? $"{overdue} of {expiry.Text("total")} states {states} are overdue, and will be deleted."
            : $"The overdue states {states} could not be counted. {expiry.Text("problem")}";
    }

    private static async Task<int> ResumeAsync(Session session)
    {
        var status = await session.Client.GetAsync("expiry", ("days", "0"));
        if (status.Is("isPaused"))
        {
            await session.ConfirmAsync(["Expiry will be resumed.", .. status.Items("expiries").Select(EffectOn)]);
        }

        return await ChangeAsync(session, "expiry/resume");
    }

    private static async Task<int> ChangeAsync(Session session, string route) =>
        session.Show(await session.Client.PostAsync(route), answer => session.Line(answer.Text("message")));
}
