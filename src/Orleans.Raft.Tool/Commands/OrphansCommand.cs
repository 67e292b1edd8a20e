using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft orphans</c>: what removed grain classes have left.</summary>
internal sealed class OrphansCommand : IRemoteCommand
{
    public int Order => 33;

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "orphans",
            "Searches for what grain types without a class have left. Exits with 0 if a complete search finds nothing.",
            [],
            RunAsync
        );

    private static async Task<int> RunAsync(Session session)
    {
        var found = await session.Client.GetAsync("orphans");
        var isClean = found.Items("orphans") is [] && found.Items("unsearched") is [];
        session.Show(found, _ => Print(session, found, isClean));
        return isClean ? ExitCode.Done : ExitCode.Failed;
    }

    private static void Print(Session session, JsonNode found, bool isClean)
    {
        if (isClean)
        {
            session.Line(
                $"Nothing is orphaned. Searched: {string.Join(", ", found.Items("searched").Select(kind => $"{kind}"))}."
            );
        }

        Table.Write(
            session.Terminal.Output,
            found.Items("orphans"),
            ("kind", one => one.Text("kind")),
            ("type", one => one.Text("type")),
            ("provider", one => one.Text("provider", "-")),
            ("count", one => NumericText.Of(one.Number("count"))),
            ("orphaned", one => one["doubt"] is { } doubt ? $"not known. {doubt}" : "yes")
        );
        foreach (var one in found.Items("unsearched"))
        {
            session.Note($"It is not known whether {one.Text("kind")} are orphaned. {one.Text("reason")}");
        }
    }
}
