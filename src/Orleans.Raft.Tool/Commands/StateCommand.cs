using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft state</c>: grain states, without activating their grains.</summary>
internal sealed class StateCommand : IRemoteCommand
{
    private readonly Argument<string> _type = Word(
        "type",
        "The grain type, as 'state types' lists it.",
        isOptional: true
    );
    private readonly Argument<string> _key = Word(
        "key",
        "The grain's key, as 'state list' shows it.",
        isOptional: true
    );
    private readonly Option<string> _id = Text("--id", "Instead of type and key: the id from 'state list --json'.");
    private readonly Option<string> _provider = Text("--provider", "The storage provider. Default: all.");
    private readonly Option<string> _name = Text("--name", "The state's name, as in [PersistentState]. Default: any.");
    private readonly Option<string> _prefix = PrefixOption();
    private readonly Option<ushort> _limit = LimitOption();

    public int Order => 40;

    public static Option<string> PrefixOption() => Text("--prefix", "Only grains whose key starts with this text.");

    public static Option<ushort> LimitOption() =>
        new("--limit") { Description = "The most rows to print; 0 for all.", DefaultValueFactory = _ => 100 };

    public Command Create(RemoteCommands commands) =>
        new("state", "Lists, shows and clears grain states.")
        {
            commands.Make("types", "Lists the grain types that have states.", [_provider], TypesAsync),
            commands.Make("list", "Lists states.", [_type, _prefix, _name, _provider, _limit], ListAsync),
            commands.Make("get", "Prints a state as JSON.", [_type, _key, _name, _provider, _id], async session =>
                session.Show(await FindAsync(session), found => Print(session, found))
            ),
            commands.Make("clear", "Deletes a state.", [_type, _key, _name, _provider, _id, commands.Yes], ClearAsync),
        };

    private static string Describe(JsonNode state) =>
        $"'{state["name"]}' of {state["type"]}/{state["key"]} ({state["bytes"]} bytes in {state["group"]}, ETag {state["etag"]})";

    private static void Print(Session session, JsonNode found)
    {
        session.Note($"State {Describe(found["state"]!)}");
        if (found["note"] is { } note)
        {
            session.Note($"{note} These are its bytes in Base64:");
            session.Line(found.Text("payload"));
        }
        else
        {
            session.Terminal.Output.WriteLine(found["value"]?.Print() ?? "null");
        }
    }

    private async Task<int> TypesAsync(Session session) =>
        session.Show(await session.Client.GetAsync("state-types", ("provider", session.Get(_provider))), all =>
            session.Rows(
                all.Items("types"),
                "No grain has a state.",
                ("type", kind => kind.Text("type")),
                ("state", kind => kind.Text("name")),
                ("provider", kind => kind.Text("provider"))
            )
        );

    private Task<int> ListAsync(Session session) =>
        session.ListAsync(
            "states",
            session.Get(_limit),
            states =>
                session.Rows(
                    states,
                    "No state matches. 'orleans-raft state types' lists the grain types.",
                    ("type", state => state.Text("type")),
                    ("key", state => state.Text("key")),
                    ("state", state => state.Text("name")),
                    ("group", state => state.Text("group")),
                    ("bytes", state => Figure.Of(state.Number("bytes")))
                ),
            [.. Filters(session), ("prefix", session.Get(_prefix))]
        );

    private (string, string?)[] Filters(Session session) =>
        [("type", session.Get(_type)), ("name", session.Get(_name)), ("provider", session.Get(_provider))];

    private Task<JsonNode> FindAsync(Session session) =>
        (session.Get(_key) is null) == (session.Get(_id) is null)
            ? throw new CommandException(ExitCode.Misused, "give a grain type and a key, or else --id.")
            : session.Client.GetAsync(
                "state",
                [.. Filters(session), ("key", session.Get(_key)), ("id", session.Get(_id))]
            );

    private async Task<int> ClearAsync(Session session)
    {
        var state = (await FindAsync(session))["state"]!;
        await session.ConfirmAsync(
            $"The state {Describe(state)} will be deleted on all replicas. Only a backup can bring it back.",
            "If the grain is active, it keeps its copy in memory, and its next write fails with a conflict."
        );
        return session.Show(
            await session.Client.PostAsync("state/clear", ("id", state.Text("id")), ("etag", state.Text("etag"))),
            done => session.Line(done.Text("message"))
        );
    }
}
