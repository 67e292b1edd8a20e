using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Reads one group's states as of one index.</summary>
internal static class GroupExport
{
    /// <summary>The pages of some of a group's states.</summary>
    /// <exception cref="RaftException">The view is gone, because its replica stopped. The export must be
    /// restarted.</exception>
    public static IAsyncEnumerable<ExportPage> ReadAsync(
        IReplicaReads group,
        StateRange range,
        int pageBytes,
        CancellationToken cancellationToken
    ) => ViewReader.ReadAsync(group, new Format(range, pageBytes), cancellationToken);

    /// <summary>The pages of a group's states at a backup's barrier entry.</summary>
    public static IAsyncEnumerable<ExportPage> ReadAsync(
        BarrierView group,
        int pageBytes,
        CancellationToken cancellationToken
    ) => ViewReader.ReadAsync(group, new Format(StateRange.All, pageBytes), cancellationToken);

    private sealed class Format(StateRange range, int pageBytes) : IOwnedViewFormat<ExportPage>
    {
        public byte[] EncodeQuery(Guid view, ReadOnlyMemory<byte> after) =>
            GrainQuery
                .Export(view, after.IsEmpty ? range.Start : after, range.PageBytesAfter(after.Span, pageBytes))
                .Encode();

        public ViewPage<ExportPage> DecodePage(RaftGroupId group, ReadOnlyMemory<byte> answer)
        {
            var page = ExportPage.Decode(group, answer);
            var (records, next, isLast) = range.Narrow(page.Page, page.Next);
            return new(page with { Page = new(records, isLast) }, next, isLast, page.View);
        }

        public byte[] EncodeClose(Guid view) => GrainQuery.Export(view, default, 0).Encode();

        public RaftException Lost(RaftGroupId group, ReplicaId replica, RaftException cause) =>
            new(
                $"{group}: replica {replica} can't continue the export that it began: it has stopped, or could "
                    + $"not be reached for {OpenViews.IdleLimit}. Start the export again, and discard the "
                    + "states that it has returned so far.",
                cause
            );
    }
}
