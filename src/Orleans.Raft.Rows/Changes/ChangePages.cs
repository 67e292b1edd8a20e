using Google.Protobuf;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// The rows that <see cref="ChangeRecords"/> name, as of a backup's barrier entry. The change records of all eras are
/// merged, so the rows come in the order of their keys, and each once.
/// </summary>
internal static class ChangePages
{
    // A page looks at about so many change records, in all eras together.
    private const int MaxChangeRecords = 1024;
    private const int LeastChangeRecordsPerEra = 16;

    /// <summary>Reads all pages of a group, at least one.</summary>
    /// <exception cref="RaftException">The view is gone, or its change records are not complete.</exception>
    public static IAsyncEnumerable<ChangePage> ReadAsync(
        BarrierView group,
        uint since,
        CancellationToken cancellationToken
    ) => ViewReader.ReadAsync(group, new Format(since), cancellationToken);

    /// <summary>The same for a family in which each row is a record.</summary>
    public static IAsyncEnumerable<BarrierViewPage> ReadAsync(
        BarrierView group,
        uint since,
        Func<Row, RaftStateRecord> recordOf,
        CancellationToken cancellationToken
    ) =>
        ReadAsync(group, since, cancellationToken)
            .Select(page => new BarrierViewPage(
                [.. page.Rows.Select(row => RecordOf(row, recordOf))],
                page.Index,
                page.IsLast
            ));

    /// <summary>The record of a changed row, or its deletion.</summary>
    public static RaftStateRecord RecordOf(ChangedRow row, Func<Row, RaftStateRecord> recordOf)
    {
        var record = recordOf(new Row(row.Key.Memory, row.Value.Memory));
        return row.HasValue ? record : RaftStateRecord.Deletion(record.GrainId, record.StateName);
    }

    /// <summary>Makes one page, on a replica.</summary>
    /// <param name="view">The view at the barrier entry.</param>
    /// <param name="query">What is asked for.</param>
    /// <param name="lastEra">The view's era.</param>
    /// <param name="layout">The family's layout.</param>
    /// <param name="owns">Whether the group owns a row. It may still have change records of slots that it has given up.</param>
    public static ChangePage Read(
        QueryView view,
        ChangeQuery query,
        uint lastEra,
        IRowLayout layout,
        Func<byte[], bool> owns
    )
    {
        var (keys, isAll) = NextKeys(view, query, lastEra);
        var page = new ChangePage { Index = view.Index, IsLast = isAll };
        var bytes = 0L;
        foreach (var key in keys)
        {
            if (owns(key))
            {
                var row = new ChangedRow { Key = UnsafeByteOperations.UnsafeWrap(key) };
                if (view.Get(key) is { } value)
                {
                    row.Value = UnsafeByteOperations.UnsafeWrap(layout.WholeOf(new(key, value), view.Get));
                    bytes += layout.GrowthOf(new(key, value));
                }

                if (!TryAdd(page, row, query.PageBytes, ref bytes))
                {
                    break;
                }
            }

            page.Next = UnsafeByteOperations.UnsafeWrap(key);
        }

        return page;
    }

    /// <summary>Adds a row, unless the page is full. The page is then not the last one.</summary>
    public static bool TryAdd(ChangePage page, ChangedRow row, int pageBytes, ref long bytes)
    {
        bytes += row.Key.Length + row.Value.Length;
        if (page.Rows.Count > 0 && bytes > pageBytes)
        {
            page.IsLast = false;
            return false;
        }

        page.Rows.Add(row);
        return true;
    }

    // If the change records of an era are cut off, the keys are known only up to the last one that was read there.
    private static (IEnumerable<byte[]> Keys, bool IsAll) NextKeys(QueryView view, ChangeQuery query, uint lastEra)
    {
        var perEra = Math.Max(LeastChangeRecordsPerEra, MaxChangeRecords / (lastEra - query.Since + 1L));
        var keys = new SortedSet<byte[]>(KeyComparer.Instance);
        var bound = default(byte[]);
        byte[] from = query.After.IsEmpty ? [] : [.. query.After.Span, 0];
        for (var era = query.Since; era <= lastEra; era++)
        {
            var count = 0;
            var end = bound is null ? ChangeKeys.ChangeRecordOf(era + 1, []) : ChangeKeys.ChangeRecordOf(era, bound);
            view.Scan(ChangeKeys.ChangeRecordOf(era, from), end, changeRecord =>
            {
                var key = ChangeKeys.RowOf(changeRecord.Key).ToArray();
                keys.Add(key);
                if (++count == perEra)
                {
                    bound = key;
                }

                return count < perEra;
            });
        }

        return (keys.TakeWhile(key => bound is null || KeyComparer.Instance.Compare(key, bound) <= 0), bound is null);
    }

    private sealed class Format(uint since) : IViewFormat<ChangePage>
    {
        public byte[] EncodeQuery(Guid view, ReadOnlyMemory<byte> after) =>
            ChangeCodec.Encode(
                new ChangeQuery
                {
                    View = view.ToBytes(),
                    Since = since,
                    After = UnsafeByteOperations.UnsafeWrap(after),
                    PageBytes = RowRangeReader.PageBytes,
                }
            );

        public ViewPage<ChangePage> DecodePage(RaftGroupId group, ReadOnlyMemory<byte> answer) =>
            ChangeCodec.ReadAnswer(answer).Page is { } page
                ? new(page, page.Next.Memory, page.IsLast)
                : throw new RaftException($"Group {group} has not recorded all changes since the last backup.");
    }
}
