using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// Some rows of an outbox, all of one moment. Little-endian: <see cref="OutboxMessage.Format"/>, flags (bit 0 last, bit
/// 1 uncounted), the first and the last slot (2 each), and of each row its key and its value (4 + n each).
/// </summary>
/// <param name="Slots">The slots that the group owns. The page has no events of other slots.</param>
/// <param name="Rows">In the order of their keys.</param>
/// <param name="IsLast">Whether no more follow.</param>
/// <param name="IsUncounted">Whether the lane's head is from before a split.</param>
internal sealed record OutboxPage(SlotRange Slots, IReadOnlyList<Row> Rows, bool IsLast, bool IsUncounted = false)
{
    public const int MaxRows = 1024;

    private const int MaxBytes = 256 << 10;

    /// <summary>The answer of a group that owns no slots.</summary>
    public static OutboxPage Empty { get; } = new(default, [], IsLast: true);

    /// <summary>Reads the first events of a range that are in some slots.</summary>
    public static OutboxPage Read(RowPage.RowScan scan, KeyRange range, SlotRange slots)
    {
        var rows = new List<Row>();
        var bytes = 0;
        var isLast = true;
        scan(range.From, range.To, row =>
        {
            if (!slots.Contains(OutboxId.Decode(row.Key).Slot))
            {
                return true;
            }

            bytes += row.Key.Length + row.Value.Length;
            isLast = rows.Count == 0 || (rows.Count < MaxRows && bytes <= MaxBytes);
            if (isLast)
            {
                rows.Add(new Row(row.Key, row.Value));
            }

            return isLast;
        });
        return new OutboxPage(slots, rows, isLast);
    }

    /// <summary>Decodes a page, whose rows are slices of <paramref name="bytes"/>.</summary>
    /// <exception cref="RaftException">The bytes are no page.</exception>
    public static OutboxPage Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var flags = reader.Byte();
        var slots = new SlotRange(reader.UInt16(), reader.UInt16());
        var rows = new List<Row>();
        while (!reader.IsBroken && !reader.IsAtEnd)
        {
            rows.Add(new Row(reader.Bytes(), reader.Bytes()));
        }

        return reader.IsAtEnd && format == OutboxMessage.Format
            ? new OutboxPage(slots, rows, (flags & 1) != 0, (flags & 2) != 0)
            : throw new RaftException(
                $"Group {group} answered {bytes.Length} bytes of format {format} to a read of its outbox. Do all silos run "
                    + "the same release?"
            );
    }

    /// <summary>The page with only its first rows.</summary>
    public OutboxPage Take(int rows) =>
        Rows.Count <= rows ? this : this with { Rows = [.. Rows.Take(rows)], IsLast = false };

    public byte[] Encode()
    {
        var size = Rows.Sum(static row => (2 * sizeof(int)) + row.Key.Length + row.Value.Length);
        var bytes = new byte[2 + (2 * sizeof(ushort)) + size];
        var writer = new ByteWriter(bytes);
        writer.Byte(OutboxMessage.Format);
        writer.Byte((byte)((IsLast ? 1 : 0) | (IsUncounted ? 2 : 0)));
        writer.UInt16(Slots.First);
        writer.UInt16(Slots.Last);
        foreach (var (key, value) in Rows)
        {
            writer.Bytes(key.Span);
            writer.Bytes(value.Span);
        }

        return bytes;
    }
}
