using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>A stream that has entries before the front of its queue.</summary>
/// <remarks>
/// A queue deletes from its front. If the entry there is undelivered, the queue <b>holds</b> it: the entry and its
/// index row stay as they are, and the front moves on to delete the delivered entries behind it. This row names the
/// oldest held entry of a stream, and the index leads to the others. Once they are delivered, they are the first to be
/// deleted. Little-endian: number (8), time (8), the stream's namespace (4 + n) and key (4 + n).
/// </remarks>
/// <param name="Stream">The stream.</param>
/// <param name="Oldest">The number of its oldest entry.</param>
/// <param name="Time">When that was published, in UTC ticks.</param>
internal readonly record struct LaggingStreamRow(StreamId Stream, long Oldest, long Time)
{
    public static LaggingStreamRow Decode(ReadOnlyMemory<byte> row)
    {
        var reader = new ByteReader(row);
        var oldest = (long)reader.UInt64();
        var time = unchecked((long)reader.UInt64());
        return new LaggingStreamRow(StreamId.Create(reader.Bytes().Span, reader.Bytes().Span), oldest, time);
    }

    /// <summary>
    /// Whether an undelivered entry at the front is held although no producer needs room yet. That spreads the work for
    /// a long run of such entries over many commands, and lets the delivered ones behind them expire.
    /// </summary>
    /// <param name="time">When the entry was published.</param>
    /// <param name="before">The time before which delivered entries expire.</param>
    /// <param name="bytes">The queue's size.</param>
    /// <param name="maxBytes">Its limit.</param>
    public static bool IsHeldEarly(long time, long before, long bytes, long maxBytes) =>
        time < before || bytes > maxBytes / 4 * 3;

    public byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.UInt64((ulong)Oldest);
        writer.UInt64((ulong)Time);
        writer.Bytes(Stream.Namespace.Span);
        writer.Bytes(Stream.Key.Span);
        return writer.ToArray();
    }
}
