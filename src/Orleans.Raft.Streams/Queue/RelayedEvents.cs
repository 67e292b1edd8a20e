using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>An event from a group's outbox.</summary>
/// <param name="Run">The id of the sequence in which it has its number.</param>
/// <param name="Number">Rises within the run.</param>
/// <param name="Slot">The slot of the state with which it was written.</param>
/// <param name="Entry">A <see cref="QueueEntry"/>.</param>
internal readonly record struct RelayedEvent(ulong Run, long Number, ushort Slot, ReadOnlyMemory<byte> Entry);

/// <summary>Lets a queue take each event of an outbox once (docs/safety/events.md#outbox).</summary>
/// <remarks>
/// <para>
/// A relay sends the oldest pending events of its group's slots, in order. So when the queue takes one, it has all
/// events of that run and those slots up to that number. It keeps this <b>offset</b> in the run's row, and skips events
/// that an offset covers. A run has more than one offset if a split or a restore has spread its events over several
/// groups.
/// </para>
/// <para>
/// Each election begins new runs, so old ones are forgotten. A run's row has a <b>stamp</b> from a counter, and is deleted
/// when the counter has advanced by the capacity. A run that is used gets a new stamp when half of that has passed.
/// </para>
/// </remarks>
/// <param name="rows">The queue's rows.</param>
/// <param name="hash">The hash in their keys.</param>
/// <param name="capacity">How many runs the queue remembers at most.</param>
internal readonly struct RelayedEvents(SlotRows rows, uint hash, int capacity)
{
    private const byte Table = StoredTags.QueueRows.Relayed;

    private byte[] CounterKey => RowKey.Create(Table, hash, [1]);

    /// <summary>
    /// The content of a <see cref="QueueCommandKind.Relay"/>. Little-endian: the first and the last slot of the sender's
    /// group (2 each), and of each event its run (8), number (8), slot (2) and entry (4 + n).
    /// </summary>
    public static byte[] Encode(SlotRange slots, IReadOnlyList<RelayedEvent> events)
    {
        var size = events.Sum(static one => (2 * sizeof(long)) + sizeof(ushort) + sizeof(int) + one.Entry.Length);
        var bytes = new byte[(2 * sizeof(ushort)) + size];
        var writer = new ByteWriter(bytes);
        writer.UInt16(slots.First);
        writer.UInt16(slots.Last);
        foreach (var (run, number, slot, entry) in events)
        {
            writer.UInt64(run);
            writer.UInt64((ulong)number);
            writer.UInt16(slot);
            writer.Bytes(entry.Span);
        }

        return bytes;
    }

    /// <summary>Appends the events that the queue has not taken before. False if it became full before the last one.</summary>
    public bool TryTake(ReadOnlyMemory<byte> content, Func<ReadOnlyMemory<byte>, bool> tryAppend)
    {
        var reader = new ByteReader(content);
        var slots = new SlotRange(reader.UInt16(), reader.UInt16());
        var runs = new Dictionary<ulong, Run>();
        var taken = new SortedDictionary<ulong, long>();
        var hasRoom = true;
        while (hasRoom && !reader.IsAtEnd)
        {
            var one = new RelayedEvent(reader.UInt64(), (long)reader.UInt64(), reader.UInt16(), reader.Bytes());
            if (reader.IsBroken)
            {
                break;
            }

            var run = runs.GetValueOrDefault(one.Run) ?? (runs[one.Run] = Run.Decode(rows.Get(KeyOf(one.Run))));
            hasRoom =
                run.Offsets.Exists(offset => offset.Slots.Contains(one.Slot) && offset.Number >= one.Number)
                || tryAppend(one.Entry);
            if (hasRoom)
            {
                taken[one.Run] = one.Number;
            }
        }

        foreach (var (id, number) in taken)
        {
            Save(id, runs[id], new RelayOffset(slots, number));
        }

        return hasRoom;
    }

    private byte[] KeyOf(ulong run) => RowKey.Create(Table, hash, [2, .. QueueKeys.BytesOf(unchecked((long)run))]);

    private void Save(ulong id, Run run, RelayOffset offset)
    {
        if (!run.Offsets.Exists(other => other.Includes(offset)))
        {
            run.Offsets.RemoveAll(offset.Includes);
            run.Offsets.Add(offset);
        }

        var latest = rows.Get(CounterKey) is { } counter ? QueueKeys.NumberOf(counter) : 0;
        var stamp = run.Stamp == 0 || latest - run.Stamp >= capacity / 2 ? Stamp(id, latest + 1) : run.Stamp;
        rows.Put(KeyOf(id), (run with { Stamp = stamp }).Encode());
    }

    // The stamps form a ring, in which each place names the run that has got it.
    private long Stamp(ulong id, long stamp)
    {
        var place = RowKey.Create(Table, hash, [3, .. QueueKeys.BytesOf(stamp % capacity)]);
        if (rows.Get(place) is { } former && Run.Decode(rows.Get(former)).Stamp == stamp - capacity)
        {
            rows.Delete(former);
        }

        rows.Put(place, KeyOf(id));
        rows.Put(CounterKey, QueueKeys.BytesOf(stamp));
        return stamp;
    }

    /// <summary>The queue has all events of a run in some slots, up to a number.</summary>
    private readonly record struct RelayOffset(SlotRange Slots, long Number)
    {
        public bool Includes(RelayOffset other) =>
            Slots.Contains(other.Slots.First) && Slots.Contains(other.Slots.Last) && Number >= other.Number;
    }

    /// <summary>A run's row. Little-endian: stamp (8), and of each offset its first and last slot (2 each) and number (8).</summary>
    private sealed record Run(long Stamp, List<RelayOffset> Offsets)
    {
        public static Run Decode(byte[]? row)
        {
            var reader = new ByteReader(row);
            var run = new Run((long)reader.UInt64(), []);
            while (!reader.IsBroken && !reader.IsAtEnd)
            {
                run.Offsets.Add(
                    new RelayOffset(new SlotRange(reader.UInt16(), reader.UInt16()), (long)reader.UInt64())
                );
            }

            return run;
        }

        public byte[] Encode()
        {
            var writer = new ByteWriter();
            writer.UInt64((ulong)Stamp);
            foreach (var (slots, number) in Offsets)
            {
                writer.UInt16(slots.First);
                writer.UInt16(slots.Last);
                writer.UInt64((ulong)number);
            }

            return writer.ToArray();
        }
    }
}
