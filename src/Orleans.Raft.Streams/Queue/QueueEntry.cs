using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// One entry of a queue: the events of one call to publish. Little-endian: time (8), the length of the stream's namespace
/// (2), the stream's namespace and key (4 + n), the payload. An entry without a payload is an <b>announcement</b>,
/// which only tells the queue's reader that the stream has a new subscriber.
/// </summary>
/// <param name="Time">When it was published, in UTC ticks.</param>
/// <param name="NamespaceLength">Where in <paramref name="Stream"/> the key begins.</param>
/// <param name="Stream">Namespace and key. Orleans compares streams by these bytes.</param>
/// <param name="Payload">An <see cref="EventPayload"/>.</param>
internal readonly record struct QueueEntry(
    long Time,
    ushort NamespaceLength,
    ReadOnlyMemory<byte> Stream,
    ReadOnlyMemory<byte> Payload
)
{
    public QueueEntry(DateTimeOffset time, StreamId stream, ReadOnlyMemory<byte> payload)
        : this(time.UtcTicks, (ushort)stream.Namespace.Length, stream.FullKey, payload) { }

    public bool IsAnnouncement => Payload.IsEmpty;

    /// <summary>The bytes that it takes of its queue.</summary>
    public int Size => sizeof(long) + sizeof(ushort) + sizeof(int) + Stream.Length + Payload.Length;

    public StreamId StreamId => StreamId.Create(Stream.Span[..NamespaceLength], Stream.Span[NamespaceLength..]);

    /// <summary>Decodes an entry, whose members are slices of <paramref name="bytes"/>.</summary>
    public static QueueEntry Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        return new QueueEntry(unchecked((long)reader.UInt64()), reader.UInt16(), reader.Bytes(), reader.Rest());
    }

    public byte[] Encode()
    {
        var bytes = new byte[Size];
        var writer = new ByteWriter(bytes);
        writer.UInt64((ulong)Time);
        writer.UInt16(NamespaceLength);
        writer.Bytes(Stream.Span);
        writer.Rest(Payload.Span);
        return bytes;
    }
}
