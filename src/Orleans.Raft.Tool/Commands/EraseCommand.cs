using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary>
/// <c>orleans-raft erase</c>: takes all that is stored for some grains out of the cluster and its files.
/// </summary>
internal sealed class EraseCommand : IRemoteCommand
{
    private readonly Argument<string> _type = Word(
        "type",
        "The grain type, as 'state types' lists it.",
        isOptional: true
    );
    private readonly Argument<string> _key = Word("key", StateCommand.KeyHelp, isOptional: true);
    private readonly Option<string> _programKey = StateCommand.ProgramKeyOption();
    private readonly Option<string> _storedKey = StateCommand.StoredKeyOption();
    private readonly Option<string> _prefix = Text(
        "--prefix",
        "Instead of one grain: all whose stored key starts with this text."
    );
    private readonly Option<string[]> _streams = new("--stream")
    {
        Description = "Also erase the events of the stream PROVIDER/NAMESPACE/KEY. May be repeated.",
    };
    private readonly Option<bool> _dryRun = Flag("--dry-run", "Only show what would be deleted.");

    public int Order => 41;

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "erase",
            "Erases one grain, or all with a key prefix, from the cluster and from the silos' files.",
            [_type, _key, _programKey, _storedKey, _prefix, _streams, _dryRun, commands.Yes, commands.NoWait],
            RunAsync
        );

    private static void Print(Session session, string title, JsonNode[] remnants)
    {
        if (remnants.Length > 0)
        {
            session.Rows(
                remnants,
                "",
                (title, one => one.Text("place")),
                ("until", one => one["until"] is null ? "no set time" : one.Time("until"))
            );
        }
    }

    private async Task<int> RunAsync(Session session)
    {
        var hasKey = (session.Get(_key) ?? session.Get(_programKey) ?? session.Get(_storedKey)) is not null;
        if (
            session.Get(_prefix) is null
                ? session.Get(_type) is null || !hasKey
                : session.Get(_type) is not null || hasKey
        )
        {
            throw new CommandException(ExitCode.Misused, "give a grain type and a key, or else --prefix.");
        }

        (string, string?)[] choice =
        [
            ("type", session.Get(_type)),
            ("key", session.Get(_key)),
            ("programKey", session.Get(_programKey)),
            ("storedKey", session.Get(_storedKey)),
            ("prefix", session.Get(_prefix)),
            ("streams", string.Join('\n', session.Get(_streams) ?? [])),
        ];
        var plan = await session.Client.PostAsync("erasures/plan", choice);
        if (session.Get(_dryRun))
        {
            return session.Show(plan, _ => session.Line(plan.Text("description")));
        }

        await session.ConfirmAsync(
            plan.Text("description"),
            "It can't be canceled, and imports will leave these grains out."
        );
        return await session.RunJobAsync(
            session.Client.PostAsync("erasures", [.. choice, ("confirmation", plan.Text("confirmation"))]),
            receipt =>
            {
                Print(session, "keys remain in", receipt.Items("keys"));
                Print(session, "earlier backup", receipt.Items("backups"));
            }
        );
    }
}
