namespace Orleans.Raft.Storage.Rows;

/// <summary>Rows of a query, as many as a page holds.</summary>
/// <param name="Rows">In the order of their keys.</param>
/// <param name="IsLast">Whether the query has no more.</param>
internal readonly record struct RowPage(IReadOnlyList<Row> Rows, bool IsLast)
{
    /// <summary>Calls <paramref name="wantsMore"/> with each row of a range, until it returns false.</summary>
    public delegate void RowScan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, Func<StateRow, bool> wantsMore);

    /// <summary>Looks one row up.</summary>
    public delegate byte[]? RowGet(ReadOnlySpan<byte> key);

    /// <summary>Reads a page.</summary>
    /// <param name="query">What is asked for.</param>
    /// <param name="scan">Gives the rows.</param>
    /// <param name="get">Looks up one row faster than a scan; null if there is no such look-up.</param>
    public static RowPage Read(RowQuery query, RowScan scan, RowGet? get)
    {
        var rows = new List<Row>();
        var bytes = 0L;
        var isLast = true;
        foreach (var range in query.Ranges)
        {
            if (get is not null && range.Only is { IsEmpty: false } only)
            {
                if (get(only.Span) is { } value)
                {
                    rows.Add(new(only, value));
                }

                continue;
            }

            var from =
                query.After.Span.SequenceCompareTo(range.From.Span) < 0 ? range.From : (byte[])[.. query.After.Span, 0];
            if (!isLast || from.Span.SequenceCompareTo(range.To.Span) >= 0)
            {
                continue;
            }

            scan(from, range.To, row =>
            {
                var size = row.Key.Length + row.Value.Length;
                if (rows.Count > 0 && bytes + size > query.PageBytes)
                {
                    isLast = false;
                    return false;
                }

                bytes += size;
                rows.Add(new(row.Key, row.Value));
                return true;
            });
        }

        return new RowPage(rows, isLast);
    }
}
