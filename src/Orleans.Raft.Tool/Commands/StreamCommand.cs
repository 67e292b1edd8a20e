using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft stream</c>: the streams that are stored in Raft groups.</summary>
internal sealed class StreamCommand : IRemoteCommand
{
    private readonly Option<string> _provider = Text("--provider", "Only the queues of this stream provider.");
    private readonly Option<string> _only = Text("--provider", "The stream provider, if there are several.");
    private readonly Option<string> _namespace = Text("--namespace", "The stream's namespace, if it has one.");
    private readonly Option<string> _key = Text("--key", "The stream's key.");
    private readonly Option<string> _latest = Text("--limit", "How many entries to print, up to 100. Default: 20.");
    private readonly Option<ushort> _limit = StateCommand.LimitOption();

    public int Order => 53;

    /// <summary>A count that the silo ends at a limit, or may not know.</summary>
    public static NumericText Counted(JsonNode row, string field)
    {
        if (row.Number(field) is not { } count)
        {
            return new("?");
        }

        return new(count == row.Number("mostCounted") ? $"{count}+" : $"{count}");
    }

    public Command Create(RemoteCommands commands)
    {
        var command = new Command(
            "stream",
            "Shows streams, their events and their queues, and resolves failing deliveries and dead letters."
        )
        {
            commands.Make("list", "Lists the queues with their sizes and lags.", [_provider], ListAsync),
            commands.Make(
                "retained",
                "Lists the streams that have events, with their lags.",
                [_only, _limit],
                ListStreamsAsync
            ),
            commands.Make(
                "recent",
                "Prints the latest events of a stream, newest first.",
                [_namespace, _key, _only, _latest],
                ReadRecentAsync
            ),
        };
        Array.ForEach(new StreamFailureCommands().Create(commands), command.Subcommands.Add);
        command.Subcommands.Add(
            OrphanDrop.Make(
                commands,
                "drop-subscriptions",
                "subscriptions",
                "Removes the subscriptions of a grain type that no silo has."
            )
        );
        return command;
    }

    private static void Print(Session session, JsonNode[] queues)
    {
        session.Rows(
            queues,
            "There are no queues. Only those of AddRaftStreams are listed.",
            ("provider", queue => queue.Text("provider")),
            ("queue", queue => queue.Text("queue")),
            ("entries", Known(queue => NumericText.Of(queue.Number("entries")))),
            ("size", Known(queue => NumericText.Bytes(queue.Number("bytes")))),
            ("lag", Known(queue => NumericText.Of(queue.Number("lag")))),
            ("seconds", Known(queue => queue.Text("lagSeconds"))),
            ("dropped", Known(queue => NumericText.Of(queue.Number("dropped")))),
            ("furthest behind", queue => queue.Items("lagging") is [var first, ..] ? first.ToString() : "-")
        );
        foreach (var queue in queues.Where(static queue => queue["problem"] is not null))
        {
            session.Note($"{queue.Text("group")} did not answer: {queue.Text("problem")}");
        }

        if (queues.Sum(static queue => queue.Number("failing")) is > 0 and var failing)
        {
            session.Note($"Failing deliveries: {failing}. 'orleans-raft stream failing' lists them.");
        }

        if (queues.Sum(static queue => queue.Number("deadLetters")) is > 0 and var letters)
        {
            session.Note($"Dead letters: {letters}. 'orleans-raft stream letters' lists them.");
        }

        static Func<JsonNode, object> Known(Func<JsonNode, object> cell) =>
            queue => queue["problem"] is null ? cell(queue) : "?";
    }

    private Task<int> ListStreamsAsync(Session session) =>
        session.ListAsync(
            "streams/retained",
            session.Get(_limit),
            streams =>
                session.Rows(
                    streams,
                    "No stream has a retained event.",
                    ("namespace", one => one.Text("namespace", "-")),
                    ("key", one => one.Text("key")),
                    ("queue", one => one.Text("queue")),
                    ("entries", one => Counted(one, "entries")),
                    ("lag", one => Counted(one, "lag"))
                ),
            ("provider", session.Get(_only))
        );

    private async Task<int> ReadRecentAsync(Session session)
    {
        var key = session.Get(_key)
            ?? throw new CommandException(ExitCode.Misused, "Name the stream with --namespace and --key.");
        var recent = await session.Client.GetAsync(
            "streams/recent",
            ("provider", session.Get(_only)),
            ("namespace", session.Get(_namespace)),
            ("key", key),
            ("limit", session.Get(_latest))
        );
        return session.Show(recent, _ =>
        {
            foreach (var one in recent.Items("entries"))
            {
                session.Line(
                    $"{one.Text("number")}  {one.Time("publishedAt")}  {one["events"]?.PrintLine() ?? one.Text("note")}"
                );
            }

            if (recent.Items("entries") is [] || recent.Is("hasMore"))
            {
                session.Note(
                    recent.Is("hasMore") ? "The stream has older events too." : "The stream has no retained event."
                );
            }
        });
    }

    private async Task<int> ListAsync(Session session) =>
        session.Show(await session.Client.GetAsync("streams", ("provider", session.Get(_provider))), all =>
            Print(session, all.Items("queues"))
        );
}
