using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// Reads a queue straight from this silo's replica, which has only committed entries. Reads are synchronous, because
/// Orleans' cursors are. Each throws a <see cref="StateElsewhereException"/> if the replica can't answer now.
/// </summary>
/// <param name="keys">The queue's keys.</param>
/// <param name="rowsOf">Gets the replica's rows; null while there are none to read.</param>
internal sealed class LocalQueue(QueueKeys keys, Func<IStateReader?> rowsOf)
{
    public QueueHead ReadHead() => QueueHead.Decode(Get(keys.Head));

    public StoredCheckpoint ReadCheckpoint() => new(keys, Get, Scan);

    /// <summary>An entry; null if it was deleted, or has not been applied here.</summary>
    public QueueEntry? ReadEntry(long number) => Get(keys.Entry(number)) is { } row ? QueueEntry.Decode(row) : null;

    /// <summary>The number itself, or the end of the gap in which it is (<see cref="QueueSequenceGaps"/>).</summary>
    public long ReadFollowing(long number) =>
        Read((number, range: keys.GapsAfter(number)), static (rows, asked) =>
            QueueSequenceGaps.Following(asked.number, rows.Scan(asked.range.From, asked.range.To))
        );

    /// <summary>The gaps after a number, in order, each with its exclusive end.</summary>
    public (long From, long To)[] ReadGaps(long number) =>
        Array.ConvertAll(Scan(keys.GapsAfter(number), int.MaxValue), static row =>
            (QueueKeys.NumberOf(row.Value), QueueKeys.NumberOf(row.Key))
        );

    /// <summary>The first entry from a number on; null if there is none.</summary>
    public (long Number, QueueEntry Entry)? ReadEntryFrom(long number) =>
        Scan(new KeyRange(keys.Entry(number), keys.Entry(long.MaxValue)), 1) is [var row]
            ? (QueueKeys.NumberOf(row.Key), QueueEntry.Decode(row.Value))
            : null;

    /// <summary>The first entries of the queue or of its dead letters, until they have a number of bytes.</summary>
    public List<QueueEntry> ReadFirstEntries(KeyRange range, int bytes) => Read((range, bytes), static (rows, asked) =>
        {
            var entries = new List<QueueEntry>();
            var rest = asked.bytes;
            foreach (var row in rows.Scan(asked.range.From, asked.range.To).TakeWhile(_ => rest > 0))
            {
                entries.Add(QueueEntry.Decode(row.Value));
                rest -= row.Value.Length;
            }

            return entries;
        });

    public LaggingStreamRow[] ReadHeld() =>
        Array.ConvertAll(Scan(keys.AllHeld, int.MaxValue), static row => LaggingStreamRow.Decode(row.Value));

    public SkippedEvents ReadSkips(long number) => new(Get(keys.Skips(number)));

    public byte[]? ReadFailures() => Get(keys.Failures);

    public DeadLetterTotals ReadLetterTotals() => DeadLetterTotals.Decode(Get(keys.DeadLetterTotals));

    /// <summary>An entry after which a stream has lost none to retention, and the most events that it had.</summary>
    public (long Number, long Events) ReadLastDeleted(StreamId stream)
    {
        if (Get(keys.Deleted(stream.FullKey.Span)) is { } row)
        {
            return (QueueKeys.NumberOf(row), QueueKeys.NumberOf(row.AsSpan(0, sizeof(long))));
        }

        var forgotten = ReadHead().Forgotten;
        var held = forgotten > 0 ? Get(keys.Held(stream.FullKey.Span)) : null;
        return (
            held is null ? forgotten : Math.Min(forgotten, LaggingStreamRow.Decode(held).Oldest - 1),
            long.MaxValue
        );
    }

    /// <summary>Returns the lowest sequence numbers of a stream's entries in a range. The end is exclusive.</summary>
    public long[] ReadNumbers(StreamId stream, long from, long to, int most)
    {
        // A replica that was created again may be behind the reader.
        var head = ReadHead();
        if (head.Next < to)
        {
            throw new StateElsewhereException("its replica has not caught up");
        }

        var range = new KeyRange(
            keys.Index(stream.FullKey.Span, Math.Max(from, head.Oldest)),
            keys.Index(stream.FullKey.Span, to)
        );
        return head.Oldest >= to ? [] : Array.ConvertAll(Scan(range, most), static row => QueueKeys.NumberOf(row.Key));
    }

    private StateRow[] Scan(KeyRange range, int most) =>
        Read((range, most), static (rows, asked) =>
            rows.Scan(asked.range.From, asked.range.To).Take(asked.most).ToArray()
        );

    private byte[]? Get(byte[] key) => Read(key, static (rows, asked) => rows.Get(asked));

    private T Read<TAsked, T>(TAsked asked, Func<IStateReader, TAsked, T> read)
    {
        try
        {
            // Rows are deleted only after they have ceased to be the replica's. So the check comes after the read.
            var rows = rowsOf() ?? throw new StateElsewhereException("this silo has no replica of it that may be read");
            var found = read(rows, asked);
            return ReferenceEquals(rows, rowsOf())
                ? found
                : throw new StateElsewhereException("its rows were replaced or removed during the read");
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException)
        {
            throw new StateElsewhereException($"its rows can't be read: {exception.Message}");
        }
    }
}
