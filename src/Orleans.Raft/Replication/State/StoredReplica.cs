namespace Orleans.Raft.Replication;

/// <summary>A replica as a starting silo finds it in its state store, before it runs.</summary>
/// <param name="Group">Its group.</param>
/// <param name="Home">Its store and its number.</param>
/// <param name="Generation">The generation of its rows.</param>
/// <param name="Store">Has the rows, which must only be read.</param>
internal sealed record StoredReplica(RaftGroupId Group, ReplicaStoreId Home, long Generation, IStateStore Store)
{
    /// <inheritdoc cref="GenerationRows.GetMetadata"/>
    public byte[]? GetMetadata(ReadOnlySpan<byte> key) => Store.Get(Generation, StateKeys.OfLocal(key));
}
