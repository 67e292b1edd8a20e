using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Orleans.Raft.Tidy;

/// <summary>
/// The arrows of docs/internals/architecture.md read off the source text: the third net under the fence projects and
/// the banned symbols, and the only one for the arrows inside one assembly. A type belongs to the layer whose folder
/// declares it, whatever its namespace.
/// </summary>
/// <param name="Name">As on that page.</param>
/// <param name="Folder">Its path below <c>src</c>.</param>
/// <param name="Namespaces">Those that it declares, separated by blanks.</param>
/// <param name="Arrows">The layers and libraries that it may use, separated by blanks. <c>Hosting.Api</c> stands for
/// what Hosting declares in the <see cref="Shared"/> namespaces, such as its exceptions and options.</param>
internal sealed record Layer(string Name, string Folder, string Namespaces, string Arrows)
{
    private const string Hosts = "Microsoft.Extensions Microsoft.AspNetCore Orleans";
    private const string OnHosting = $"Core Abstractions Wire Replication Cluster Hosting Google.Protobuf {Hosts}";
    private const string OnRows = $"{OnHosting} Client Metadata Records Internals Backup Rows";
    private const string Storage = "Orleans.Raft.Storage";

    /// <summary>Each layer comes after those that it may use.</summary>
    public static IReadOnlyList<Layer> All { get; } =
    [
        new("Core", "Orleans.Raft/Core", "Orleans.Raft.Core", ""),
        new("Abstractions", "Orleans.Raft/Abstractions", "Orleans.Raft", "Core"),
        new("Wire", "Orleans.Raft/Wire", "Orleans.Raft.Wire", "Core Abstractions Google.Protobuf"),
        new(
            "Replication",
            "Orleans.Raft/Replication",
            "Orleans.Raft.Replication",
            "Core Abstractions Wire Microsoft.Extensions"
        ),
        new(
            "Cluster",
            "Orleans.Raft/Cluster",
            "Orleans.Raft.Cluster",
            "Core Abstractions Wire Replication Google.Protobuf Microsoft.Extensions"
        ),
        new(
            "Hosting",
            "Orleans.Raft/Hosting",
            "Orleans.Raft.Hosting",
            $"Core Abstractions Wire Replication Cluster Google.Protobuf {Hosts}"
        ),
        new("Records", "Orleans.Raft/Records", $"{Storage}.Records", $"Abstractions {Hosts}"),
        new(
            "Client",
            "Orleans.Raft.Client",
            $"{Storage}.Clustering {Storage}.Indexes",
            $"Core Abstractions Wire Hosting.Api Records Google.Protobuf {Hosts}"
        ),
        new(
            "Engine",
            "Orleans.Raft.Engine",
            $"{Storage}.Engine",
            "Core Abstractions Wire Google.Protobuf Microsoft.Win32.SafeHandles"
        ),
        new(
            "EngineHosting",
            "Orleans.Raft.Engine/Hosting",
            "Orleans.Hosting",
            $"Abstractions Cluster Hosting Engine {Hosts}"
        ),
        new("Metadata", "Orleans.Raft.Rows/Metadata", $"{Storage}.Metadata", OnHosting),
        new("Internals", $"{Storage}/Internals", "Orleans.Raft", $"Abstractions Hosting Records {Hosts}"),
        new("Rows", "Orleans.Raft.Rows", $"{Storage}.Rows", $"{OnHosting} Metadata Records"),
        new("Backup", "Orleans.Raft.Rows/Backup", $"{Storage}.Backup", $"{OnHosting} Metadata Records Engine Rows"),
        new("RowHosting", "Orleans.Raft.Rows/Hosting", $"{Storage}.Rows", $"{OnRows} EngineHosting"),
        new(
            "StreamInternals",
            "Orleans.Raft.Streams/Internals",
            "Orleans.Raft",
            $"Abstractions Hosting Records {Hosts}"
        ),
        new(
            "Reminders",
            "Orleans.Raft.Streams/Reminders",
            $"{Storage}.Reminders",
            $"Abstractions Cluster Hosting.Api Metadata Records StreamInternals Backup Rows RowHosting {Hosts}"
        ),
        new(
            "Streams",
            "Orleans.Raft.Streams",
            $"{Storage}.Streams",
            $"Abstractions Wire Replication Cluster Hosting Client Metadata Records StreamInternals Backup Rows {Hosts}"
        ),
        new("States", $"{Storage}/Provider/States", $"{Storage}.States", $"{OnHosting} Client Metadata Records Rows"),
        new("Indexes", $"{Storage}/Features/Indexes", $"{Storage}.Indexes", $"{OnRows} States"),
        new("Unique", $"{Storage}/Features/Unique", $"{Storage}.Unique", $"{OnRows} States Indexes"),
        new("Outbox", $"{Storage}/Features/Outbox", $"{Storage}.Outbox", $"{OnRows} States Streams"),
        new("Expiry", $"{Storage}/Features/Expiry", $"{Storage}.Expiry", $"{OnRows} States Indexes Outbox"),
        new(
            "Transactions",
            $"{Storage}/Features/Transactions",
            $"{Storage}.Transactions",
            $"{OnRows} States Indexes Outbox"
        ),
        new(
            "EventSourcing",
            $"{Storage}/Features/EventSourcing",
            $"{Storage}.EventSourcing",
            $"{OnRows} States Outbox"
        ),
        // Other storages have stored the full name of MoveMarker.
        new(
            "Migration",
            $"{Storage}/Features/Migration",
            $"{Storage}.Migration {Storage}.Provider",
            $"{OnRows} StreamInternals States Indexes"
        ),
        new("Feed", $"{Storage}/Features/Feed", $"{Storage}.Feed", $"{OnRows} States Indexes Migration"),
        new(
            "Releases",
            $"{Storage}/Features/Releases",
            $"{Storage}.Releases",
            $"{OnRows} States Indexes Migration Feed"
        ),
        new(
            "Erasure",
            $"{Storage}/Features/Erasure",
            $"{Storage}.Erasure",
            $"{OnRows} Engine.Api States Indexes Streams Outbox Migration Unique"
        ),
        new(
            "Options",
            $"{Storage}/Provider/Options",
            "Orleans.Configuration",
            $"{OnRows} States Indexes Outbox Migration Releases"
        ),
        new(
            "Import",
            $"{Storage}/Features/Import",
            $"{Storage}.Import",
            $"{OnRows} Options States Indexes Unique Outbox Expiry Transactions Migration Releases Erasure"
        ),
        new(
            "ClusteringInternals",
            "Orleans.Raft.Clustering/Internals",
            "Orleans.Raft",
            $"Abstractions Hosting {Hosts}"
        ),
        new(
            "Clustering",
            "Orleans.Raft.Clustering",
            $"{Storage}.Clustering",
            "Core Abstractions Wire Replication Cluster Hosting.Api Client ClusteringInternals EngineHosting "
                + $"Google.Protobuf {Hosts}"
        ),
        new(
            "SingleActivation",
            "Orleans.Raft.Clustering/SingleActivation",
            $"{Storage}.SingleActivation",
            $"Core Abstractions Replication Hosting Client ClusteringInternals Clustering {Hosts}"
        ),
        new(
            "ClusteringHosting",
            "Orleans.Raft.Clustering/Hosting",
            $"{Storage}.Clustering",
            $"Abstractions Cluster Hosting.Api Client ClusteringInternals Clustering SingleActivation Engine EngineHosting {Hosts}"
        ),
        new(
            "Provider",
            $"{Storage}/Provider",
            $"{Storage}.Provider",
            $"{OnRows} EngineHosting States Indexes Unique Outbox Expiry Transactions Migration Releases Erasure Feed "
                + "Options Import SingleActivation EventSourcing"
        ),
        new(
            "StreamHosting",
            $"{Storage}/Features/Streams",
            $"{Storage}.Streams",
            $"{OnRows} RowHosting StreamInternals Streams Outbox Releases Options Provider"
        ),
        new(
            "Journaling",
            "Orleans.Raft.Journaling",
            "Orleans.Raft.Journaling",
            $"Abstractions Cluster Hosting.Api Client.Api Rows RowHosting Releases Google.Protobuf {Hosts}"
        ),
        new(
            "Setup",
            $"{Storage}/Features/Setup",
            $"{Storage}.Setup",
            $"Abstractions Hosting Client Reminders Options Provider Clustering ClusteringHosting {Hosts}"
        ),
        new(
            "Admin",
            "Orleans.Raft.Admin",
            "Orleans.Raft.Admin",
            "Abstractions Wire Replication Cluster Hosting Client Metadata Records Backup Rows Reminders "
                + "Streams States Indexes Expiry "
                + $"StreamInternals Migration Options Import Provider Clustering "
                + $"Engine.Api Erasure Feed.Api SingleActivation {Hosts}"
        ),
        new(
            "Testing",
            "Orleans.Raft.Testing",
            "Orleans.Raft.Testing",
            "Abstractions Wire Hosting Client Metadata Records Backup Rows Reminders Streams States Indexes "
                + "Outbox Releases Options Provider "
                + $"StreamInternals SingleActivation {Hosts}"
        ),
        new("Aspire", "Orleans.Raft.Aspire", "Aspire.Hosting Aspire.Hosting.ApplicationModel", "Microsoft.Extensions"),
        new(
            "Listings",
            "Orleans.Raft.Migration",
            "Orleans.Raft.Migration",
            $"Abstractions Hosting Records Migration Options Provider {Hosts}"
        ),
        new("S3", "Orleans.Raft.Backup.S3", "Orleans.Raft.Backup.S3", $"Abstractions Backup {Hosts}"),
        new("Azure", "Orleans.Raft.Backup.Azure", "Orleans.Raft.Backup.Azure", $"Abstractions Backup {Hosts}"),
        new(
            "Tool",
            "Orleans.Raft.Tool",
            "Orleans.Raft.Tool",
            "Abstractions Hosting.Api Engine Records Backup Clustering S3 Azure Orleans"
        ),
    ];

