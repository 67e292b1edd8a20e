using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Orleans.Raft.Tidy;

/// <summary>A name in a file, and the layers or libraries to which it may refer.</summary>
internal sealed record Use(SyntaxNode Node, string Name, string[] Owners);

/// <summary>
/// Finds the layers that declare the types and registrations that a file uses. It reads syntax only: a name counts
/// if the file sees its namespace, and declares no member or nested type of that name.
/// </summary>
internal static class Declarations
{
    // Orleans' SDK imports these into every file of the projects that reference it.
    private static readonly string[] Implicit = ["Orleans.Hosting"];

    private static readonly ILookup<string, Declared> Known = (
        from layer in Layer.All
        from file in layer.Files
        from space in file.All<BaseNamespaceDeclarationSyntax>()
        from member in space.Members
        from name in NamesOf(member)
        let isApi = Layer.Shared.Contains($"{space.Name}")
        select new Declared(name, $"{space.Name}", isApi ? $"{layer.Name}.Api" : layer.Name)
    ).ToLookup(one => one.Name);

    public static IEnumerable<Use> UsedBy(SourceFile file)
    {
        var imported = file.All<UsingDirectiveSyntax>().Select(one => $"{one.Name}").Concat(Implicit).ToHashSet();
        var own = $"{file.All<BaseNamespaceDeclarationSyntax>().FirstOrDefault()?.Name}";
        var members = file.Nodes.Select(MemberName).ToHashSet();
        foreach (var node in file.All<SimpleNameSyntax>())
        {
            var (name, prefix) = (node.Identifier.Text, PrefixOf(node));
            var isCall = prefix is not null && node.Parent!.Parent is InvocationExpressionSyntax;
            var found =
                isCall ? Known[name + "()"].Where(IsVisible)
                : prefix is not null
                    ? Known[name].Where(one => $".{one.Namespace}".EndsWith($".{prefix}", StringComparison.Ordinal))
                : SyntaxFacts.IsInTypeOnlyContext(node) || (IsTypeOfMember(node) && !members.Contains(name))
                    ? Known[name].Where(IsVisible)
                : [];
            yield return new Use(node, name, [.. found.Select(one => one.Layer).Distinct()]);
        }

        bool IsVisible(Declared one) => imported.Contains(one.Namespace) || Layer.IsUnder(own, one.Namespace);
    }

    // A type's name, and with parentheses those of its methods that register services. Other extension methods can't be
    // told from members by their names.
    private static IEnumerable<string> NamesOf(MemberDeclarationSyntax member) =>
        member
            .ChildNodes()
            .OfType<MethodDeclarationSyntax>()
            .Where(method =>
                !method.Modifiers.Any(SyntaxKind.PrivateKeyword)
                && $"{method.ParameterList.Parameters.FirstOrDefault()}".Split(' ')
                    is ["this", "IServiceCollection" or "ISiloBuilder" or "IClientBuilder", ..]
            )
            .Select(method => $"{method.Identifier}()")
            .Append(
                member is DelegateDeclarationSyntax one
                    ? one.Identifier.Text
                    : ((BaseTypeDeclarationSyntax)member).Identifier.Text
            );

    private static string? PrefixOf(SimpleNameSyntax name) =>
        name.Parent switch
        {
            QualifiedNameSyntax qualified when qualified.Right == name => $"{qualified.Left}".Replace("global::", ""),
            MemberAccessExpressionSyntax access when access.Name == name => $"{access.Expression}".Replace(
                "global::",
                ""
            ),
            _ => null,
        };

    // As in Type.Member, nameof(Type) and "is Type".
    private static bool IsTypeOfMember(SimpleNameSyntax name) =>
        name.Parent
            is MemberAccessExpressionSyntax
                or QualifiedNameSyntax
                or ConstantPatternSyntax
                or ArgumentSyntax
                {
                    Parent.Parent: InvocationExpressionSyntax
                    {
                        Expression: IdentifierNameSyntax { Identifier.Text: "nameof" }
                    }
                };

    private static string? MemberName(SyntaxNode node) =>
        node switch
        {
            PropertyDeclarationSyntax property => property.Identifier.Text,
            VariableDeclaratorSyntax variable => variable.Identifier.Text,
            ParameterSyntax parameter => parameter.Identifier.Text,
            BaseTypeDeclarationSyntax type => type.Identifier.Text,
            _ => null,
        };

    private sealed record Declared(string Name, string Namespace, string Layer);
}
