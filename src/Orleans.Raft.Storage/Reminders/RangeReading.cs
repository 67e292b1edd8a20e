using System.Runtime.CompilerServices;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>Reads ranges of one group as of one moment, however many pages they take.</summary>
internal static class RangeReading
{
    /// <summary>
    /// Size limit of a page, which travels between silos as one message. A silo's share of the ring consists of many
    /// small ranges; each fits into one page unless there are several hundred thousand reminders.
    /// </summary>
    internal const int PageBytes = 256 * 1024;

    /// <summary>All reminders of the ranges.</summary>
    /// <exception cref="SlotElsewhereException">Another group owns some of them.</exception>
    /// <exception cref="RaftException">The group could not answer, or the replica that gave the first page has stopped.
    /// Begin anew.</exception>
    public static async Task<List<ReminderEntry>> ReadAsync(
        IReplicaReads group,
        KeyRange[] ranges,
        CancellationToken cancellationToken
    )
    {
        var entries = new List<ReminderEntry>();
        await foreach (var page in ReadPagesAsync(group, ranges, isExport: false, cancellationToken))
        {
            foreach (var (key, row) in page.Rows)
            {
                var (grain, name) = ReminderKey.Parse(key);
                entries.Add(ToEntry(group.Id, grain, name, row));
            }
        }

        return entries;
    }

    /// <summary>The rows of the ranges, page by page.</summary>
    /// <param name="group">The group.</param>
    /// <param name="ranges">In ascending order.</param>
    /// <param name="isExport">Whether each page reports the log index as of which it was read.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">As for <see cref="ReadAsync"/>.</exception>
    public static async IAsyncEnumerable<ReminderAnswer> ReadPagesAsync(
        IReplicaReads group,
        KeyRange[] ranges,
        bool isExport,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (query, replica) = (new ReminderQuery(ranges, PageBytes, isExport), default(ReplicaId));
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
                var last = new ReminderQuery([], PageBytes, View: query.View);
                AskAsync(group, last, replica, CancellationToken.None).Ignore();
            }
        }
    }

    /// <summary>Reads a group's facts, which include the slots that it owns.</summary>
    /// <exception cref="RaftException">It did not answer.</exception>
    public static async Task<GroupFacts> ReadFactsAsync(IRaftGroup group, CancellationToken cancellationToken)
    {
        var query = new ReminderQuery([], PageBytes, AreFactsWanted: true).Encode();
        var bytes = await group.ReadAsync(query, RaftReadOptions.Linearizable, cancellationToken);
        return Decode(group.Id, bytes).Rows is [{ Value: var facts }]
            ? GroupFacts.Decode(facts.ToArray())
            : throw Unreadable(group.Id, bytes);
    }

    /// <summary>A row as Orleans gets it.</summary>
    /// <exception cref="RaftException">A later release wrote it.</exception>
    public static ReminderEntry ToEntry(RaftGroupId group, GrainId grain, string name, ReadOnlyMemory<byte> bytes) =>
        ReminderRow.TryDecode(bytes, out var row)
            ? new ReminderEntry
            {
                GrainId = grain,
                ReminderName = name,
                ETag = ReminderRow.TextOf(row.ETag),
                StartAt = row.StartAt,
                Period = row.Period,
            }
            : throw new RaftException(
                $"Group {group}: reminder '{name}' of grain {grain} has {bytes.Length} bytes of format "
                    + $"{(bytes.IsEmpty ? 0 : bytes.Span[0])}; this release reads format {ReminderRow.Format}. Upgrade "
                    + "this silo."
            );

    private static ReminderAnswer Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes) =>
        !ReminderAnswer.TryDecode(bytes, out var answer) ? throw Unreadable(group, bytes)
        : answer.Verdict is ReminderVerdict.NotOwned ? throw new SlotElsewhereException(group)
        : answer.Verdict is ReminderVerdict.Done ? answer
        : throw Unreadable(group, bytes);

    private static RaftException Unreadable(RaftGroupId group, ReadOnlyMemory<byte> answer) =>
        new(
            $"Group {group} answered {answer.Length} bytes to a read of reminders, which this release can't read. Do all "
                + "silos run the same release?"
        );

    private static async Task<ReplicaAnswer> AskAsync(
        IReplicaReads group,
        ReminderQuery query,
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
                $"{group.Id}: replica {replica} can't continue the read of reminders that it began. Read again from "
                    + "the start, because another replica would answer as of a different time.",
                exception
            );
        }
    }
}
