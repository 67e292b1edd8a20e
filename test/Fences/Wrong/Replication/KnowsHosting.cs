namespace Orleans.Raft.Cluster;

internal static class KnowsHosting
{
    public static IRaftGroup? Group { get; }
}
