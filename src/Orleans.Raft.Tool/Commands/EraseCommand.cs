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
    private readonly Option<string[]> _onlyTypes = new("--only-type")
    {
        Description = "With --prefix: erase only the grains of this type. May be repeated.",
    };
    private readonly Option<string[]> _keepTypes = new("--keep-type")
    {
        Description = "With --prefix: keep the grains of this type. May be repeated.",
    };
    private readonly Option<string> _note = Text("--note", "A text for the receipt, such as a ticket's number.");
    private readonly Option<bool> _dryRun = Flag("--dry-run", "Only show what would be deleted.");
    private readonly Option<string> _id = Text("--id", "Only this erasure.");
    private readonly Option<ushort> _limit = StateCommand.LimitOption();

    public int Order => 41;

    public Command Create(RemoteCommands commands)
    {
        Symbol[] grains = [_type, _key, _programKey, _storedKey, _prefix, _onlyTypes, _keepTypes];
        var erase = commands.Make(
            "erase",
            "Erases one grain, or all with a key prefix, from the cluster and from the silos' files.",
            [.. grains, _streams, _note, _dryRun, commands.Yes, commands.NoWait],
            session => RunAsync(session, commands)
        );
        erase.Add(commands.Make("list", "Shows the running erasures, and the receipts.", [_id, _limit], ListAsync));
        return erase;
    }

    private static void PrintRemnants(Session session, JsonNode? receipt)
    {
        if (receipt.Items("deleted").Length > 0)
        {
            Print(session, "keys remain in", receipt.Items("keys"));
            Print(session, "earlier backup", receipt.Items("backups"));
        }
    }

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

    private Task<int> ListAsync(Session session) =>
        session.ListAsync(
            "erasures",
            session.Get(_limit),
            erasures =>
            {
                if (erasures.Length == 0)
                {
                    session.Note("Nothing has been erased.");
                }

                foreach (var erasure in erasures)
                {
                    var state = erasure["receipt"] is { } receipt
                        ? $"completed {receipt.Time("completed")}"
                        : "running";
                    session.Line($"{erasure["id"]}  {state}  {erasure["note"]}".TrimEnd());
                    session.Line(erasure.Text("message"));
                    PrintRemnants(session, erasure["receipt"]);
                    session.Line();
                }
            },
            ("id", session.Get(_id))
        );

    private async Task<int> RunAsync(Session session, RemoteCommands commands)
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
            ("onlyTypes", string.Join('\n', session.Get(_onlyTypes) ?? [])),
            ("keepTypes", string.Join('\n', session.Get(_keepTypes) ?? [])),
            ("note", session.Get(_note)),
        ];
        var plan = await session.Client.PostAsync("erasures/plan", choice);
        if (session.Get(_dryRun))
        {
            return session.Show(plan, _ => session.Line(plan.Text("description")));
        }

        await session.ConfirmAsync(
            plan.Text("description"),
            "It can't be canceled, and imports and restores will leave these grains out."
        );

        // Not the plan's word: a silo that does not know of types must reject this one.
        var namesTypes = session.Get(_onlyTypes) is [_, ..] || session.Get(_keepTypes) is [_, ..];
        var confirmation = namesTypes ? "erase-types" : "erase";
        var starting = session.Client.PostAsync("erasures", [.. choice, ("confirmation", confirmation)]);
        if (session.Get(commands.NoWait))
        {
            return await session.RunJobAsync(starting);
        }

        var monitor = new JobMonitor(session, await starting);
        await monitor.RunAsync(receipt => PrintRemnants(session, receipt));
        return monitor.Result.Items("deleted") is [] ? ExitCode.NothingFound : ExitCode.Done;
    }
}
