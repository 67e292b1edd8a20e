using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>Reads ranges of one group as of one moment, however many pages they take.</summary>
internal static class RowRangeReader
{
    /// <summary>Size limit of a page, which travels between silos as one message.</summary>
    internal const int PageBytes = 256 * 1024;

    /// <summary>All rows of the ranges.</summary>
    /// <exception cref="SlotElsewhereException">Another group owns some of them.</exception>
    /// <exception cref="RaftException">The group could not answer, or the replica that gave the first page has stopped.
    /// Begin anew.</exception>
    public static async Task<List<Row>> ReadAsync(
        IReplicaReads group,
        KeyRange[] ranges,
        CancellationToken cancellationToken
    )
    {
        var rows = new List<Row>();
        await foreach (var page in ReadPagesAsync(group, ranges, isExport: false, cancellationToken))
        {
            rows.AddRange(page.Rows);
        }

        return rows;
    }

    /// <summary>The rows of the ranges, page by page.</summary>
    /// <param name="group">The group.</param>
    /// <param name="ranges">In ascending order.</param>
    /// <param name="isExport">Whether each page reports the log index as of which it was read.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">As for <see cref="ReadAsync"/>.</exception>
    public static IAsyncEnumerable<RowAnswer> ReadPagesAsync(
        IReplicaReads group,
        KeyRange[] ranges,
        bool isExport,
        CancellationToken cancellationToken
    ) => ViewReader.ReadAsync(group, new Format(ranges, isExport), cancellationToken);

    /// <summary>All rows of a group at a backup's barrier entry, in at least one page.</summary>
    public static IAsyncEnumerable<RowAnswer> ReadPagesAsync(BarrierView group, CancellationToken cancellationToken) =>
        ViewReader.ReadAsync(group, new Format([KeyRange.All], isExport: true), cancellationToken);

    /// <summary>Reads the answer to a query.</summary>
    /// <exception cref="RaftException">It is a refusal, or unreadable.</exception>
    public static RowAnswer Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes)
    {
        if (!RowAnswer.TryDecode(bytes, out var answer))
        {
            throw Unreadable(group, bytes);
        }

        if (answer.Result is RowResult.NotOwned)
        {
            throw new SlotElsewhereException(group);
        }

        if (answer.Result is RowResult.Done)
        {
            return answer;
        }

        throw Unreadable(group, bytes);
    }

    private static RaftException Unreadable(RaftGroupId group, ReadOnlyMemory<byte> answer) =>
        new(
            $"Group {group} answered {answer.Length} bytes to a read, which this release can't read. Do all "
                + "silos run the same release?"
        );

    private sealed class Format(KeyRange[] ranges, bool isExport) : IOwnedViewFormat<RowAnswer>
    {
        public byte[] EncodeQuery(Guid view, ReadOnlyMemory<byte> after) =>
            new RowQuery(ranges, PageBytes, isExport, After: after, View: view).Encode();

        public ViewPage<RowAnswer> DecodePage(RaftGroupId group, ReadOnlyMemory<byte> answer) =>
            Decode(group, answer) switch
            {
                { IsLast: true } page => new(page, default, IsLast: true),
                { Rows: [.., var last] } page => new(page, last.Key, IsLast: false, page.View),
                _ => throw Unreadable(group, answer),
            };

        // A query without ranges closes the view.
        public byte[] EncodeClose(Guid view) => new RowQuery([], PageBytes, View: view).Encode();

        public RaftException Lost(RaftGroupId group, ReplicaId replica, RaftException cause) =>
            new RaftUnavailableException(
                $"{group}: replica {replica} can't continue the read that it began. Read again from "
                    + "the start, because another replica would answer as of a different time.",
                cause
            );
    }
}
