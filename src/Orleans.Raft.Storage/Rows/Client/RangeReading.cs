using System.Runtime.CompilerServices;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>Reads ranges of one group as of one moment, however many pages they take.</summary>
internal static class RangeReading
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
    public static async IAsyncEnumerable<RowAnswer> ReadPagesAsync(
        IReplicaReads group,
        KeyRange[] ranges,
        bool isExport,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (query, replica) = (new RowQuery(ranges, PageBytes, isExport), default(ReplicaId));
        try
        {
            while (true)
            {
                var answer = await AskAsync(group, query, replica, cancellationToken);
                var page = Decode(group.Id, answer.Answer);
                if (page.IsLast)
                {
                    yield return page;
                    yield break;
                }

                var after = page.Rows.Count > 0 ? page.Rows[^1].Key : throw Unreadable(group.Id, answer.Answer);
                (query, replica) = (query with { View = page.View, After = after }, answer.By);
                yield return page;
            }
        }
        finally
        {
            if (query.View != Guid.Empty)
            {
                // A query without ranges closes the view. Not awaited, since the replica may be gone; a view that is
                // not closed expires.
                var last = new RowQuery([], PageBytes, View: query.View);
                AskAsync(group, last, replica, CancellationToken.None).Ignore();
            }
        }
    }

    /// <summary>Reads the answer to a query.</summary>
    /// <exception cref="RaftException">It is a refusal, or unreadable.</exception>
    public static RowAnswer Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes) =>
        !RowAnswer.TryDecode(bytes, out var answer) ? throw Unreadable(group, bytes)
        : answer.Verdict is RowVerdict.NotOwned ? throw new SlotElsewhereException(group)
        : answer.Verdict is RowVerdict.Done ? answer
        : throw Unreadable(group, bytes);

    private static RaftException Unreadable(RaftGroupId group, ReadOnlyMemory<byte> answer) =>
        new(
            $"Group {group} answered {answer.Length} bytes to a read, which this release can't read. Do all "
                + "silos run the same release?"
        );

    private static async Task<ReplicaAnswer> AskAsync(
        IReplicaReads group,
        RowQuery query,
        ReplicaId replica,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await group.ReadOnAsync(query.Encode(), replica, cancellationToken);
        }
        catch (RaftException exception) when (query.View != Guid.Empty)
        {
            throw new RaftUnavailableException(
                $"{group.Id}: replica {replica} can't continue the read that it began. Read again from "
                    + "the start, because another replica would answer as of a different time.",
                exception
            );
        }
    }
}
