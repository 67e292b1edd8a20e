using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Orleans.Raft.Tidy;

/// <summary>
/// The arrows of docs/internals/architecture.md read off the source text: the third net under the fence projects and
/// the banned symbols, and the only one for the arrows inside one assembly (Hosting, Provider, Reminders, Clustering).
/// </summary>
internal sealed record Layer(string Name, string Folder, string Namespace, string[] MayUse)
{
    private const string Hosts = "Microsoft.Extensions, Microsoft.AspNetCore, Orleans";

    public static IReadOnlyList<Layer> All { get; } =
    [
        new("Core", "src/Orleans.Raft/Core/", "Orleans.Raft.Core", []),
        new("Abstractions", "src/Orleans.Raft/Abstractions/", "Orleans.Raft", ["Core"]),
        new("Wire", "src/Orleans.Raft/Wire/", "Orleans.Raft.Wire", ["Core", "Abstractions", "Google.Protobuf"]),
        new(
            "Replication",
            "src/Orleans.Raft/Replication/",
            "Orleans.Raft.Replication",
            ["Core", "Abstractions", "Wire", "Microsoft.Extensions"]
        ),
        new(
            "Cluster",
            "src/Orleans.Raft/Cluster/",
            "Orleans.Raft.Cluster",
            ["Core", "Abstractions", "Wire", "Replication", "Google.Protobuf", "Microsoft.Extensions"]
        ),
        new(
            "Hosting",
            "src/Orleans.Raft/Hosting/",
            "Orleans.Raft.Hosting",
            ["Core", "Abstractions", "Wire", "Replication", "Cluster", "Google.Protobuf", Hosts]
        ),
        new(
            "Engine",
            "src/Orleans.Raft.Storage/Engine/",
            "Orleans.Raft.Storage.Engine",
            ["Core", "Abstractions", "Wire", "Google.Protobuf", "RocksDbSharp", "Microsoft.Win32.SafeHandles"]
        ),
        new(
            "Backup",
            "src/Orleans.Raft.Storage/Backup/",
            "Orleans.Raft.Storage.Backup",
            ["Core", "Abstractions", "Wire", "Replication", "Cluster", "Hosting", "Engine", "Google.Protobuf", Hosts]
        ),
        new(
            "Rows",
            "src/Orleans.Raft.Storage/Rows/",
            "Orleans.Raft.Storage.Rows",
            ["Core", "Abstractions", "Wire", "Replication", "Cluster", "Hosting", "Backup", "Google.Protobuf", Hosts]
        ),
        .. new[] { "Provider", "States", "Indexes", "Expiry", "Outbox/Commit", "Outbox/Rows" }.Select(
            folder => new Layer(
                "Provider",
                $"src/Orleans.Raft.Storage/{folder}/",
                "Orleans.Raft.Storage.Provider",
                [
                    "Core",
                    "Abstractions",
                    "Wire",
                    "Replication",
                    "Cluster",
                    "Hosting",
                    "Backup",
                    "Rows",
                    "Google.Protobuf",
                    Hosts,
                ]
            )
        ),
        new(
            "Reminders",
            "src/Orleans.Raft.Storage/Reminders/",
            "Orleans.Raft.Storage.Reminders",
            ["Abstractions", "Cluster", "Backup", "Rows", Hosts]
        ),
        new(
            "Streams",
            "src/Orleans.Raft.Storage/Streams/",
            "Orleans.Raft.Storage.Streams",
            ["Abstractions", "Wire", "Replication", "Cluster", "Hosting", "Backup", "Rows", Hosts]
        ),
        new(
            "Outbox",
            "src/Orleans.Raft.Storage/Outbox/",
            "Orleans.Raft.Storage.Outbox",
            ["Abstractions", "Replication", "Cluster", "Hosting", "Backup", "Rows", "Provider", "Streams", Hosts]
        ),
        new(
            "Journaling",
            "src/Orleans.Raft.Journaling/",
            "Orleans.Raft.Journaling",
            ["Abstractions", "Cluster", "Rows", "Google.Protobuf", Hosts]
        ),
        new(
            "Clustering",
            "src/Orleans.Raft.Storage/Clustering/",
            "Orleans.Raft.Storage.Clustering",
            ["Core", "Abstractions", "Wire", "Replication", "Cluster", "Google.Protobuf", Hosts]
        ),
        // Shares its namespace with Clustering, which it cannot use: its project has no reference to it.
        new(
            "Client",
            "src/Orleans.Raft.Client/",
            "Orleans.Raft.Storage.Clustering",
            ["Core", "Abstractions", "Wire", "Google.Protobuf", Hosts]
        ),
        new(
            "SingleActivation",
            "src/Orleans.Raft.Storage/SingleActivation/",
            "Orleans.Raft.Storage.SingleActivation",
            ["Core", "Abstractions", "Replication", "Hosting", "Clustering", Hosts]
        ),
        new(
            "Admin",
            "src/Orleans.Raft.Admin/",
            "Orleans.Raft.Admin",
            [
                "Abstractions",
                "Replication",
                "Cluster",
                "Hosting",
                "Backup",
                "Rows",
                "Provider",
                "Reminders",
                "Streams",
                "Clustering",
                Hosts,
            ]
        ),
        new("S3", "src/Orleans.Raft.Backup.S3/", "Orleans.Raft.Backup.S3", ["Abstractions", "Backup", Hosts]),
        new("Azure", "src/Orleans.Raft.Backup.Azure/", "Orleans.Raft.Backup.Azure", ["Abstractions", "Backup", Hosts]),
        new(
            "Tool",
            "src/Orleans.Raft.Tool/",
            "Orleans.Raft.Tool",
            ["Abstractions", "Engine", "Backup", "S3", "Azure", "Orleans"]
        ),
    ];

