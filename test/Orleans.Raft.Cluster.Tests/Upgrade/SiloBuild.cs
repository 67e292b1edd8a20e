using System.Diagnostics;
using System.Reflection;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>Builds a silo program of the tests in another copy of the source.</summary>
internal static class SiloBuild
{
    public const string Clustering = "ClusteringSilo";

    // Only the behaviour of the build is judged, so no analyzer runs.
    private const string Arguments =
        "-c Release --nologo -v q -p:RunAnalyzers=false -p:EnforceCodeStyleInBuild=false "
        + "-p:TreatWarningsAsErrors=false -p:GenerateDocumentationFile=false";

    /// <summary>The root of the clone from which the tests were built.</summary>
    public static string Repository { get; } =
        typeof(SiloBuild)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static attribute => attribute.Key == "RepositoryRoot")
            .Value!;

    /// <summary>Path of the silo's assembly in a copy of the source.</summary>
    public static string AssemblyIn(string folder, string program = Clustering) =>
        Path.Combine(folder, $"test/{program}/bin/Release/net10.0/{program}.dll");

    public static async Task BuildAsync(string folder, string program = Clustering)
    {
        var (code, output) = await RunAsync(folder, "dotnet", $"build test/{program} {Arguments}");
        Assert.True(code == 0, output);
    }

    /// <summary>Runs a program to its end.</summary>
    public static async Task<(int ExitCode, string Output)> RunAsync(string folder, string program, string arguments)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = folder,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };

        // The test host's own build settings are not for this build.
        foreach (var inherited in start.Environment.Keys.Where(IsOfBuild).ToList())
        {
            start.Environment.Remove(inherited);
        }

        start.Environment["MSBUILDDISABLENODEREUSE"] = "1";
        using var process = Process.Start(start)!;
        var output = await Task.WhenAll(
            process.StandardOutput.ReadToEndAsync(),
            process.StandardError.ReadToEndAsync()
        );
        await process.WaitForExitAsync();
        return (process.ExitCode, string.Concat(output));
    }

    private static bool IsOfBuild(string variable) =>
        variable.StartsWith("MSBUILD", StringComparison.OrdinalIgnoreCase);
}
