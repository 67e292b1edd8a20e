using System.Formats.Tar;
using System.Security.Cryptography;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>A released revision. Its product is built from Git's history, unchanged.</summary>
/// <param name="Commit">The full hash.</param>
/// <param name="FeatureLevel">The highest level that it knows.</param>
internal sealed record Release(string Commit, int FeatureLevel)
{
    /// <summary>Release 0.2.0, beside which this build does not start.</summary>
    public static Release TooOld { get; } = new("2d4a6584449898de5550de67acc1ca85591e2dfd", FeatureLevel: 8);

    /// <summary>Release 0.7.0, from which a rolling upgrade starts.</summary>
    public static Release Latest { get; } = new("833b15341112da037e9432e174a552eeec3553cc", FeatureLevel: 17);

    /// <summary>
    /// Builds this working copy's <c>test/ReleaseSilo</c> against the release, and returns its path for
    /// <c>ProviderSilo.Assembly</c>. It is built once, and kept in the folder <c>orleans-raft-releases</c> of the temporary
    /// directory.
    /// </summary>
    public Task<string> BuildApplicationAsync() =>
        BuildAsync(
            "ReleaseSilo",
            [
                .. Directory.GetFiles(Path.Combine(Programs.Repository, "test/ReleaseSilo"), "*.cs*").Order(),
                Path.Combine(Programs.Repository, "test/Orleans.Raft.TestSupport/LoopbackPorts.cs"),
            ]
        );

    private async Task<string> BuildAsync(string program, string[] own)
    {
        // The silos of all releases must fill large states alike.
        string[] sources = [.. own, Path.Combine(Programs.Repository, "test/ClusteringSilo/StorageCaller.cs")];
        var hash = SHA256.HashData([.. sources.SelectMany(File.ReadAllBytes)]);
        var name = $"{Commit}-{Convert.ToHexStringLower(hash)[..12]}";
        var releases = Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), "orleans-raft-releases")).FullName;
        var folder = Path.Combine(releases, name);
        if (File.Exists(SiloBuild.AssemblyIn(folder, program)))
        {
            return SiloBuild.AssemblyIn(folder, program);
        }

        var git = Requires.Command("git", "git");
        var (unknown, _) = await SiloBuild.RunAsync(Programs.Repository, git, $"cat-file -e {Commit}");
        Requires.That(unknown == 0, $"a clone whose history has the commit {Commit} (git fetch --unshallow)");

        // The folder gets its name when the build is complete, so an interrupted build is never taken for one.
        var building = Directory.CreateDirectory($"{folder}.{Guid.NewGuid():N}").FullName;
        try
        {
            var archive = Path.Combine(building, "source.tar");
            var (code, output) = await SiloBuild.RunAsync(
                Programs.Repository,
                git,
                $"archive -o \"{archive}\" {Commit}"
            );
            Assert.True(code == 0, output);
            await TarFile.ExtractToDirectoryAsync(archive, building, overwriteFiles: false);

            // A release names the SDK of its time.
            foreach (var file in sources.Append(Path.Combine(Programs.Repository, "global.json")))
            {
                var copy = Path.Combine(building, Path.GetRelativePath(Programs.Repository, file));
                Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
                File.Copy(file, copy, overwrite: true);
            }

            await SiloBuild.BuildAsync(building, program);
            if (!File.Exists(SiloBuild.AssemblyIn(folder, program)))
            {
                // A cleaner of the temporary directory may have left empty folders.
                Delete(folder);
                Directory.Move(building, folder);
            }
        }
        finally
        {
            Delete(building);
        }

        return SiloBuild.AssemblyIn(folder, program);
    }

    private static void Delete(string folder)
    {
        if (Directory.Exists(folder))
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
