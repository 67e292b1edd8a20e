using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft checklist</c>: what the silos know of the production checklist.</summary>
internal sealed class ChecklistCommand : IRemoteCommand
{
    private const string Indent = "         ";

    public int Order => 5;

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "checklist",
            "Checks the silos' settings for production. Its advice changes neither the status nor the exit code.",
            [],
            RunAsync
        );

    private static async Task<int> RunAsync(Session session) =>
        session.Show(await session.Client.GetAsync("checklist"), list => Print(session, list));

    private static void Print(Session session, JsonNode list)
    {
        foreach (var item in list.Items("items"))
        {
            session.Line(item.Text("result").PadRight(Indent.Length) + item.Text("goal"));
            if (item["advice"] is { } advice)
            {
                session.Line($"{Indent}{advice}");
            }

            if (item.Items("unchecked") is { Length: > 0 } silos)
            {
                session.Line($"{Indent}Could not be checked on {string.Join(", ", silos.AsEnumerable())}.");
            }

            session.Line($"{Indent}Manual: {item.Text("link")}");
        }

        session.Line();
        foreach (var silo in list.Items("unchecked"))
        {
            session.Line($"The settings of {silo.Text("silo")} were not checked. {silo.Text("reason")}");
        }

        session.Line("The page Production checklist of the manual has the items that only you can check.");
    }
}
