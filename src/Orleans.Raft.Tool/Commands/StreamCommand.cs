using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft stream</c>: the streams that are stored in Raft groups.</summary>
internal sealed class StreamCommand : IRemoteCommand
{
    private readonly Option<string> _provider = Text("--provider", "Only the queues of this stream provider.");

    public int Order => 53;

    public Command Create(RemoteCommands commands)
    {
        var command = new Command(
            "stream",
            "Shows the queues of streams, and resolves failing deliveries and dead letters."
        )
        {
            commands.Make("list", "Lists the queues with their sizes and lags.", [_provider], ListAsync),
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

    private async Task<int> ListAsync(Session session) =>
        session.Show(await session.Client.GetAsync("streams", ("provider", session.Get(_provider))), all =>
            Print(session, all.Items("queues"))
        );
}
