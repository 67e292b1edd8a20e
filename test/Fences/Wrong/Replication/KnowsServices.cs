namespace Orleans.Raft.Cluster;

internal static class KnowsServices
{
    public static Microsoft.Extensions.Hosting.IHost? Host { get; }
}
