namespace Orleans.Raft.Storage.States;

/// <summary>The log categories of the grain storage's layers. They share a prefix, by which applications filter.</summary>
internal static class LogCategories
{
    public const string Expiry = "Orleans.Raft.Storage.Provider.ExpirySweeper";
    public const string Indexes = "Orleans.Raft.Storage.Provider.IndexBuilder";
    public const string Move = "Orleans.Raft.Storage.Provider.ProviderMove";
    public const string Provider = "Orleans.Raft.Storage.Provider.RaftGrainStorage";
}
