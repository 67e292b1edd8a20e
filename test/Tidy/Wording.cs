using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace Orleans.Raft.Tidy;

/// <summary>Words that comments and messages of src don't use, with the field's word for each.</summary>
internal static partial class Wording
{
    private static readonly (Regex Word, string Instead)[] Words =
    [
        (Birth(), "bootstrap of a cluster, creation of a group, incarnation"),
        (Whoever(), "the part that does it: the caller, the sender, a replica"),
        (Nobody(), "the part that is meant: no replica, no silo, another process"),
        (Patience(), "timeout, limit, retry policy"),
        (Wish(), "request, desired state"),
        (Heir(), "successor"),
        (Clerk(), "the class's name"),
        (Greeting(), "handshake"),
        (Verdict(), "result of a command, health status of the cluster"),
        (Noted(), "recorded"),
    ];

    /// <summary>Every place in a comment or a text that has one of the words.</summary>
    public static IEnumerable<Finding> Private(IEnumerable<SourceFile> source) =>
        from file in source
        from text in Texts(file)
        from line in text.Text.Split('\n').Select((line, i) => (Text: line, Number: text.Line + i))
        from rule in Words
        let match = rule.Word.Match(line.Text)
        where match.Success
        select new Finding(file.Path, line.Number, match.Value, $"→ {rule.Instead}");

    private static IEnumerable<(string Text, int Line)> Texts(SourceFile file)
    {
        foreach (var trivia in file.Root.DescendantTrivia().Where(IsComment))
        {
            yield return (trivia.ToFullString(), file.LineOf(trivia));
        }
        foreach (var token in file.Root.DescendantTokens().Where(IsText))
        {
            yield return (token.Text, file.Root.SyntaxTree.GetLineSpan(token.Span).StartLinePosition.Line + 1);
        }
    }

    private static bool IsComment(SyntaxTrivia trivia) =>
        trivia.Kind()
            is SyntaxKind.SingleLineCommentTrivia
                or SyntaxKind.MultiLineCommentTrivia
                or SyntaxKind.SingleLineDocumentationCommentTrivia
                or SyntaxKind.MultiLineDocumentationCommentTrivia;

    // Names that other silos or users rely on, as in [Alias("…")], are one word and no text.
    private static bool IsText(SyntaxToken token) =>
        token.Kind()
            is SyntaxKind.StringLiteralToken
                or SyntaxKind.InterpolatedStringTextToken
                or SyntaxKind.MultiLineRawStringLiteralToken
        && token.Text.Contains(' ', StringComparison.Ordinal);

    [GeneratedRegex(@"\b(re)?(births?|born)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Birth();

    [GeneratedRegex(@"\bwho(m|so)?ever\b", RegexOptions.IgnoreCase)]
    private static partial Regex Whoever();

    [GeneratedRegex(@"\b(no|some|any|every)body\b|\b(some|any|every)one\b", RegexOptions.IgnoreCase)]
    private static partial Regex Nobody();

    [GeneratedRegex(@"\bpatien(ce|t)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Patience();

    [GeneratedRegex(@"\bwish(es|ed)?\b", RegexOptions.IgnoreCase)]
    private static partial Regex Wish();

    [GeneratedRegex(@"\bheirs?\b", RegexOptions.IgnoreCase)]
    private static partial Regex Heir();

    [GeneratedRegex(@"\b(clerk|steward)s?\b", RegexOptions.IgnoreCase)]
    private static partial Regex Clerk();

    [GeneratedRegex(@"\bgreet(s|ed|ings?)?\b", RegexOptions.IgnoreCase)]
    private static partial Regex Greeting();

    // Not the anchor of a rule, and not the name in JSON.
    [GeneratedRegex(@"(?<![#""-])\bverdicts?\b", RegexOptions.IgnoreCase)]
    private static partial Regex Verdict();

    [GeneratedRegex(@"\bnot(ed|ing)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Noted();
}
