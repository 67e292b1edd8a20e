using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft autopilot</c>: what the cluster does by itself, and why.</summary>
internal sealed class AutopilotCommand : IRemoteCommand
{
    public int Order => 35;

    public Command Create(RemoteCommands commands) =>
        new("autopilot", "Shows which replicas the cluster moves by itself, and why.")
        {
            commands.Make(
                "plan",
                "Shows the moves under way, the next steps, and what is in the way.",
                [],
                async session => session.Show(await session.Client.GetAsync("plan"), plan => Print(session, plan))
            ),
            commands.Make(
                "events",
                "Lists the latest steps and requests, and the silos that left or returned, newest first.",
                [],
                ListEventsAsync
            ),
        };

    private static void Print(Session session, JsonNode plan)
    {
        session.Line($"Autopilot: {plan["mode"]}{(plan.Is("isAtRest") ? ", at rest" : "")}");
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
