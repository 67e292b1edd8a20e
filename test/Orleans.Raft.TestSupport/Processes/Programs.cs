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

    private static string In(string folder, string name) =>
        Path.Combine(Repository, folder, name, Metadata("Output"), $"{name}.dll");

    private static string Metadata(string key) =>
        typeof(Programs).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(one => one.Key == key).Value!;
}
