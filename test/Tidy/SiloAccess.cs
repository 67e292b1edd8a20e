using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Orleans.Raft.Tidy;

/// <summary>
/// Keeps features from reaching the silo except through <c>IFeatureHost</c>. The layers can't say this, because the
/// interface and the parts behind it belong to the same layers. There are two ways around it: a feature names one of those
/// parts, or the interface hands one out. <c>src/BannedSymbols.Features.txt</c> lists the parts.
/// </summary>
internal static class SiloAccess
{
    private const string Clustering = "src/Orleans.Raft.Clustering/";

    private static readonly string[] Projects = ["Clustering", "Engine", "Journaling", "Rows", "Storage", "Streams"];

    // The full names by the simple ones.
    private static readonly Dictionary<string, string> Parts = File.ReadLines(
            Path.Combine(Repository.Current.Root, "src", "BannedSymbols.Features.txt")
        )
        .Where(line => line.StartsWith("T:", StringComparison.Ordinal))
        .Select(line => line[2..].Split(';')[0])
        .ToDictionary(name => name.Split('.')[^1]);

    public static IEnumerable<Finding> AroundTheHost(IEnumerable<SourceFile> files) =>
        from file in files
        from name in file.All<IdentifierNameSyntax>()
        let why = WhyWrong(file, name)
        where why is not null
        select new Finding(file.Path, file.LineOf(name), Rules.NameOfMember(name), $"{why} {name}");

    private static string? WhyWrong(SourceFile file, IdentifierNameSyntax name)
    {
        var isFeature = Projects.Any(project => IsIn($"src/Orleans.Raft.{project}/"));
        if (name.Identifier.Text == "IBackupHost")
        {
            return isFeature && !IsIn("src/Orleans.Raft.Rows/Backup/") ? "is no part of backups, and uses" : null;
        }

        if (!Parts.TryGetValue(name.Identifier.Text, out var part))
        {
            return null;
        }

        // Clustering builds a silo of its own from the layer Cluster. It could reach the storage's only through Hosting.
        var isOwn =
            IsIn(Clustering) && !IsIn($"{Clustering}SingleActivation/") && Layer.IsUnder(part, "Orleans.Raft.Cluster");
        return isFeature && !isOwn ? "uses"
            : IsIn("src/Orleans.Raft/Hosting/Features/") && IsHandedOut(name) ? "hands out"
            : null;

        bool IsIn(string folder) => file.Path.StartsWith(folder, StringComparison.Ordinal);
    }

    // Whether the name is in the signature of a member that others can use.
    private static bool IsHandedOut(SyntaxNode name) =>
        name.Ancestors().OfType<MemberDeclarationSyntax>().First() is var member and not BaseTypeDeclarationSyntax
        && !member.Modifiers.Any(SyntaxKind.PrivateKeyword)
        && !name.Ancestors().Any(node => node is BlockSyntax or ArrowExpressionClauseSyntax or EqualsValueClauseSyntax);
}
