using System.Diagnostics;

namespace Orleans.Raft.Benchmarks.Compare;

/// <summary>
/// Another revision of the product with this revision's benchmark, in a folder of its own that is kept for the next
/// comparison: a build takes longer than the measurement.
/// </summary>
internal static class Revision
{
    private const string Benchmarks = "test/Orleans.Raft.Benchmarks";

    // What measures the providers and many states, and needs no more of the product than its public members.
    private static readonly string[] Measuring =
    [
        "IBenchmark.cs",
        "Program.cs",
        "Report.cs",
        "Statistics.cs",
        "Orleans.Raft.Benchmarks.csproj",
        "Charts",
        "Network",
        "Provider",
        "Providers",
        "Scale",
        "Silos",
        "Hosting/Pause.cs",
        "../Orleans.Raft.TestSupport/LoopbackPorts.cs",
    ];

    /// <summary>Builds the revision and returns the path of its benchmark program.</summary>
    /// <param name="name">The revision.</param>
    /// <param name="more">Further files of the benchmarks, which not every revision can build.</param>
    /// <exception cref="InvalidOperationException">Git does not know the revision, or it does not build.</exception>
    public static async Task<string> BuildAsync(string name, params string[] more)
    {
        var root = Report.RepositoryRoot;
        var commit = (await RunAsync(root, "git", "rev-parse", "--verify", $"{name}^{{commit}}")).Trim();
        var folder = Path.Combine(Path.GetTempPath(), "orleans-raft-compare", commit);
        if (!Directory.Exists(folder))
        {
            Directory.CreateDirectory(folder);
            var archive = Path.Combine(folder, "source.tar");
            await RunAsync(root, "git", "archive", "--output", archive, commit);
            await RunAsync(folder, "tar", "-xf", archive);
            File.Delete(archive);
        }

        TakeOver(root, folder, more);
        var project = Path.Combine(folder, Benchmarks);

        // Both revisions run on the same version of .NET.
        File.Copy(Path.Combine(root, "global.json"), Path.Combine(folder, "global.json"), overwrite: true);
        const string Framework = "-p:RollForward=LatestMajor;TreatWarningsAsErrors=false";
        await RunAsync(project, "dotnet", "build", "-c", "Release", "-v", "quiet", "-nologo", Framework);
        return Directory
            .GetFiles(Path.Combine(project, "bin"), "Orleans.Raft.Benchmarks.dll", SearchOption.AllDirectories)
            .MaxBy(File.GetLastWriteTimeUtc)!;
    }

    private static void TakeOver(string root, string folder, string[] more)
    {
        var (from, to) = (Path.Combine(root, Benchmarks), Path.Combine(folder, Benchmarks));
        foreach (var old in Directory.GetFiles(to, "*.cs", SearchOption.AllDirectories))
        {
            if (!Path.GetRelativePath(to, old).StartsWith("obj", StringComparison.Ordinal))
            {
                File.Delete(old);
            }
        }

        foreach (var part in Measuring.Concat(more))
        {
            var path = Path.Combine(from, part);
            string[] files = Directory.Exists(path) ? Directory.GetFiles(path) : [path];
            foreach (var file in files)
            {
                var target = Path.Combine(to, Path.GetRelativePath(from, file));
                Directory.CreateDirectory(Path.GetDirectoryName(target)!);
                File.Copy(file, target, overwrite: true);
            }
        }

        // Settings of this machine, which Git does not have.
        var local = Path.Combine(root, "Directory.Build.local.props");
        if (File.Exists(local))
        {
            File.Copy(local, Path.Combine(folder, Path.GetFileName(local)), overwrite: true);
        }
    }

    /// <summary>Runs a program to its end, and returns its output.</summary>
    public static async Task<string> RunAsync(string folder, string program, params string[] arguments)
    {
        using var process = Process.Start(
            new ProcessStartInfo(program, arguments) { WorkingDirectory = folder, RedirectStandardOutput = true }
        )!;
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return process.ExitCode == 0
            ? output
            : throw new InvalidOperationException(
                $"`{program} {string.Join(' ', arguments)}` in {folder} ended with {process.ExitCode}: {output}"
            );
    }
}
