using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft move</c>: moves a provider's states from or to another grain storage.</summary>
internal sealed class MoveCommand : IRemoteCommand
{
    private readonly Argument<string> _provider = Word(
        "provider",
        "The Raft provider, if several declare a move.",
        isOptional: true
    );
    private readonly Option<bool> _allowUnlisted = Flag(
        "--allow-unlisted",
        "Give up the states that the listing lacks, if it is your own, empty or incomplete, or fails."
    );
    private readonly Option<string> _acceptLoss = Text(
        "--accept-loss",
        "The number of differing states that may lose one of their versions."
    );
    private readonly Option<bool> _force = Flag(
        "--force",
        "Overwrite, clear or revive the states that the command otherwise refuses to."
    );
    private readonly Option<string> _grain = Text("--grain", "The grain of one state, as 'move compare' prints it.");
    private readonly Option<string> _name = Text("--name", "The name of that state.");

    public int Order => 58;

    public Command Create(RemoteCommands commands)
    {
        Symbol[] check = [_provider, commands.NoWait];
        Symbol[] change = [.. check, commands.Yes];
        return new("move", "Moves a provider's states from or to another grain storage, while grains use them.")
        {
            commands.Make(
                "status",
                "Shows which storage serves, the progress and the problems.",
                [_provider],
                ShowAsync
            ),
            commands.Make(
                "rehearse",
                "Checks every state, and changes nothing. Exits with 1 if one fails.",
                check,
                session => CheckAsync(session, "rehearse")
            ),
            commands.Make("start", "Lets Raft serve, and begins to copy the states in or out.", change, session =>
                ChangeAsync(session, "start")
            ),
            commands.Make("compare", "Compares both storages. Exits with 1 if a state differs.", check, session =>
                CheckAsync(session, "compare")
            ),
            commands.Make("back", "Undoes the move, and keeps every write.", [.. change, _acceptLoss], session =>
                ChangeAsync(session, "back", ("acceptLoss", session.Get(_acceptLoss)))
            ),
            commands.Make("finish", "Ends the move for good.", [.. change, _allowUnlisted, _acceptLoss], session =>
                ChangeAsync(
                    session,
                    "finish",
                    ("confirmation", "finish"),
                    ("acceptLoss", session.Get(_acceptLoss)),
                    ("allowUnlisted", session.Get(_allowUnlisted) ? "true" : null)
                )
            ),
            commands.Make(
                "repair",
                "Writes Raft's version of each differing state to the other storage.",
                [.. change, _force],
                session => ChangeAsync(session, "repair", Force(session))
            ),
            commands.Make(
                "fetch",
                "Brings in the states that Raft lacks, or replaces one.",
                [.. change, _grain, _name, _force],
                session =>
                    ChangeAsync(
                        session,
                        "fetch",
                        ("grain", session.Get(_grain)),
                        ("name", session.Get(_name)),
                        Force(session)
                    )
            ),
            commands.Make("resume", "Lets Raft serve the copies that it has kept.", change, session =>
                ChangeAsync(session, "resume", ("confirmation", "resume"))
            ),
            commands.Make("discard", "Deletes the copies that Raft has kept.", change, session =>
                ChangeAsync(session, "discard", ("confirmation", "discard"))
            ),
            commands.Make("abandon", "Gives up a move that no silo declares any more.", change, AbandonAsync),
        };
    }

    private static void Print(Session session, JsonNode[] moves)
    {
        session.Rows(
            moves,
            "This silo declares no move.",
            ("provider", static one => one.Text("provider")),
            ("direction", static one => $"{(one.Is("isOutward") ? "to" : "from")} {one["otherProvider"]}"),
            ("phase", static one => one.Text("phase")),
            ("copied", static one => NumericText.Of(one.Number("copied"))),
            ("failed", static one => NumericText.Of(one.Number("failed"))),
            ("pending", static one => NumericText.Of(one.Number("pending"))),
            ("unlisted", static one => NumericText.Of(one.Number("unlisted"))),
            ("skipped", static one => NumericText.Of(one.Number("skipped")))
        );
        foreach (var move in moves)
        {
            session.Line($"{move["provider"]}: {move["summary"]}");
            PrintProblems(session, move);
        }
    }

    private static void PrintProblems(Session session, JsonNode found)
    {
        foreach (var problem in found.Items("problems"))
        {
            session.Line($"  {(problem["state"] is { } state ? $"{state}: " : "")}{problem["reason"]}");
        }
    }

    private (string, string?) Force(Session session) => ("force", session.Get(_force) ? "true" : null);

    private async Task<int> ShowAsync(Session session) =>
        session.Show(await session.Client.GetAsync("moves", ("provider", session.Get(_provider))), all =>
            Print(session, all.Items("moves"))
        );

    private Task<int> CheckAsync(Session session, string verb) =>
        RunAsync(session, session.Client.PostAsync($"moves/{verb}", ("provider", session.Get(_provider))));

    private async Task<int> AbandonAsync(Session session)
    {
        await session.ConfirmAsync(
            "The move will be given up.",
            "Warning: the provider's grains will start empty. Their states stay in the other storage."
        );
        return await session.RunJobAsync(
            session.Client.PostAsync("moves/abandon", ("provider", session.Get(_provider)), ("confirmation", "abandon"))
        );
    }

    private static async Task<int> RunAsync(Session session, Task<JsonNode> starting)
    {
        var id = (await starting).Text("id");
        var hasProblems = false;
        try
        {
            return await session.RunJobAsync(starting, result => hasProblems = result.Number("failed") > 0);
        }
        finally
        {
            if (hasProblems)
            {
                await ListAsync();
            }
        }

        async Task ListAsync()
        {
            try
            {
                PrintProblems(session, await session.Client.PostAsync($"jobs/{id}/state"));
            }
            catch (CommandException exception)
            {
                // Grain keys need a further right. The result stands without them.
                session.Note($"The states cannot be listed: {exception.Message}");
            }
        }
    }

    private async Task<int> ChangeAsync(Session session, string verb, params (string, string?)[] arguments)
    {
        var move = await session.Client.GetAsync("moves/one", ("provider", session.Get(_provider)));
        if (verb is "finish" && move.Text("phase") == (move.Is("isOutward") ? "in-raft" : "in-other"))
        {
            throw new CommandException(
                ExitCode.Failed,
                $"No move of '{move["provider"]}' is under way. Nothing was changed. Run 'orleans-raft move start' first."
            );
        }

        await session.ConfirmAsync(move.Text("summary"), move["effects"]!.Text(verb));
        return await RunAsync(
            session,
            session.Client.PostAsync($"moves/{verb}", [("provider", move.Text("provider")), .. arguments])
        );
    }
}