    /// <summary>Namespaces that a layer may declare besides its own, as Orleans' own packages do.</summary>
    public static readonly string[] Shared = ["Orleans.Hosting", "Orleans.Configuration", "Orleans.Raft"];

    private static readonly string[] Libraries =
    [
        "Google.Protobuf",
        "Microsoft.Win32.SafeHandles",
        "Microsoft.Extensions",
        "Microsoft.AspNetCore",
        "Orleans",
    ];

    public string[] MayUse { get; } = Arrows.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    /// <summary>The files in its folder, without those of layers whose folders lie inside it.</summary>
    public IEnumerable<SourceFile> Files =>
        Repository
            .Current.Under($"src/{Folder}/")
            .Except(
                All.Where(inner => inner.Folder.StartsWith($"{Folder}/", StringComparison.Ordinal))
                    .SelectMany(inner => inner.Files)
            );

    /// <summary>The layers and libraries that this layer's files use although no arrow leads there.</summary>
    public IEnumerable<Finding> WrongArrows() => WrongArrows(Files);

    public IEnumerable<Finding> WrongArrows(IEnumerable<SourceFile> files) =>
        from file in files
        from use in NamespacesIn(file).Concat(Declarations.UsedBy(file))
        where use.Owners.Length > 0 && !use.Owners.Any(owner => Permits(owner, file))
        select new Finding(
            file.Path,
            file.LineOf(use.Node),
            Path.GetFileName(file.Path),
            $"{Name} may not use {use.Name} ({string.Join(", ", use.Owners)})"
        );

