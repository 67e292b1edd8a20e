using System.Diagnostics;
using System.Reflection;
using ClusteringSilo;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// The silo of a later release: this one's source with a feature level more, whose commands have a part that this
/// release can't decide about. A silo of this release that is sent one stops.
/// </summary>
internal sealed class NextRelease : IDisposable
{
    private const SearchOption AllFolders = SearchOption.AllDirectories;

    // What is judged here is what it does.
    private const string Build =
        "build test/ClusteringSilo -c Release --nologo -v q -p:RunAnalyzers=false -p:EnforceCodeStyleInBuild=false "
        + "-p:TreatWarningsAsErrors=false -p:GenerateDocumentationFile=false";

    private static readonly string[] Taken =
    [
        "Directory.Build.props",
        "Directory.Packages.props",
        "global.json",
        ".editorconfig",
        "src",
        "test/Directory.Build.props",
        "test/Directory.Build.targets",
        "test/ClusteringSilo",
    ];

    // File below src, text that occurs once, and what stands there in the later release.
    private static readonly (string File, string Old, string New)[] Changes =
    [
        ("Orleans.Raft/Wire/FeatureLevels.cs", "Known = SlotsOfGrains;", "Known = SlotsOfGrains + 1;"),
        ("Orleans.Raft.Storage/Provider/Format/CommandParts.cs", "FirstNeeded = 128;", "FirstNeeded = 129;"),
        (
            "Orleans.Raft.Storage/Provider/Format/GrainCommand.cs",
            "var bytes = new byte[size];",
            "byte[] part = Groups == 0 && GroupRouter.IsNext ? [128, 0, 0] : []; var bytes = new byte[size + part.Length];"
        ),
        (
            "Orleans.Raft.Storage/Provider/Format/GrainCommand.cs",
            "writer.UInt16(Groups);",
            "writer.UInt16(Groups == 0 ? (ushort)part.Length : Groups);"
        ),
        (
            "Orleans.Raft.Storage/Provider/Format/GrainCommand.cs",
            "writer.Bytes(Key.Span);",
            "writer.Bytes(Key.Span); writer.Rest(part);"
        ),
        (
            "Orleans.Raft.Storage/Provider/GroupRouter.cs",
            "var hasParts = factory",
            "IsNext = factory is IFamilyCatalog { FeatureLevel: >= FeatureLevels.Known }; var hasParts = factory"
        ),
        (
            "Orleans.Raft.Storage/Provider/GroupRouter.cs",
            "private sealed record Family(",
            "internal static bool IsNext { get; private set; } private sealed record Family("
        ),
    ];

    private readonly string _folder = Directory.CreateTempSubdirectory("next-release-").FullName;

    /// <summary>Path of its silo's assembly.</summary>
    public string Silo => Path.Combine(_folder, "test/ClusteringSilo/bin/Release/net10.0/ClusteringSilo.dll");

    private static string Repository { get; } =
        typeof(NextRelease)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static attribute => attribute.Key == "RepositoryRoot")
            .Value!;

    /// <summary>Builds it.</summary>
    public async Task BuildAsync()
    {
        foreach (var taken in Taken.Select(static taken => Path.Combine(Repository, taken)))
        {
            foreach (var file in File.Exists(taken) ? [taken] : Directory.EnumerateFiles(taken, "*", AllFolders))
            {
                var relative = Path.GetRelativePath(Repository, file);
                if (!relative.Split('/', '\\').Any(static part => part is "bin" or "obj"))
                {
                    var copy = Path.Combine(_folder, relative);
                    Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
                    File.Copy(file, copy);
                }
            }
        }

        foreach (var (file, old, next) in Changes)
        {
            var path = Path.Combine(_folder, "src", file);
            var parts = (await File.ReadAllTextAsync(path)).Split(old);
            Assert.True(
                parts.Length == 2,
                $"{file} has '{old}' {parts.Length - 1} times; this test plants something there"
            );
            await File.WriteAllTextAsync(path, string.Join(next, parts));
        }

        var start = new ProcessStartInfo("dotnet", Build) { WorkingDirectory = _folder, RedirectStandardOutput = true };
        // The test host's own build settings are not for this build.
        foreach (var inherited in start.Environment.Keys.Where(IsOfBuild).ToList())
        {
            start.Environment.Remove(inherited);
        }

        start.Environment["MSBUILDDISABLENODEREUSE"] = "1";
        using var build = Process.Start(start)!;
        var output = await build.StandardOutput.ReadToEndAsync();
        await build.WaitForExitAsync();
        Assert.True(build.ExitCode == 0, output);
    }

    private static bool IsOfBuild(string variable) =>
        variable.StartsWith("MSBUILD", StringComparison.OrdinalIgnoreCase);

    public void Dispose() => Directory.Delete(_folder, recursive: true);
}
