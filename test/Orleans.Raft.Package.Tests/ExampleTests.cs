using System.Net;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>The C# examples of all pages and of the XML documentation compile against the public API.</summary>
public sealed partial class ExampleTests
{
    /// <summary>
    /// The implicit usings of a project that references Orleans' SDK, and the variables that an example need not declare
    /// (docs/setup.md#conventions-in-the-examples). An example brings every other using itself.
    /// </summary>
    private const string Surroundings = """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Net.Http;
        global using System.Threading;
        global using System.Threading.Tasks;
        global using Orleans;
        global using Orleans.Hosting;
        global using Orleans.Runtime;
        global using static Surroundings;
        using System.Security.Cryptography.X509Certificates;
        using Microsoft.AspNetCore.Builder;
        using Microsoft.Extensions.Hosting;
        using Orleans.Configuration;
        using Orleans.Raft;

        public static class Surroundings
        {
            public static HostApplicationBuilder builder = null!;
            public static WebApplication app = null!;
            public static ISiloBuilder siloBuilder = null!;
            public static IClientBuilder clientBuilder = null!;
            public static IHost host = null!;
            public static IServiceProvider services = null!;
            public static IGrainFactory grains = null!;
            public static IRaftManagementGrain management = null!;
            public static RaftClusteringOptions clustering = null!;
            public static X509Certificate2 certificate = null!, authority = null!;
            public static string name = "", secret = "";
            public static byte[] command = [], query = [];
            public static CancellationToken cancellationToken;
        }

        public interface ICartGrain : IGrainWithStringKey;

        public sealed class Cart;

        public class CounterMachine : IStateMachine
        {
            public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) => command;

            public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => query;
        }

        public sealed class MyStateMachine : CounterMachine;
        """;

    /// <summary>Its examples are the files of one program, and compile as the sample Tickets.</summary>
    private static readonly string Tutorial = Path.Combine(Workshop.Repository, "docs", "getting-started.md");

    private static readonly MetadataReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!)
            .Split(Path.PathSeparator)
            .Select(path => MetadataReference.CreateFromFile(path)),
    ];

    public static TheoryData<string, int> Examples()
    {
        var data = new TheoryData<string, int>();
        var pages = Directory
            .GetFiles(Path.Combine(Workshop.Repository, "docs"), "*.md", SearchOption.AllDirectories)
            .Concat(Directory.GetFiles(Path.Combine(Workshop.Repository, "src"), "README.md", Depth))
            .Concat(Directory.GetFiles(Path.Combine(Workshop.Repository, "samples"), "README.md", Depth))
            .Concat(Directory.GetFiles(Workshop.Repository, "*.md"))
            .Concat(Directory.GetFiles(Path.Combine(Workshop.Repository, "src"), "*.cs", SearchOption.AllDirectories));
        foreach (var page in pages.Except([Tutorial]).Order(StringComparer.Ordinal))
        {
            foreach (var number in Enumerable.Range(1, ExamplesIn(page).Length))
            {
                data.Add(Path.GetRelativePath(Workshop.Repository, page), number);
            }
        }

        return data;
    }

    [Theory]
    [MemberData(nameof(Examples))]
    public void An_example_compiles(string page, int number)
    {
        var code = ExamplesIn(Path.Combine(Workshop.Repository, page))[number - 1];
        var example = CSharpSyntaxTree.ParseText(code);
        var hasStatements = example.GetCompilationUnitRoot().Members.Any(SyntaxKind.GlobalStatement);
        var compilation = CSharpCompilation.Create(
            "Example",
            [example, CSharpSyntaxTree.ParseText(Surroundings)],
            References,
            new CSharpCompilationOptions(
                hasStatements ? OutputKind.ConsoleApplication : OutputKind.DynamicallyLinkedLibrary,
                nullableContextOptions: NullableContextOptions.Enable,
                // docs/journals.md says to turn this off.
                specificDiagnosticOptions: [new("ORLEANSEXP005", ReportDiagnostic.Suppress)]
            )
        );
        var errors = compilation.GetDiagnostics().Where(found => found.Severity == DiagnosticSeverity.Error).ToList();
        Assert.True(errors.Count == 0, $"{string.Join('\n', errors)}\n{code}");
    }

    [Fact]
    public void The_examples_of_the_tutorial_add_up_to_its_sample()
    {
        var sample = Path.Combine(Workshop.Repository, "samples", "Tickets");
        var files = Directory.GetFiles(sample, "*.cs").Select(File.ReadAllText).ToList();

        // Later steps insert blocks into a file of an earlier one.
        foreach (var example in ExamplesIn(Tutorial).Reverse())
        {
            if (!files.Remove(example))
            {
                var file = files.FindIndex(text => text.Contains($"{example}\n", StringComparison.Ordinal));
                Assert.True(file >= 0, $"The sample does not have:\n{example}");
                files[file] = files[file].Replace($"{example}\n", "", StringComparison.Ordinal);
            }
        }

        Assert.Empty(files);
        var settings = File.ReadAllText(Path.Combine(sample, "appsettings.Development.json"));
        Assert.Contains(settings, File.ReadAllText(Tutorial), StringComparison.Ordinal);
    }

    private static string[] ExamplesIn(string file) =>
        file.EndsWith(".md", StringComparison.Ordinal)
            ? [.. Example().Matches(File.ReadAllText(file)).Select(match => match.Groups[1].Value)]
            :
            [
                .. XmlExample()
                    .Matches(File.ReadAllText(file))
                    .Select(match =>
                        WebUtility.HtmlDecode(match.Groups[1].Value.Replace("///", "", StringComparison.Ordinal))
                    ),
            ];

    private static EnumerationOptions Depth => new() { RecurseSubdirectories = true, MaxRecursionDepth = 1 };

    [GeneratedRegex(@"```(?:csharp|cs|c#)\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Example();

    [GeneratedRegex(@"<example>[\s/]*<code>(.*?)</code>", RegexOptions.Singleline)]
    private static partial Regex XmlExample();
}
