namespace Orleans.Raft.Cluster.Tests;

/// <summary>The programs that tests start as silos.</summary>
internal static class SiloPrograms
{
    public static string Clustering { get; } = Programs.Silo("ClusteringSilo");

    public static string Backed { get; } = Programs.Silo("BackedSilo");

    public static string Application { get; } = Programs.Silo("ReleaseSilo");

    public static string Web { get; } = Programs.Sample("WebSilo");

    /// <summary>Starts the sample in its own folder, where its settings file is.</summary>
    public static Child StartWeb(IEnumerable<KeyValuePair<string, string>> variables) =>
        new(Programs.Command(Web, "", variables, Path.GetDirectoryName(Web)!))
        {
            Name = "WebSilo",
            IsSilo = true,
            Limit = TimeSpan.FromSeconds(60),
        };
}
