using System.Diagnostics;
using System.Reflection;

namespace Orleans.Raft.Package.Tests;

/// <summary>
/// A home folder of its own outside the checkout, in which commands run as on a new user's machine. Packages that the
/// real home has are used from there; what is installed and configured goes with the folder.
/// </summary>
internal sealed class Workshop : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(8);

    public Workshop()
    {
        var profile = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        Packages = Environment.GetEnvironmentVariable("NUGET_PACKAGES") ?? Path.Combine(profile, ".nuget", "packages");
        var sources = Path.Combine(profile, ".nuget", "NuGet", "NuGet.Config");
        if (File.Exists(sources))
        {
            Directory.CreateDirectory(Path.Combine(Home, ".nuget", "NuGet"));
            File.Copy(sources, Path.Combine(Home, ".nuget", "NuGet", "NuGet.Config"));
        }
    }

    public static string Repository { get; } = Metadata("RepositoryRoot");

    /// <summary>The version of Orleans that the packages are built against.</summary>
    public static string OrleansVersion { get; } = Metadata("OrleansVersion");

    public string Home { get; } = Directory.CreateTempSubdirectory("orleans-raft-package-").FullName;

    private string Packages { get; }

    /// <summary>Runs lines of a shell, which must end well, and returns what they printed.</summary>
    public async Task<string> RunAsync(string lines, string folder)
    {
        var start = Programs.ForBuild(new ProcessStartInfo("bash", ["-e", "-c", lines]) { WorkingDirectory = folder });
        start.Environment["HOME"] = Home;
        start.Environment["DOTNET_CLI_HOME"] = Home;
        start.Environment["NUGET_PACKAGES"] = Path.Combine(Home, "packages");
        start.Environment["NUGET_FALLBACK_PACKAGES"] = Packages;
        await using var shell = new Child(start) { Limit = Limit };
        return await shell.WaitForSuccessAsync();
    }

    /// <summary>Writes a file of a project.</summary>
    /// <param name="path">Where, from the home folder.</param>
    /// <param name="text">All of it.</param>
    public void Write(string path, string text)
    {
        var full = Path.Combine(Home, path);
        Directory.CreateDirectory(Path.GetDirectoryName(full)!);
        File.WriteAllText(full, text);
    }

    /// <inheritdoc/>
    public void Dispose() => Directory.Delete(Home, recursive: true);

    private static string Metadata(string key) =>
        typeof(Workshop)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(attribute => attribute.Key == key)
            .Value!;
}
