using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft usage</c>: which states cause the load, and what takes the space.</summary>
internal sealed class UsageCommand : IRemoteCommand
{
    private static readonly (string Title, Func<JsonNode, object> Cell)[] StateColumns =
    [
        ("provider", row => row["state"]!.Text("provider")),
        ("type", row => row["state"]!.Text("type")),
        ("key", row => row["state"]!.ProgramKey("(hidden)")),
        ("stored key", row => row["state"]!.StoredKey()),
        ("name", row => row["state"]!.Text("name")),
    ];

    public int Order => 32;

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "usage",
            "Shows the busiest and the largest states, the load and the states by grain type, and what fills the disks.",
            [],
            async session => session.Show(await session.Client.GetAsync("usage"), usage => Print(session, usage))
        );

    private static void Print(Session session, JsonNode usage)
    {
        (string, Func<JsonNode, object>)[] rates =
        [
            Text("writes/s", "writesPerSecond"),
            Text("reads/s", "readsPerSecond"),
        ];
        var lacksSilos = usage.Items("silent") is not [];
        Section("Load by grain type", "loads", [Text("provider"), Text("type"), .. rates], lacksSilos);
        Section("Busiest states", "busiest", [.. StateColumns, .. rates], lacksSilos);
        Section("Largest states", "largest", [.. StateColumns, Bytes("size", "bytes")]);
        Section(
            "States by grain type",
            "types",
            [
                Text("provider"),
                Text("type"),
                Text("name"),
                ("states", row => NumericText.Of(row.Number("states"))),
                Bytes("size", "bytes"),
                ("orphaned", row => row.Is("isOrphaned") ? "yes" : "-"),
            ]
        );
        Section(
            "One copy of the data, uncompressed",
            "parts",
            [Text("family"), Text("part"), Bytes("size", "bytes"), ("rows", row => NumericText.Of(row.Number("rows")))]
        );
        Section(
            "Data directories",
            "disks",
            [Text("silo"), Bytes("log"), Bytes("state"), Bytes("evidence"), Bytes("other")]
        );
        if (usage.Items("types").Any(row => row.Is("isOrphaned")))
        {
            session.Note(
                "The grain class of the orphaned states was removed. If it was renamed, give it its former grain type. "
                    + "To delete them, run 'orleans-raft state drop TYPE --name NAME'."
            );
        }

        if (usage.Number("uncounted") is > 0 and var uncounted)
        {
            session.Note(
                $"The figures leave out {uncounted} of the groups, which have no leader or are still being counted."
            );
        }

        if (usage.Items("silent") is [_, ..] silent)
        {
            session.Note(
                $"The figures leave out silos that did not answer: {string.Join(", ", silent.Select(silo => $"{silo}"))}."
            );
        }

        void Section(string title, string field, (string, Func<JsonNode, object>)[] columns, bool? isPartial = null)
        {
            var none = isPartial ?? usage.Number("uncounted") > 0 ? "unknown" : "none";
            session.Line(usage.Items(field) is [] ? $"{title}: {none}" : title);
            Table.Write(session.Terminal.Output, usage.Items(field), columns);
            session.Line();
        }
    }

    private static (string, Func<JsonNode, object>) Text(string title, string? field = null) =>
        (title, row => row.Text(field ?? title));

    private static (string, Func<JsonNode, object>) Bytes(string title, string? field = null) =>
        (title, row => NumericText.Bytes(row.Number(field ?? title)));
}
