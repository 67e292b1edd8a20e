using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>The C# examples of all pages compile against the public API.</summary>
public sealed partial class ExampleTests
{
    /// <summary>What an SDK project of a silo has by itself, and what the surroundings of an example have.</summary>
    private const string Surroundings = """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Net;
        global using System.Net.Security;
        global using System.Security.Cryptography.X509Certificates;
        global using System.Threading;
        global using System.Threading.Tasks;
        global using Microsoft.Extensions.DependencyInjection;
        global using Microsoft.Extensions.Hosting;
        global using Orleans;
        global using Orleans.Configuration;
        global using Orleans.Hosting;
        global using Orleans.Raft;
        global using Orleans.Runtime;
        global using Orleans.Storage;
        global using Orleans.TestingHost;
        global using static Surroundings;

        public static class Surroundings
        {
            public static HostApplicationBuilder builder = null!;
            public static ISiloBuilder siloBuilder = null!;
            public static IClientBuilder clientBuilder = null!;
            public static IHost host = null!;
            public static IServiceProvider services = null!;
            public static IGrainFactory grains = null!;
            public static IRaftManagementGrain management = null!;
            public static RaftClusteringOptions clustering = null!;
            public static X509Certificate2 certificate = null!, authority = null!;
            public static StackExchange.Redis.ConfigurationOptions redis = null!;
            public static IPAddress address = null!;
            public static string name = "", secret = "";
            public static string[] keys = [];
            public static byte[] command = [], query = [];
            public static IProgress<RaftImportProgress> progress = null!;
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
            .GetFiles(Path.Combine(Workshop.Repository, "docs"), "*.md")
            .Concat(Directory.GetFiles(Path.Combine(Workshop.Repository, "src"), "README.md", Depth))
            .Append(Path.Combine(Workshop.Repository, "README.md"));
        foreach (var page in pages.Order(StringComparer.Ordinal))
        {
            for (var number = 1; number <= Example().Count(File.ReadAllText(page)); number++)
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
        var code = Example().Matches(File.ReadAllText(Path.Combine(Workshop.Repository, page)))[number - 1].Groups[1];
        var compilation = CSharpCompilation.Create(
            "Example",
            [CSharpSyntaxTree.ParseText(code.Value), CSharpSyntaxTree.ParseText(Surroundings)],
            References,
            new CSharpCompilationOptions(
                OutputKind.ConsoleApplication,
                nullableContextOptions: NullableContextOptions.Enable
            )
        );
        Assert.DoesNotContain(compilation.GetDiagnostics(), diagnostic =>
            diagnostic.Severity == DiagnosticSeverity.Error
        );
    }

    private static EnumerationOptions Depth => new() { RecurseSubdirectories = true, MaxRecursionDepth = 1 };

    [GeneratedRegex(@"```csharp\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Example();
}
