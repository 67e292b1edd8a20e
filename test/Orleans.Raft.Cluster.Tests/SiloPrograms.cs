using System.Reflection;

namespace Orleans.Raft.Cluster.Tests;

/// <summary>
/// The programs that tests start as silos, in their own output folders. The copies beside the tests don't run: the tests
/// use ASP.NET Core, so their folder lacks the libraries that come with it.
/// </summary>
internal static class SiloPrograms
{
    public static string Clustering { get; } = PathOf("ClusteringSilo");

    public static string Backed { get; } = PathOf("BackedSilo");

    public static string Application { get; } = PathOf("ReleaseSilo");

    private static string PathOf(string program) =>
        typeof(SiloPrograms)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(attribute => attribute.Key == program)
            .Value!;
}
