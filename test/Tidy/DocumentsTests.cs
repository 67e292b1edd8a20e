using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Xunit;

namespace Orleans.Raft.Tidy;

/// <summary>The pages name files, sections and tests that exist, and what they list is complete.</summary>
public sealed partial class DocumentsTests
{
    private static readonly string[] Pages = new[] { "deploy", "docs", "src", "samples", "test" }
        .SelectMany(folder =>
            Directory.GetFiles(Path.Combine(Repository.Current.Root, folder), "*.md", SearchOption.AllDirectories)
        )
        .Where(page => !page.Contains("/bin/") && !page.Contains("/obj/"))
        .Concat(Directory.GetFiles(Repository.Current.Root, "*.md"))
        .ToArray();

    [Fact]
    public void Every_path_that_a_page_names_exists()
    {
        var missing =
            from page in Pages
            from match in RepositoryPath().Matches(File.ReadAllText(page))
            let path = match.Groups[1].Value
            where !path.Contains("/bin/") && !Path.Exists(Path.Combine(Repository.Current.Root, path))
            select $"{Path.GetFileName(page)}: {path}";
        Assert.Empty(missing.Distinct());
    }

    [Fact]
    public void Every_link_between_pages_leads_somewhere()
    {
        var broken =
            from page in Pages
            from match in Link().Matches(File.ReadAllText(page))
            let target = match.Groups[1].Value
            where !target.Contains("://", StringComparison.Ordinal)
            let file = target.StartsWith('#') ? page : Path.Combine(Path.GetDirectoryName(page)!, target.Split('#')[0])
            where !Path.Exists(file) || !HasSection(file, target)
            select $"{Path.GetFileName(page)}: {target}";
        Assert.Empty(broken.Distinct());
    }

    [Fact]
    public void Every_page_and_section_that_a_source_file_cites_exists()
    {
        var missing =
            from source in Repository.Current.All
            from match in Citation().Matches(source.Text)
            let file = Path.Combine(Repository.Current.Root, match.Groups[1].Value)
            from section in match.Groups[2].Value.Split(", ")
            where !File.Exists(file) || !HasSection(file, section)
            select $"{source.Path}: {match.Groups[1].Value}{section}";
        Assert.Empty(missing.Distinct());
    }

    [Fact]
    public void No_message_sends_the_user_of_a_package_to_a_page_of_the_repository()
    {
        var citing =
            from source in Repository.Current.Source
            from text in Texts(source)
            where Citation().IsMatch(text)
            select new Finding(source.Path, 0, "", text);
        Allowed.Check("citation", "Users of the packages do not have the repository's files.", citing.Distinct());
    }

    [Fact]
    public void Every_instrument_is_on_the_page_about_monitoring()
    {
        var page = File.ReadAllText(Path.Combine(Repository.Current.Root, "docs/monitoring.md"));
        var instruments = (
            from source in Repository.Current.Source
            where
                source.Path.Contains("/Hosting/", StringComparison.Ordinal)
                || source.Path.Contains("/Replication/")
                || source.Path.Contains("/Backing/")
            from match in Instrument().Matches(source.Text)
            select match.Groups[1].Value
        )
            .Distinct()
            .ToList();
        Assert.InRange(instruments.Count, 20, 100);
        Assert.All(instruments, name =>
            Assert.True(page.Contains($"`{name}`", StringComparison.Ordinal), $"Add `{name}` to docs/monitoring.md.")
        );
    }

    [Fact]
    public void Every_message_that_the_page_about_troubleshooting_explains_is_one_of_the_product()
    {
        var page = File.ReadAllText(Path.Combine(Repository.Current.Root, "docs/troubleshooting.md"));
        var messages = Quotation()
            .Matches(page[page.IndexOf("\n## Messages", StringComparison.Ordinal)..])
            .Select(quotation => quotation.Groups[1].Value)
            .ToList();
        Assert.InRange(messages.Count, 20, 200);
        var texts = Repository.Current.Source.SelectMany(Texts).Distinct().ToList();
        Assert.All(messages, message =>
            Assert.All(Example().Split(message).Select(part => part.Trim()).Where(part => part.Length > 5), part =>
                Assert.True(texts.Exists(text => text.Contains(part, StringComparison.Ordinal)), $"'{part}' is gone")
            )
        );
    }

    [Fact]
    public void Every_alert_leads_to_a_section_about_troubleshooting_that_names_it()
    {
        var page = Path.Combine(Repository.Current.Root, "docs/troubleshooting.md");
        var sections = File.ReadAllText(page).Split("\n### ").ToLookup(section => Anchor(section.Split('\n')[0]));
        var rules = File.ReadAllText(Path.Combine(Repository.Current.Root, "deploy/monitoring/alerts.yaml"));
        var alerts = rules.Split("- alert: ")[1..];
        Assert.NotEmpty(alerts);
        Assert.All(alerts, alert =>
            Assert.Contains(
                $"`{alert.Split('\n')[0]}`",
                Assert.Single(sections[Runbook().Match(alert).Groups[1].Value]),
                StringComparison.Ordinal
            )
        );
    }

