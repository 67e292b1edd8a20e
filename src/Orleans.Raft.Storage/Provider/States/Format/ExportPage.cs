using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// A page of a group as of one index. Format 1, little-endian: format byte, result byte
/// (<see cref="GrainResult.Read"/>), view (16), index (8), the key after which the next page begins (4 + n), then a
/// <see cref="GrainPage"/>.
/// </summary>
/// <param name="View">The view that it was read from.</param>
/// <param name="Index">Everything up to this entry is in the view and nothing beyond.</param>
/// <param name="Next">The key after which the next page begins.</param>
/// <param name="Page">The records; there may be none although it is not the last page.</param>
internal sealed record ExportPage(Guid View, long Index, ReadOnlyMemory<byte> Next, GrainPage Page)
{
    private const int HeaderSize = 2 + 16 + sizeof(long) + sizeof(int);

    /// <summary>Reads a page of a view; payloads that are kept elsewhere are filled in afterwards.</summary>
    /// <param name="view">The view.</param>
    /// <param name="query">What is asked for.</param>
    /// <param name="scan">Gives the rows of the view that are exported; null for all.</param>
    public static ExportPage Read(QueryView view, in GrainQuery query, RowPage.RowScan? scan = null)
    {
        var page = new PageBuilder(query.PageBytes, view.Get);
        var after = query.Key;
        var next = after;
        var isLast = true;
        var rows = 0;
        scan ??= view.Scan;
        scan(RecordRow.KeyOf(after.Span), default, row =>
        {
            if (!RecordRow.IsRecord(row.Key))
            {
                return false;
            }

            var key = RecordRow.RecordKeyOf(row.Key);
            if (key.Span.SequenceEqual(after.Span))
            {
                return true;
            }

            var record = RecordRow.Decode(row.Value);
            if (rows++ == GrainPage.MaxRows || (record.Exists && !page.TryAdd(new KeyedRecord(key, record))))
            {
                isLast = false;
                return false;
            }

            next = key;
            return true;
        });
        return new ExportPage(view.Id, view.Index, next, new GrainPage(page.Records, isLast));
    }

    /// <summary>The answer to a query that closes a view.</summary>
    public static ExportPage Closed(Guid view) => new(view, 0, default, new GrainPage([], IsLast: true));

    /// <summary>Encodes the page.</summary>
    public byte[] Encode()
    {
        var bytes = Page.Encode(before: HeaderSize + Next.Length);
        var writer = new ByteWriter(bytes);
        writer.Byte(GrainCommand.Format);
        writer.Byte((byte)GrainResult.Read);
        writer.Guid(View);
        writer.UInt64((ulong)Index);
        writer.Bytes(Next.Span);
        return bytes;
    }

    /// <summary>Decodes a page; its parts are slices of <paramref name="bytes"/>.</summary>
    /// <exception cref="RaftException">The bytes are not an export page.</exception>
    public static ExportPage Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var result = (GrainResult)reader.Byte();
        var view = reader.Guid();
        var index = unchecked((long)reader.UInt64());
        var next = reader.Bytes();
        var rest = reader.Rest();
        return reader.IsAtEnd && format == GrainCommand.Format && result is GrainResult.Read
            ? new ExportPage(view, index, next, GrainPage.Decode(group, rest))
            : throw new RaftException(
                $"Group {group} answered {bytes.Length} bytes of format {format} with result {(byte)result} to an "
                    + $"export; expected format {GrainCommand.Format}. "
                    + "Do all silos run the same release?"
            );
    }
}
