using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>
/// The silo of a later release: this one's source with a feature level more, whose commands have a part that this
/// release can't decide about. A silo of this release that is sent one stops.
/// </summary>
internal sealed class NextRelease : IDisposable
{
    private const SearchOption AllFolders = SearchOption.AllDirectories;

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
        "test/ReleaseSilo/Chain.cs",
        "test/Orleans.Raft.TestSupport/LoopbackPorts.cs",
    ];

    // File below src, text that occurs once, and what stands there in the later release.
    private static readonly (string File, string Old, string New)[] Changes =
    [
        ("Orleans.Raft/Wire/FeatureLevels.cs", "const int Known = ", "const int Known = 1 + "),
        ("Orleans.Raft.Storage/Provider/States/Format/CommandParts.cs", "FirstNeeded = 128;", "FirstNeeded = 201;"),
        (
            "Orleans.Raft.Storage/Provider/States/Format/GrainCommand.cs",
            "var bytes = new byte[size];",
            "byte[] part = Groups == 0 && GroupRouter.IsNext ? [200, 0, 0] : []; var bytes = new byte[size + part.Length];"
        ),
        (
            "Orleans.Raft.Storage/Provider/States/Format/GrainCommand.cs",
            "checked((ushort)parts)",
            "checked((ushort)(parts + part.Length))"
        ),
        (
            "Orleans.Raft.Storage/Provider/States/Format/GrainCommand.cs",
            "writer.Bytes(Key.Span);",
            "writer.Bytes(Key.Span); writer.Rest(part);"
        ),
        (
            "Orleans.Raft.Storage/Provider/States/GroupRouter.cs",
            "return _family = ",
            "IsNext = _catalog.FeatureLevel >= FeatureLevels.Known; return _family = "
        ),
        (
            "Orleans.Raft.Storage/Provider/States/GroupRouter.cs",
            "private sealed record Family(",
            "internal static bool IsNext { get; private set; } private sealed record Family("
        ),
    ];

    private readonly string _folder = Directory.CreateTempSubdirectory("next-release-").FullName;

    /// <summary>Path of its silo's assembly.</summary>
    public string Silo => SiloBuild.AssemblyIn(_folder);

    /// <summary>Builds it.</summary>
    public async Task BuildAsync()
    {
        foreach (var taken in Taken.Select(static taken => Path.Combine(Programs.Repository, taken)))
        {
            foreach (var file in File.Exists(taken) ? [taken] : Directory.EnumerateFiles(taken, "*", AllFolders))
            {
                var relative = Path.GetRelativePath(Programs.Repository, file);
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

        await SiloBuild.BuildAsync(_folder);
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);
}