    /// <summary>Files whose namespace is not their layer's.</summary>
    public IEnumerable<Finding> WrongNamespaces() =>
        from file in Files
        from declaration in file.All<BaseNamespaceDeclarationSyntax>()
        let name = declaration.Name.ToString()
        where
            !Namespaces.Split(' ').Contains(name)
            && !(
                Name is not ("Core" or "Abstractions" or "Wire" or "Replication" or "Cluster" or "Tool")
                && Shared.Contains(name)
            )
        select new Finding(file.Path, file.LineOf(declaration), name, $"{Name} lives in {Namespaces}");

    // A feature's registration connects it with the other features and with the provider's options.
    private static bool IsRegistration(SourceFile file) =>
        file.Path.StartsWith($"src/{Storage}/Features/", StringComparison.Ordinal)
        && file.Path.EndsWith("Registration.cs", StringComparison.Ordinal);

    private string[] MayUseIn(SourceFile file) =>
        IsRegistration(file) ? [.. MayUse, .. All.Single(static layer => layer.Name == "Provider").MayUse] : MayUse;

    private bool Permits(string owner, SourceFile file) =>
        MayUseIn(file).Append(Name).Any(allowed => owner == allowed || owner == $"{allowed}.Api");

    // The engine's own options live in Orleans.Configuration, as all do. That nothing of Orleans itself comes with the
    // name is what Engine.Fence proves.
    private IEnumerable<Use> NamespacesIn(SourceFile file) =>
        from node in file.Nodes
        where
            node is UsingDirectiveSyntax { Alias: null } or QualifiedNameSyntax or MemberAccessExpressionSyntax
            && node.Parent
                is not (
                    QualifiedNameSyntax
                    or MemberAccessExpressionSyntax
                    or UsingDirectiveSyntax { Alias: null }
                    or BaseNamespaceDeclarationSyntax
                )
        let text = (node is UsingDirectiveSyntax @using ? @using.Name : node)?.ToString().Replace("global::", "") ?? ""
        where
            text.Contains('.', StringComparison.Ordinal)
            && !(Name == "Engine" && IsUnder(text, "Orleans.Configuration"))
        select new Use(node, text, OwnersOf(text));

    /// <summary>The layers or the library that a dotted name leads to; none for the BCL and for local things.</summary>
    private static string[] OwnersOf(string text) =>
        !Libraries.Any(library => IsUnder(text, library)) ? []
        : All.Where(layer => layer.Namespaces.Split(' ').Except(Shared).Any(space => IsUnder(text, space))).ToList()
            is [_, ..] layers
            ? [.. layers.Select(layer => layer.Name)]
        : IsUnder(text, Storage) ? ["Storage"]
        : IsUnder(text, "Orleans.Raft") ? ["Abstractions"]
        : [.. Libraries.Where(library => IsUnder(text, library))];

    public static bool IsUnder(string name, string space) =>
        name == space || name.StartsWith(space + ".", StringComparison.Ordinal);
}
