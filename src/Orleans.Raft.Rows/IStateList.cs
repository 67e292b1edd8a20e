namespace Orleans.Raft.Storage.Rows;

/// <summary>A Raft grain storage as the layers below it see it. A service whose key is the storage's name.</summary>
internal interface IStateList
{
    /// <summary>All records as they are stored, read linearizably.</summary>
    IAsyncEnumerable<RaftStateRecord> ReadAllAsync(CancellationToken cancellationToken);
}
