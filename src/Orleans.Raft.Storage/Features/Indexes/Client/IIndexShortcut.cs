using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Spares a query for one value of a unique index the groups that can't have it.</summary>
internal interface IIndexShortcut
{
    /// <summary>The slots of the states that may have an index key. Its kind is not part of the value.</summary>
    ValueTask<SlotRange[]> NarrowAsync(
        LocalIndex index,
        ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken
    );
}
