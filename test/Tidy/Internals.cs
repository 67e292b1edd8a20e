using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Orleans.Raft.Tidy;

/// <summary>
/// Finds uses of what the compiler does not check, outside the folders named Internals, or in classes that the silo's
/// OrleansInternalsCheck does not ask.
/// </summary>
internal static partial class Internals
{
    private const string Method = "FindDifferences";

    public static IEnumerable<Finding> Unchecked(IReadOnlyList<SourceFile> files)
    {
        var asked = files.SelectMany(AskedIn).ToHashSet(StringComparer.Ordinal);
        return from file in files
            where
                !asked.Contains(Path.GetFileNameWithoutExtension(file.Path))
                || !file.Path.Contains("/Internals/", StringComparison.Ordinal)
            from node in file.Nodes.Where(IsByName)
            select new Finding(file.Path, file.LineOf(node), Rules.NameOfMember(node), $"has {node}");
    }

    private static IEnumerable<string> AskedIn(SourceFile file) =>
        from call in file.All<InvocationExpressionSyntax>()
        where $"{call.Expression}".EndsWith(".RelyOnOrleans", StringComparison.Ordinal)
        from name in call.ArgumentList.DescendantNodes().OfType<IdentifierNameSyntax>()
        where name.Identifier.Text == Method
        select name.Parent is MemberAccessExpressionSyntax access && access.Name == name
            ? $"{access.Expression}"
            : Path.GetFileNameWithoutExtension(file.Path);

    private static bool IsByName(SyntaxNode node) =>
        node switch
        {
            AttributeSyntax attribute => $"{attribute.Name}".Contains("UnsafeAccessor", StringComparison.Ordinal),
            MemberAccessExpressionSyntax access => access.Name.Identifier.Text == "NonPublic",
            InvocationExpressionSyntax { ArgumentList.Arguments: [var first, ..] } call => Lookup()
                .IsMatch($"{call.Expression}") && !$"{first}".StartsWith("nameof(", StringComparison.Ordinal),
            LiteralExpressionSyntax { Token.Value: string text } => TypeOfOrleans().IsMatch(text),
            BinaryExpressionSyntax { Right: LiteralExpressionSyntax { Token.Value: string } } comparison => NameOfCode()
                .IsMatch($"{comparison.Left}"),
            _ => false,
        };

    // A JSON element has a method GetProperty too.
    [GeneratedRegex(
        @"(\.Get(Type|NestedType|Interface|Member|Method|Field)|([Tt]ype|GetType\(\)|typeof\(.*\))\s*\.GetProperty)$"
    )]
    private static partial Regex Lookup();

    [GeneratedRegex(@"^Orleans\.(?!Raft)[A-Z][\w.`]*$")]
    private static partial Regex TypeOfOrleans();

    [GeneratedRegex(@"(\.MethodName|\.InterfaceName|(Type|GetType\(\))\.(Full)?Name)$")]
    private static partial Regex NameOfCode();
}
