using Orleans.Raft.Replication;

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

    public byte[]? ReadCheckpoint() => Get(keys.Checkpoint);

    /// <summary>An entry; null if it was deleted, or has not been applied here.</summary>
    public QueueEntry? ReadEntry(long number) => Get(keys.Entry(number)) is { } row ? QueueEntry.Decode(row) : null;

    /// <summary>The number itself, or the end of the gap in which it is (<see cref="QueueGaps"/>).</summary>
    public long ReadFollowing(long number) =>
        Read((number, range: keys.GapsAfter(number)), static (rows, asked) =>
            QueueGaps.Following(asked.number, rows.Scan(asked.range.From, asked.range.To))
        );

    /// <summary>An entry after which a stream has lost none to retention, and the most events that it had.</summary>
    public (long Number, long Events) ReadLastDeleted(StreamId stream) =>
        Get(keys.Deleted(stream.FullKey.Span)) is { } row
            ? (QueueKeys.NumberOf(row), QueueKeys.NumberOf(row.AsSpan(0, sizeof(long))))
            : (ReadHead().Forgotten, long.MaxValue);

    /// <summary>The first numbers of a stream's entries in a range, whose end is exclusive.</summary>
    public long[] ReadNumbers(StreamId stream, long from, long to, int most)
    {
        // A replica that was created again may be behind the reader.
        var head = ReadHead();
        if (head.Next < to)
        {
            throw new StateElsewhereException("its replica has not caught up");
        }

        var range = (keys.Index(stream.FullKey.Span, Math.Max(from, head.First)), keys.Index(stream.FullKey.Span, to));
        return head.First >= to
            ? []
            : Read((range, most), static (rows, asked) =>
                rows.Scan(asked.range.Item1, asked.range.Item2)
                    .Take(asked.most)
                    .Select(static row => QueueKeys.NumberOf(row.Key))
                    .ToArray()
            );
    }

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
