using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Reads one group's states as of one index.</summary>
internal static class GroupExport
{
    /// <summary>The pages of a group's states.</summary>
    /// <exception cref="RaftException">The view is gone, because its replica stopped or it was idle too long. The
    /// export must be restarted.</exception>
    public static IAsyncEnumerable<ExportPage> ReadAsync(
        IReplicaReads group,
        int pageBytes,
        CancellationToken cancellationToken
    ) => ViewReader.ReadAsync(group, new Format(pageBytes), cancellationToken);

    /// <summary>The pages of a group's states at a backup's barrier entry.</summary>
    public static IAsyncEnumerable<ExportPage> ReadAsync(
        BarrierView group,
        int pageBytes,
        CancellationToken cancellationToken
    ) => ViewReader.ReadAsync(group, new Format(pageBytes), cancellationToken);

    private sealed class Format(int pageBytes) : IOwnedViewFormat<ExportPage>
    {
        public byte[] EncodeQuery(Guid view, ReadOnlyMemory<byte> after) =>
            GrainQuery.Export(view, after, pageBytes).Encode();

        public ViewPage<ExportPage> DecodePage(RaftGroupId group, ReadOnlyMemory<byte> answer)
        {
            var page = ExportPage.Decode(group, answer);
            return new(page, page.Next, page.Page.IsLast, page.View);
        }

        public byte[] EncodeClose(Guid view) => GrainQuery.Export(view, default, 0).Encode();

        public RaftException Lost(RaftGroupId group, ReplicaId replica, RaftException cause) =>
            new(
                $"{group}: replica {replica} can't continue the export that it began: it has stopped, or the "
                    + $"export was not read for {OpenViews.IdleLimit}. Start the export again, and discard the "
                    + "states that it has returned so far.",
                cause
            );
    }
}
