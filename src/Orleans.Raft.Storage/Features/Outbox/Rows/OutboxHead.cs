namespace Orleans.Raft.Storage.Outbox;

/// <summary>The extent of a lane. Stored as its members in this order, little-endian.</summary>
/// <param name="Slots">The slots that the group owned when the events were counted. If it owns others now, only
/// <see cref="Next"/> is valid.</param>
/// <param name="First">No pending event has a lower number.</param>
/// <param name="Next">The number that the next event gets.</param>
/// <param name="Events">How many events are pending.</param>
/// <param name="Bytes">The size of their rows.</param>
/// <param name="Term">The term of the current run; 0 if there is none.</param>
/// <param name="Run">The id of the current run.</param>
/// <param name="Excess">How many of the bytes do not count toward the lane's limits: its smallest size since it was found
/// oversized (docs/safety/events.md#cycles). Stored only if it is not 0.</param>
internal readonly record struct OutboxHead(
    SlotRange Slots,
    long First,
    long Next,
    long Events,
    long Bytes,
    long Term,
    ulong Run,
    long Excess = 0
)
{
    /// <summary>The size that is compared with the lane's limits.</summary>
    public long CountedBytes => Bytes - Excess;

    /// <summary>Decodes the row. A lane without one has never had an event.</summary>
    public static OutboxHead Decode(byte[]? row, SlotRange owned)
    {
        var reader = new ByteReader(row);
        return row is null
            ? new OutboxHead(owned, 0, 0, 0, 0, 0, 0)
            : new OutboxHead(
                new(reader.UInt16(), reader.UInt16()),
                Read(),
                Read(),
                Read(),
                Read(),
                Read(),
                reader.UInt64(),
                reader.IsAtEnd ? 0 : Read()
            );

        long Read() => (long)reader.UInt64();
    }

    /// <summary>The head with the row of one more event.</summary>
    public OutboxHead With(StateRow row)
    {
        var number = OutboxId.Decode(row.Key).Number;
        return this with
        {
            First = Events == 0 ? number : Math.Min(First, number),
            Next = Math.Max(Next, number + 1),
            Events = Events + 1,
            Bytes = Bytes + SizeOf(row),
        };
    }

    /// <summary>
    /// Whether a restore or a split has left it at this limit or beyond. After a write it has a run and no longer counts
    /// as such, so writes can't raise their own limit.
    /// </summary>
    public bool IsOversized(long limit) => Term == 0 && CountedBytes >= limit;

    /// <summary>The head without the row of its first event.</summary>
    public OutboxHead Without(StateRow row) =>
        this with
        {
            // Restored events may share a number.
            First = Events == 1 ? Next : OutboxId.Decode(row.Key).Number,
            Events = Events - 1,
            Bytes = Bytes - SizeOf(row),
            Excess = Math.Min(Excess, Bytes - SizeOf(row)),
        };

    public byte[] Encode()
    {
        ReadOnlySpan<long> values = [First, Next, Events, Bytes, Term, unchecked((long)Run), Excess];
        if (Excess == 0)
        {
            values = values[..^1];
        }

        var writer = new ByteWriter();
        writer.UInt16(Slots.First);
        writer.UInt16(Slots.Last);
        foreach (var value in values)
        {
            writer.UInt64(unchecked((ulong)value));
        }

        return writer.ToArray();
    }

    private static int SizeOf(StateRow row) => row.Key.Length + row.Value.Length;
}
