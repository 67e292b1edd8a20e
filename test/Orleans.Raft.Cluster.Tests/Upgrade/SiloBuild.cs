using System.Diagnostics;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>Builds a silo program of the tests in another copy of the source.</summary>
internal static class SiloBuild
{
    public const string Clustering = "ClusteringSilo";

    // Only the behaviour of the build is judged, so no analyzer runs, and only the assemblies are written. A release
    // for an earlier .NET runs on that if it is installed, and otherwise on this one.
    private const string Arguments =
        "-c Release --nologo -v q -p:RunAnalyzers=false -p:EnforceCodeStyleInBuild=false "
        + "-p:TreatWarningsAsErrors=false -p:GenerateDocumentationFile=false -p:DebugType=none "
        + "-p:ProduceReferenceAssembly=false -p:RollForward=Major -p:UseAppHost=false "
        + "-p:AppendTargetFrameworkToOutputPath=false";

    /// <summary>Path of the silo's assembly in a copy of the source.</summary>
    public static string AssemblyIn(string folder, string program = Clustering) =>
        Path.Combine(folder, $"test/{program}/bin/Release/{program}.dll");

    public static async Task BuildAsync(string folder, string program = Clustering)
    {
        var (code, output) = await RunAsync(folder, "dotnet", $"build test/{program} {Arguments}");
        Assert.True(code == 0, output);
    }

    /// <summary>Runs a program to its end.</summary>
    public static async Task<(int ExitCode, string Output)> RunAsync(string folder, string program, string arguments)
    {
        var start = new ProcessStartInfo(program, arguments) { WorkingDirectory = folder };
        await using var child = new Child(Programs.ForBuild(start)) { Limit = TimeSpan.FromMinutes(15) };
        return (await child.WaitForExitAsync(), child.Output);
    }
}
