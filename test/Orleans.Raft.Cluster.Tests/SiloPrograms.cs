namespace Orleans.Raft.Cluster.Tests;

/// <summary>The programs that tests start as silos.</summary>
internal static class SiloPrograms
{
    public static string Clustering { get; } = Programs.Silo("ClusteringSilo");

    public static string Backed { get; } = Programs.Silo("BackedSilo");

    public static string Application { get; } = Programs.Silo("ReleaseSilo");

    public static string Web { get; } = Programs.Sample("WebSilo");
}