    /// <summary>Namespaces that a layer may declare besides its own, as Orleans' own packages do.</summary>
    private static readonly string[] Shared = ["Orleans.Hosting", "Orleans.Configuration", "Orleans.Raft"];

    public IEnumerable<SourceFile> Files =>
        Repository
            .Current.Under(Folder)
            .Where(file =>
                All.Where(layer => file.Path.StartsWith(layer.Folder, StringComparison.Ordinal))
                    .MaxBy(layer => layer.Folder.Length) == this
            );

    /// <summary>
    /// Names of other layers or libraries that this layer's files mention although no arrow leads there. The engine's
    /// own options live in Orleans.Configuration, as all do; that nothing of Orleans itself comes with the name is what
    /// Engine.Fence proves.
    /// </summary>
    public IEnumerable<Finding> WrongArrows() => WrongArrows(Files);

    public IEnumerable<Finding> WrongArrows(IEnumerable<SourceFile> files) =>
        from file in files
        from name in file
            .Root.DescendantNodes()
            .Where(node =>
                node is UsingDirectiveSyntax { Alias: null } or QualifiedNameSyntax or MemberAccessExpressionSyntax
            )
        let text = (name is UsingDirectiveSyntax @using ? @using.Name : name)?.ToString().Replace("global::", "") ?? ""
        where
            text.Contains('.', StringComparison.Ordinal)
            && name.Parent
                is not (
                    QualifiedNameSyntax
                    or MemberAccessExpressionSyntax
                    or UsingDirectiveSyntax
                    or BaseNamespaceDeclarationSyntax
                )
        let target = Target(text)
        where
            target is not null
            && target != Name
            && !(Name == "Client" && target == "Clustering")
            && !Permits(target, file)
            && !(Name == "Engine" && text == "Orleans.Configuration")
        select new Finding(
            file.Path,
            file.LineOf(name),
            Path.GetFileName(file.Path),
            $"{Name} may not use {text} ({target})"
        );

    /// <summary>Files whose namespace is not their layer's.</summary>
    public IEnumerable<Finding> WrongNamespaces() =>
        from file in Files
        from declaration in file.All<BaseNamespaceDeclarationSyntax>()
        let name = declaration.Name.ToString()
        where
            name != Namespace
            && !(
                Name is not ("Core" or "Abstractions" or "Wire" or "Replication" or "Cluster" or "Tool")
                && Shared.Contains(name)
            )
        select new Finding(file.Path, file.LineOf(declaration), name, $"{Name} lives in {Namespace}");

    private bool Permits(string target, SourceFile file) =>
        MayUse.Contains(target)
        || MayUse.Contains(Hosts) && Hosts.Split(", ").Contains(target)
        ||
        // Provider and Clustering meet the engine only where services are registered.
        target == "Engine"
            && Name is "Provider" or "Clustering"
            && file.Path.EndsWith("Extensions.cs", StringComparison.Ordinal);

    /// <summary>
    /// The layer or library that a dotted name leads to; nothing for the BCL and for members of local things.
    /// </summary>
    private static string? Target(string text)
    {
        var layer = All.Where(layer => layer.Name != "Abstractions" && IsUnder(text, layer.Namespace))
            .MaxBy(layer => layer.Namespace.Length);
        if (layer is not null)
        {
            return layer.Name;
        }
        if (IsUnder(text, "Orleans.Raft.Storage"))
        {
            return "Storage";
        }
        if (IsUnder(text, "Orleans.Raft"))
        {
            return "Abstractions";
        }
        string[] libraries =
        [
            "Google.Protobuf",
            "RocksDbSharp",
            "Microsoft.Win32.SafeHandles",
            "Microsoft.Extensions",
            "Microsoft.AspNetCore",
            "Orleans",
        ];
        return libraries.FirstOrDefault(library => IsUnder(text, library));
    }

    private static bool IsUnder(string name, string space) =>
        name == space || name.StartsWith(space + ".", StringComparison.Ordinal);
}
