using Orleans.Raft.Core;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>The pages of one group's totals, all from the view that <see cref="IndexViews"/> holds for them.</summary>
internal sealed class TotalsFormat(IndexRead read) : IOwnedViewFormat<IndexPage>
{
    // The first page has shown that the index is complete, and has brought the states that the caller judges.
    public byte[] EncodeQuery(Guid view, ReadOnlyMemory<byte> after) =>
        (view == Guid.Empty ? read : read.From(after) with { View = view, Flags = IndexReadFlags.None }).Encode();

    public ViewPage<IndexPage> DecodePage(RaftGroupId group, ReadOnlyMemory<byte> answer)
    {
        var page = IndexPage.Decode(group, answer);
        return new(page, page.Next, page.Next.IsEmpty, page.View);
    }

    public byte[] EncodeClose(Guid view) => new IndexRead(IndexReadKind.Totals) { View = view }.Encode();

    public RaftException Lost(RaftGroupId group, ReplicaId replica, RaftException cause) =>
        new RaftUnavailableException(
            $"{group}: replica {replica} has stopped adding up the entries of an index. Repeat the query.",
            cause
        );
}
