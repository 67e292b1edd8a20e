using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary>
/// <c>orleans-raft state changes</c>: a provider's state feed as JSON Lines, with a cursor after each page.
/// </summary>
internal sealed class StateChangesCommand
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly Option<string> _provider = Text("--provider", "The storage provider, if there are several.");
    private readonly Option<string> _cursor = Text(
        "--cursor",
        "The last cursor that was printed. Default: begin with all states."
    );
    private readonly Option<bool> _follow = Flag("--follow", "Keep printing changes until you interrupt it.");

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "changes",
            "Prints all states, and then those that change, as JSON Lines.",
            [_provider, _cursor, _follow],
            RunAsync
        );

    private static IEnumerable<JsonObject> LinesOf(JsonNode page) =>
        [
            .. page.Is("isReset") ? [new JsonObject { ["reset"] = true }] : Array.Empty<JsonObject>(),
            .. page.Items("states").Select(StateCommand.LineOf),
            .. page.Items("cleared")
                .Select(static state =>
                    StateCommand.LineOf(new JsonObject { ["state"] = state.DeepClone(), ["cleared"] = true })
                ),
        ];

    private async Task<int> RunAsync(Session session)
    {
        var follows = session.Get(_follow);
        var output = session.Terminal.Output;
        var reading = ReadAsync(session, session.Get(_cursor), waits: false);
        for (string? printed = null; ; )
        {
            var page = await reading;
            var cursor = page.Text("cursor");

            // The silo prepares the next page while this one is printed.
            var next = page.Is("hasMore") ? ReadAsync(session, cursor, follows) : null;
            var lines = LinesOf(page).Concat(cursor == printed ? [] : [new() { ["cursor"] = cursor }]);
            await output.WriteAsync(string.Concat(lines.Select(static line => $"{line.PrintLine()}\n")));
            printed = cursor;
            session.Terminal.HasResult = true;
            await output.FlushAsync(session.Interrupted);
            if (next is null && !follows)
            {
                return ExitCode.Done;
            }

            await Task.Delay(next is null ? Pause : TimeSpan.Zero, session.Interrupted);
            reading = next ?? ReadAsync(session, cursor, waits: true);
        }
    }

    // A command that follows the state feed outlasts elections and restarts, once its address has proven to be right.
    private async Task<JsonNode> ReadAsync(Session session, string? cursor, bool waits)
    {
        for (string? reported = null; ; await Task.Delay(Pause, session.Interrupted))
        {
            try
            {
                return await session.Client.QueryAsync(
                    "states/changes",
                    ("provider", session.Get(_provider)),
                    ("cursor", cursor)
                );
            }
            catch (CommandException exception) when (waits && exception.Status is null or > 500)
            {
                if (reported != exception.Message)
                {
                    session.Note($"Waiting: {reported = exception.Message}");
                }
            }
        }
    }
}
