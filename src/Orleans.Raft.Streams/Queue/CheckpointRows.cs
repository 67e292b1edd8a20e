using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Changes a checkpoint that has rows for each lagging stream (docs/safety/events.md#checkpoint-changes).</summary>
/// <remarks>
/// <para>
/// A <b>checkpoint</b> says that all entries before its position are delivered, except those of the <b>open</b> streams
/// from a number on. Any number of streams can be open, so no command may carry or read all of them. Each has one row by
/// name and one by number, and the reader sends only the streams that have changed (<see cref="CheckpointChange"/>).
/// </para>
/// <para>
/// A stream with held entries (<see cref="LaggingStreamRow"/>) is <b>released</b> while it is not open at the oldest of
/// them. It then has a further row, by that entry's number. So a queue that needs room finds what it may delete without
/// looking at the streams that are still stuck.
/// </para>
/// <para>
/// A queue begins with its checkpoint in one row of bounded size (<see cref="QueueCheckpoint"/>), which all releases
/// know. The first change converts that row, and the queue never goes back.
/// </para>
/// </remarks>
/// <param name="rows">The queue's rows.</param>
/// <param name="keys">Their keys.</param>
internal sealed class CheckpointRows(SlotRows rows, QueueKeys keys)
{
    /// <summary>Decodes a row <see cref="QueueKeys.Open"/>, or its absence.</summary>
    public static long OldestOf(byte[]? row) => row is null ? CheckpointChange.Closed : QueueKeys.NumberOf(row);

    /// <summary>Decodes a row <see cref="QueueKeys.OpenOrder"/>.</summary>
    public static UndeliveredStreamPosition DecodeOpen(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var name = RowKey.NameOf(key);
        var split = sizeof(long) + (int)QueueKeys.NumberOf(value);
        return new UndeliveredStreamPosition(
            StreamId.Create(name[sizeof(long)..split], name[split..]),
            QueueKeys.NumberOf(name[..sizeof(long)])
        );
    }

    public StoredCheckpoint Read() =>
        new(keys, key => rows.Get(key), (range, most) => rows.Scan(range, most, long.MaxValue));

    /// <summary>Applies a change, and returns the oldest entry that may be undelivered; null if the change does not apply.</summary>
    /// <param name="content">A <see cref="CheckpointChange"/>.</param>
    /// <param name="end">The number that the queue's next entry gets.</param>
    public long? Change(ReadOnlyMemory<byte> content, long end)
    {
        var change = CheckpointChange.Decode(content);
        var stored = Read();
        if (change.Revision != stored.Revision || change.Position > end)
        {
            return null;
        }

        var head = change.Streams.Aggregate(stored.Head ?? Convert(stored), SetOpen);
        head = head with
        {
            Revision = CheckpointChange.RevisionAfter(content.Span),
            Position = change.Position,
            OpenFrom = Math.Min(FindOldest(head, change), change.Position),
        };
        Save(head);
        return head.OpenFrom;
    }

    /// <summary>Stores the oldest held entry of some streams, or that they have none any more.</summary>
    public void SetHeld(Dictionary<StreamId, LaggingStreamRow?> streams)
    {
        var head = streams.Count > 0 ? CheckpointHead.Decode(rows.Get(keys.CheckpointHead)) : null;
        foreach (var (stream, held) in streams)
        {
            if (head is { } counted)
            {
                var open = OldestOf(rows.Get(keys.Open(stream.FullKey.Span)));
                head = With(Without(counted, ReadHeld(stream), open), held, open);
            }

            if (held is null)
            {
                rows.Delete(keys.Held(stream.FullKey.Span));
            }
            else
            {
                rows.Put(keys.Held(stream.FullKey.Span), held.Value.Encode());
            }
        }

        if (head is not null)
        {
            Save(head.Value);
        }
    }

    // While no stream is stuck, a change names all open ones, and no scan is needed.
    private long FindOldest(CheckpointHead head, CheckpointChange change)
    {
        var named = change.Streams.Where(static one => one.Oldest != CheckpointChange.Closed).ToList();
        var open =
            named.Count == head.OpenStreams
                ? named
                : rows.Scan(keys.OpenFrom(head.OpenFrom), 1, long.MaxValue)
                    .Select(static row => DecodeOpen(row.Key, row.Value));
        return open.Select(static one => one.Oldest).DefaultIfEmpty(CheckpointChange.Closed).Min();
    }

    // At first all held streams count as released, and then those of the single row are opened.
    private CheckpointHead Convert(StoredCheckpoint whole)
    {
        var head = new CheckpointHead { OpenFrom = whole.Position };
        foreach (var row in rows.Scan(keys.AllHeld, int.MaxValue, long.MaxValue))
        {
            head = With(head, LaggingStreamRow.Decode(row.Value), CheckpointChange.Closed);
        }

        rows.Delete(keys.Checkpoint);
        return whole.ReadOpen().Aggregate(head, SetOpen);
    }

    private CheckpointHead SetOpen(CheckpointHead head, UndeliveredStreamPosition open)
    {
        var name = open.Stream.FullKey.Span;
        var key = keys.Open(name);
        var former = OldestOf(rows.Get(key));
        if (former != CheckpointChange.Closed)
        {
            rows.Delete(key);
            rows.Delete(keys.OpenOrder(former, name));
            head = head with { OpenStreams = head.OpenStreams - 1 };
        }

        if (open.Oldest != CheckpointChange.Closed)
        {
            rows.Put(key, QueueKeys.BytesOf(open.Oldest));
            rows.Put(keys.OpenOrder(open.Oldest, name), QueueKeys.BytesOf(open.Stream.Namespace.Length));
            head = head with { OpenStreams = head.OpenStreams + 1 };
        }

        var held = head.HeldStreams > 0 ? ReadHeld(open.Stream) : null;
        head = With(Without(head, held, former), held, open.Oldest);
        return head with { OpenFrom = Math.Min(head.OpenFrom, open.Oldest) };
    }

    // Counts a held stream that is open from a number on, and releases it if its oldest entry is before that.
    private CheckpointHead With(CheckpointHead head, LaggingStreamRow? stream, long open)
    {
        if (stream is { } held && held.Oldest < open)
        {
            rows.Put(keys.Released(held.Oldest), held.Encode());
            var from = head.ReleasedStreams == 0 ? held.Oldest : Math.Min(head.ReleasedFrom, held.Oldest);
            head = head with { ReleasedStreams = head.ReleasedStreams + 1, ReleasedFrom = from };
        }

        return stream is null ? head : head with { HeldStreams = head.HeldStreams + 1 };
    }

    private CheckpointHead Without(CheckpointHead head, LaggingStreamRow? stream, long open)
    {
        if (stream is { } held && held.Oldest < open)
        {
            rows.Delete(keys.Released(held.Oldest));
            head = head with { ReleasedStreams = head.ReleasedStreams - 1 };
        }

        return stream is null ? head : head with { HeldStreams = head.HeldStreams - 1 };
    }

    private LaggingStreamRow? ReadHeld(StreamId stream) =>
        rows.Get(keys.Held(stream.FullKey.Span)) is { } row ? LaggingStreamRow.Decode(row) : null;

    private void Save(CheckpointHead head)
    {
        var released = keys.ReleasedBetween(head.ReleasedFrom, long.MaxValue);
        var from =
            head.ReleasedStreams > 0 && rows.Scan(released, 1, long.MaxValue) is [var row]
                ? QueueKeys.NumberOf(row.Key)
                : 0;
        rows.Put(keys.CheckpointHead, (head with { ReleasedFrom = from }).Encode());
    }
}
