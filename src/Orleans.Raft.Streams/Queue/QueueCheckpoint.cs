using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>A stream with a subscriber that has yet to get the entry with this number, or a later one.</summary>
internal readonly record struct UndeliveredStreamPosition(StreamId Stream, long Oldest);

/// <summary>
/// How far a queue is delivered: all entries before a position, except those of the open streams. So after a crash a slow
/// subscriber makes only its own stream repeat. Little-endian: position (8), then of each open stream its oldest number
/// (8), namespace (4 + n) and key (4 + n).
/// </summary>
/// <remarks>A queue stores this until all its replicas know <see cref="CheckpointRows"/>.</remarks>
/// <param name="Position">Where the next reader begins.</param>
/// <param name="Open">Oldest first.</param>
internal sealed record QueueCheckpoint(long Position, IReadOnlyList<UndeliveredStreamPosition> Open)
{
    /// <summary>The most bytes of streams in one command.</summary>
    public const int MaxBytes = 128 << 10;

    /// <summary>The oldest entry that may be undelivered.</summary>
    public long Undelivered => Open.Count > 0 ? Math.Min(Open[0].Oldest, Position) : Position;

    /// <summary>Returns a function that tells whether a subscriber may still need the entry of a stream with a number.</summary>
    public Func<StreamId, long, bool> Needs()
    {
        var open = new Dictionary<StreamId, long>(Open.Count);
        foreach (var (stream, oldest) in Open)
        {
            open.TryAdd(stream, oldest);
        }

        return (stream, number) => number >= Position || (open.TryGetValue(stream, out var oldest) && number >= oldest);
    }

    /// <summary>
    /// A checkpoint of bounded size. If the open streams don't all fit, the position goes back far enough to cover the rest.
    /// </summary>
    public static QueueCheckpoint Of(long position, IEnumerable<UndeliveredStreamPosition> streams)
    {
        var open = new List<UndeliveredStreamPosition>();
        var bytes = 0;
        foreach (var stream in streams.OrderBy(static one => one.Oldest))
        {
            bytes += SizeOf(stream);
            if (bytes > MaxBytes)
            {
                return new QueueCheckpoint(Math.Min(position, stream.Oldest), open);
            }

            open.Add(stream);
        }

        return new QueueCheckpoint(position, open);
    }

    /// <summary>Decodes the row. Without one, nothing is delivered.</summary>
    public static QueueCheckpoint Decode(ReadOnlyMemory<byte> row)
    {
        var reader = new ByteReader(row);
        var position = Math.Max(1, (long)reader.UInt64());
        var open = new List<UndeliveredStreamPosition>();
        while (!reader.IsBroken && !reader.IsAtEnd)
        {
            var oldest = (long)reader.UInt64();
            open.Add(new UndeliveredStreamPosition(StreamId.Create(reader.Bytes().Span, reader.Bytes().Span), oldest));
        }

        return new QueueCheckpoint(position, open);
    }

    public byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.UInt64((ulong)Position);
        foreach (var (stream, oldest) in Open)
        {
            writer.UInt64((ulong)oldest);
            writer.Bytes(stream.Namespace.Span);
            writer.Bytes(stream.Key.Span);
        }

        return writer.ToArray();
    }

    public static int SizeOf(UndeliveredStreamPosition open) =>
        sizeof(long) + (2 * sizeof(int)) + open.Stream.FullKey.Length;
}