    [Fact]
    public void Every_page_of_the_manual_is_in_its_index()
    {
        var folder = Path.Combine(Repository.Current.Root, "docs");
        var index = File.ReadAllText(Path.Combine(folder, "README.md"));
        var pages = Directory
            .GetFiles(folder, "*.md", SearchOption.AllDirectories)
            .Select(page => Path.GetRelativePath(folder, page).Replace('\\', '/'));
        Assert.All(pages.Except(["README.md"]), page => Assert.Contains($"]({page})", index, StringComparison.Ordinal));
    }

    [Fact]
    public void The_table_of_safety_rules_has_every_rule_in_its_order()
    {
        var folder = Path.Combine(Repository.Current.Root, "docs");
        var rules =
            from page in Directory.GetFiles(Path.Combine(folder, "safety")).Order(StringComparer.Ordinal)
            from line in File.ReadLines(page).SkipWhile(line => line != "## Rules")
            where line.StartsWith("### ", StringComparison.Ordinal)
            select $"../safety/{Path.GetFileName(page)}#{Anchor(line)}";
        var listed =
            from line in File.ReadLines(Path.Combine(folder, "internals/safety.md"))
            where line.StartsWith('|')
            from link in Link().Matches(line).Skip(1)
            select link.Groups[1].Value;
        Assert.Equal(rules, listed.OrderBy(link => link.Split('#')[0], StringComparer.Ordinal));
    }

    [Fact]
    public void Every_test_that_a_table_names_exists()
    {
        var tests = Repository
            .Current.Tests.SelectMany(file => file.All<MethodDeclarationSyntax>())
            .Select(method => $"{(method.Parent as ClassDeclarationSyntax)?.Identifier.Text}.{method.Identifier.Text}")
            .ToHashSet();
        var classes = tests.Select(test => test.Split('.')[0]).ToHashSet();
        var unknown =
            from page in Pages
            from match in TestName().Matches(File.ReadAllText(page))
            let name = match.Groups[1].Value
            where name.Contains('.', StringComparison.Ordinal) ? !tests.Contains(name) : !classes.Contains(name)
            select $"{Path.GetFileName(page)}: {name}";
        Assert.Empty(unknown.Distinct());
    }

    // Texts as they are put together from literals; what is filled in is left out.
    private static IEnumerable<string> Texts(SourceFile file) =>
        file
            .Nodes.OfType<ExpressionSyntax>()
            .Where(node =>
                node is LiteralExpressionSyntax or InterpolatedStringExpressionSyntax or BinaryExpressionSyntax
                && node.Parent is not BinaryExpressionSyntax
            )
            .Select(node =>
                string.Concat(
                    node.DescendantTokens()
                        .Where(token =>
                            token.IsKind(SyntaxKind.StringLiteralToken)
                            || token.IsKind(SyntaxKind.InterpolatedStringTextToken)
                        )
                        .Select(token => token.ValueText)
                )
            );

    private static bool HasSection(string file, string target) =>
        target.Split('#') is not [_, var section]
        || File.ReadLines(file)
            .Select(line => line.Split('"') is ["<a id=", var kept, _] ? $"#{kept}" : line)
            .Where(line => line.StartsWith('#'))
            .Select(Anchor)
            .Contains(section, StringComparer.OrdinalIgnoreCase);

    // As GitHub names a heading: lower case, without punctuation, blanks as hyphens.
    private static string Anchor(string heading) =>
        Punctuation().Replace(heading.TrimStart('#').Trim(), "").Replace(' ', '-').ToLowerInvariant();

    [GeneratedRegex(@"runbook: troubleshooting\.html#(\S+)")]
    private static partial Regex Runbook();

    [GeneratedRegex(@"`((?:src|test|samples|docs|eng|deploy)/[^`*#\s]*)(?:#[a-z-]+)?`")]
    private static partial Regex RepositoryPath();

    [GeneratedRegex(@"\]\(([^)\s]+)\)")]
    private static partial Regex Link();

    // A page, or a page and sections: docs/PAGE.md#FIRST, #SECOND.
    [GeneratedRegex(@"(docs/(?:internals/|safety/)?[a-z-]+\.md)((?:#[a-z-]+(?:, #[a-z-]+)*)?)")]
    private static partial Regex Citation();

    [GeneratedRegex("\"(orleans-raft-[a-z-]+)\",")]
    private static partial Regex Instrument();

    [GeneratedRegex("\"([^\"\\n]+)\"")]
    private static partial Regex Quotation();

    // What stands in the page's messages where the product fills something in.
    [GeneratedRegex(@"…|: |\[[^\]]*\]|\b(?:s\d|X|Y|\d+)\b")]
    private static partial Regex Example();

    [GeneratedRegex(@"[^\w\s-]")]
    private static partial Regex Punctuation();

    // `SomethingTests` or `SomethingTests.A_test_of_it`.
    [GeneratedRegex(@"`([A-Z]\w*Tests(?:\.\w+)?)`")]
    private static partial Regex TestName();
}
