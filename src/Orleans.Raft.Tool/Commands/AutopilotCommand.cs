using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft autopilot</c>: what the cluster does by itself, and why.</summary>
internal sealed class AutopilotCommand : IRemoteCommand
{
    private readonly Option<string> _minutes = RemoteCommands.Text(
        "--minutes",
        "After how many minutes the pause ends by itself, up to 10080. Default: 60."
    );

    public int Order => 35;

    public Command Create(RemoteCommands commands) =>
        new("autopilot", "Shows which replicas the cluster moves by itself and why, and pauses that.")
        {
            commands.Make(
                "plan",
                "Shows the moves under way, the next steps, and what is in the way.",
                [],
                async session => session.Show(await session.Client.GetAsync("plan"), plan => Print(session, plan))
            ),
            commands.Make(
                "events",
                "Lists the latest steps and requests, the silos that left or returned, and new leaders, newest first.",
                [],
                ListEventsAsync
            ),
            commands.Make(
                "pause",
                "Lets the autopilot only advise for a while, so that it moves no replica, vote or leader.",
                [_minutes],
                async session =>
                    Tell(session, await session.Client.PostAsync("autopilot/pause", ("minutes", session.Get(_minutes))))
            ),
            commands.Make("resume", "Ends a pause.", [], static async session =>
                Tell(session, await session.Client.PostAsync("autopilot/resume"))
            ),
        };

    private static int Tell(Session session, JsonNode answer) =>
        session.Show(answer, _ => session.Line(answer.Text("message")));

    private static void Print(Session session, JsonNode plan)
    {
        var mode = plan["pausedUntil"] is null ? plan.Text("mode") : $"paused until {plan.Time("pausedUntil")}";
        session.Line($"Autopilot: {mode}{(plan.Is("isAtRest") ? ", at rest" : "")}");
        foreach (
            var (field, label) in new[] { ("underWay", "under way"), ("advised", "next"), ("obstacles", "obstacle") }
        )
        {
            Array.ForEach(plan.Items(field), step => session.Line($"{label}: {step.Text("description")}"));
        }
    }

    private static async Task<int> ListEventsAsync(Session session) =>
        session.Show(await session.Client.GetAsync("events"), all =>
            session.Rows(
                all.Items("events"),
                "No replica has moved yet.",
                ("time", step => step.Time("time")),
                ("kind", step => step.Text("kind")),
                ("event", step => step.Text("description"))
            )
        );
}
