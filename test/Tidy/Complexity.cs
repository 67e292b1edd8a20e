using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Orleans.Raft.Tidy;

/// <summary>
/// Counts what a reader must keep in mind: the state of a class, and the branches of a method. Lines are not counted,
/// because a limit on them is met by packing statements together or by cutting a file in two.
/// </summary>
internal static class Complexity
{
    private const int MostVariables = 32;
    private const int MostBranches = 20;

    /// <summary>
    /// Classes with too many variables over all their parts. One that has outgrown its exception gets another name, which
    /// no exception covers. Records and options only carry data, and may have any number.
    /// </summary>
    public static IEnumerable<Finding> TooMuchState(
        IEnumerable<SourceFile> source,
        IReadOnlyDictionary<string, int> exceptions
    ) =>
        from part in source.SelectMany(file =>
            file.All<TypeDeclarationSyntax>().Select(type => (File: file, Type: type, Name: NameOf(type)))
        )
        where part.Type is not RecordDeclarationSyntax && !part.Name.EndsWith("Options", StringComparison.Ordinal)
        group part by (Folder: part.File.Path.Split('/')[1], part.Name) into parts
        let count = parts.Sum(part => VariablesOf(part.Type))
        where count > MostVariables
        let main = parts.MinBy(part => part.File.Path.Length)
        let granted = exceptions.GetValueOrDefault($"{main.File.Path}:{parts.Key.Name}", int.MaxValue)
        select new Finding(
            main.File.Path,
            main.File.LineOf(main.Type),
            count <= granted ? parts.Key.Name : $"{parts.Key.Name} (allowed: {granted})",
            $"has {count} fields and stored properties"
        );

    /// <summary>Members with too many conditions, loops and handlers. A switch is a table, and counts once.</summary>
    public static IEnumerable<Finding> TooManyBranches(IEnumerable<SourceFile> source) =>
        from file in source
        from member in file.All<MemberDeclarationSyntax>()
        where member is BaseMethodDeclarationSyntax or BasePropertyDeclarationSyntax
        let count = member.DescendantNodes().Count(IsBranch)
        where count > MostBranches
        select new Finding(file.Path, file.LineOf(member), Rules.NameOfMember(member), $"has {count} branches");

    /// <summary>
    /// Several assignments in one statement. They may stay together if a value reads another target, as in a swap, and
    /// where they declare the variables of a loop.
    /// </summary>
    public static IEnumerable<Finding> PackedAssignments(IEnumerable<SourceFile> source) =>
        from file in source
        from assignment in file.All<AssignmentExpressionSyntax>()
        where assignment is { Right: TupleExpressionSyntax, Left: TupleExpressionSyntax or DeclarationExpressionSyntax }
        where assignment.Parent is not ForStatementSyntax && !NeedsOldValue(assignment)
        select new Finding(file.Path, file.LineOf(assignment), Rules.NameOfMember(assignment), $"{assignment.Left}");

    private static bool NeedsOldValue(AssignmentExpressionSyntax assignment) =>
        assignment is { Left: TupleExpressionSyntax targets, Right: TupleExpressionSyntax values }
        && targets
            .Arguments.Index()
            .Any(target =>
                values
                    .Arguments.Skip(target.Index + 1)
                    .SelectMany(value => value.DescendantNodes())
                    .Any(node => node.IsEquivalentTo(target.Item.Expression, topLevel: false))
            );

    private static bool IsBranch(SyntaxNode node) =>
        node
            is IfStatementSyntax
                or ConditionalExpressionSyntax
                or SwitchStatementSyntax
                or SwitchExpressionSyntax
                or ForStatementSyntax
                or CommonForEachStatementSyntax
                or WhileStatementSyntax
                or DoStatementSyntax
                or CatchClauseSyntax;

    private static int VariablesOf(TypeDeclarationSyntax type) =>
        type
            .Members.Where(member =>
                !member.Modifiers.Any(SyntaxKind.StaticKeyword) && !member.Modifiers.Any(SyntaxKind.ConstKeyword)
            )
            .Sum(member =>
                member switch
                {
                    FieldDeclarationSyntax field => field.Declaration.Variables.Count,
                    PropertyDeclarationSyntax property
                        when type is not InterfaceDeclarationSyntax && IsStored(property) => 1,
                    _ => 0,
                }
            );

    private static bool IsStored(PropertyDeclarationSyntax property) =>
        property.AccessorList?.Accessors.Any(accessor => accessor is { Body: null, ExpressionBody: null }) is true
        || property.DescendantNodes().OfType<FieldExpressionSyntax>().Any();

    private static string NameOf(TypeDeclarationSyntax type) =>
        string.Join(
            '.',
            type.AncestorsAndSelf().OfType<TypeDeclarationSyntax>().Reverse().Select(outer => outer.Identifier.Text)
        );
}
