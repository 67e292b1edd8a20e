namespace Orleans.Raft.Replication;

internal static class KnowsOrleans
{
    public static Orleans.Runtime.SiloAddress? Silo { get; }
}
