using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Orleans.Raft.Tidy;

/// <summary>Finds the usual spellings of what docs/internals/architecture.md#shared-mechanisms has a type for.</summary>
internal static class Mechanisms
{
    public static IEnumerable<Finding> WrittenAgain(IEnumerable<SourceFile> files) =>
        from file in files
        from node in file.Nodes
        let type = TypeFor(node)
        where type is not null && type != Path.GetFileNameWithoutExtension(file.Path)
        select new Finding(file.Path, file.LineOf(node), Rules.NameOfMember(node), $"does the work of {type}");

    private static string? TypeFor(SyntaxNode node) =>
        IsDoubling(node) ? "Backoff"
        : IsEndTime(node) || IsTimedPoll(node) ? "Deadline"
        : IsRace(node) ? "TaskLimits"
        : IsVersionedProposal(node) ? "ControlGroup"
        : Calls(node, ".ReadOnAsync") && Rules.NameOfMember(node) != "ReadOnAsync" ? "ViewReader"
        : Calls(node, ".GetReloadToken") ? "SettingsReloader"
        : IsOwnTag(node) ? "StoredTags"
        : null;

    private static bool IsOwnTag(SyntaxNode node) =>
        node
            is VariableDeclaratorSyntax
            {
                Initializer.Value: LiteralExpressionSyntax,
                Parent: VariableDeclarationSyntax { Type: PredefinedTypeSyntax { Keyword.Text: "byte" } },
                Identifier.Text: var name,
            }
        && (name.EndsWith("Prefix", StringComparison.Ordinal) || name.EndsWith("Table", StringComparison.Ordinal));

    private static bool IsDoubling(SyntaxNode node) =>
        node switch
        {
            BinaryExpressionSyntax { OperatorToken.Text: "*", Right: ParenthesizedExpressionSyntax factor } =>
                factor.Expression
                    is BinaryExpressionSyntax { OperatorToken.Text: "<<", Right: not LiteralExpressionSyntax },
            AssignmentExpressionSyntax
            {
                Right: ConditionalExpressionSyntax { WhenTrue: BinaryExpressionSyntax grown }
            } assignment => grown.IsKind(SyntaxKind.MultiplyExpression) && $"{grown.Left}" == $"{assignment.Left}",
            _ => false,
        };

    private static bool IsEndTime(SyntaxNode node) =>
        node is BinaryExpressionSyntax { OperatorToken.Text: "+", Parent: EqualsValueClauseSyntax } sum
        && $"{sum.Left}".EndsWith(".Clock.Now", StringComparison.Ordinal);

    private static bool IsTimedPoll(SyntaxNode node) =>
        node is WhileStatementSyntax or DoStatementSyntax or ForStatementSyntax
        && node.DescendantNodes().Any(IsDelay)
        && node.DescendantNodes()
            .Any(inner => inner.Parent is BinaryExpressionSyntax && Calls(inner, ".GetElapsedTime"));

    private static bool IsRace(SyntaxNode node) =>
        (IsDelay(node) && node.Parent is ArgumentSyntax or EqualsValueClauseSyntax)
        || (
            Calls(node, ".WaitAsync")
            && node
                is InvocationExpressionSyntax
                {
                    ArgumentList.Arguments.Count: > 1,
                    Parent.Parent: InvocationExpressionSyntax outer
                }
            && $"{outer.ArgumentList}".Contains("SuppressThrowing", StringComparison.Ordinal)
        );

    private static bool IsVersionedProposal(SyntaxNode node) =>
        Calls(node, ".ProposeAsync")
        && node.DescendantNodes()
            .OfType<ObjectCreationExpressionSyntax>()
            .Any(change => $"{change.Type}" == "CatalogChange" && $"{change.ArgumentList?.Arguments[0]}" != "null");

    private static bool IsDelay(SyntaxNode node) => Calls(node, "Task.Delay");

    private static bool Calls(SyntaxNode node, string name) =>
        node is InvocationExpressionSyntax call && $"{call.Expression}".EndsWith(name, StringComparison.Ordinal);
}
