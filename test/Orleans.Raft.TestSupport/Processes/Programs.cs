using System.Diagnostics;
using System.Reflection;

namespace Orleans.Raft.Testing;

/// <summary>
/// The programs that tests start, in their own output folders: a copy beside the tests may lack libraries. A test
/// project references the programs that it starts, so that they are built with it.
/// </summary>
internal static class Programs
{
    public static string Repository => Metadata("RepositoryRoot");

    public static string Tool => In("src", "Orleans.Raft.Tool");

    public static string Sample(string name) => In("samples", name);

    public static string Silo(string name) => In("test", name);

    /// <summary>A build of the grains in test/RigReleases, for the setting <c>Grains</c> of the rig's application.</summary>
    public static string Release(string name) =>
        Path.Combine(Repository, "test", "RigReleases", name, Metadata("Output"), "Shop.dll");

    /// <summary>How to start a .NET program, with variables added to its environment.</summary>
    public static ProcessStartInfo Command(
        string program,
        string arguments,
        IEnumerable<KeyValuePair<string, string>>? variables = null,
        string folder = ""
    )
    {
        var start = new ProcessStartInfo("dotnet", $"\"{program}\" {arguments}") { WorkingDirectory = folder };
        foreach (var (name, value) in variables ?? [])
        {
            start.Environment[name] = value;
        }

        return start;
    }

    /// <summary>Prepares a command that runs a build, which the test host's own build settings must not reach.</summary>
    public static ProcessStartInfo ForBuild(ProcessStartInfo start)
    {
        foreach (var name in start.Environment.Keys.ToList())
        {
            if (name.StartsWith("MSBUILD", StringComparison.OrdinalIgnoreCase))
            {
                start.Environment.Remove(name);
            }
        }

        // Build nodes that outlive the command would hold its output open.
        start.Environment["MSBUILDDISABLENODEREUSE"] = "1";
        return start;
    }

    /// <summary>The types of the packages that a silo has.</summary>
    public static IEnumerable<Type> ProductTypes =>
        from file in Directory.EnumerateFiles(AppContext.BaseDirectory, "Orleans.Raft*.dll")
        let assembly = Assembly.Load(Path.GetFileNameWithoutExtension(file))
        where OwnAssemblies.Contains(assembly)
        from type in assembly.GetTypes()
        select type;

    private static string In(string folder, string name) =>
        Path.Combine(Repository, folder, name, Metadata("Output"), $"{name}.dll");

    private static string Metadata(string key) =>
        typeof(Programs).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(one => one.Key == key).Value!;
}
