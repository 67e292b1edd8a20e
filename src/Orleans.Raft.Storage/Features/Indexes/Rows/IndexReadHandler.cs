using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Answers an <see cref="IndexRead"/> for one group, and says which slots the answer covers.</summary>
internal sealed class IndexReadHandler(StoredGroupConstants storedConstants, IRowLayout layout) : IMessageHandler
{
    public byte[]? Query(GenerationRows rows, ReadOnlyMemory<byte> query)
    {
        if (!IndexRead.TryDecode(query, out var read))
        {
            return null;
        }

        // A view that is held has its own slots, whatever the group owns by now.
        if (read.Kind is IndexReadKind.Totals)
        {
            return IndexViews
                .Read(rows, read, then => IndexReads.Read(then, storedConstants.AsOf(then), layout, read))
                .Encode();
        }

        // Usually from the cache. If the facts change before the answer is complete, SplitMachine repeats the query.
        var owned = new OwnedSlotRows(storedConstants, layout, rows);

        // Builders ask for a definition all the time, and one row needs no view.
        return read.Kind is IndexReadKind.Definition ? Labeled(rows) : rows.AtOneMoment(Labeled);

        byte[] Labeled(GenerationRows now) => owned.Label(IndexReads.Read(now, owned.Constants, layout, read).Encode());
    }

    public QueryScope ReachOf(ReadOnlyMemory<byte> query) =>
        IndexRead.TryDecode(query, out var read) ? IndexReads.ReachOf(read) : QueryScope.Page;

    public byte[] RowOfQuery(ReadOnlyMemory<byte> query) =>
        IndexRead.TryDecode(query, out var read) ? IndexRowKeys.DefinitionOf(read.Index) : [];
}
