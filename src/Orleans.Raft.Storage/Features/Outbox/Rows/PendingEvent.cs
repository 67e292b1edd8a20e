using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// An event on its way to a stream. Little-endian: whether it is a change (1), the stream's namespace (4 + n) and key
/// (4 + n), the content. The content comes last, so that a group can append that of a change, which has the write's
/// version.
/// </summary>
/// <param name="IsChange">Whether it belongs to the change feed.</param>
/// <param name="Stream">Its stream.</param>
/// <param name="Content">A <see cref="ChangeFeedPayload"/> for a change, else the payload of a queue's entry.</param>
internal readonly record struct PendingEvent(bool IsChange, StreamId Stream, ReadOnlyMemory<byte> Content)
{
    public static PendingEvent Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        return new(reader.Byte() != 0, StreamId.Create(reader.Bytes().Span, reader.Bytes().Span), reader.Rest());
    }

    /// <summary>Whether an encoded event is a change.</summary>
    public static bool IsChangeIn(ReadOnlySpan<byte> bytes) => bytes is [not 0, ..];

    public byte[] Encode()
    {
        var bytes = new byte[1 + (2 * sizeof(int)) + Stream.FullKey.Length + Content.Length];
        var writer = new ByteWriter(bytes);
        writer.Byte(IsChange ? (byte)1 : (byte)0);
        writer.Bytes(Stream.Namespace.Span);
        writer.Bytes(Stream.Key.Span);
        writer.Rest(Content.Span);
        return bytes;
    }
}

/// <summary>
/// A write or clear for the change feed. Little-endian: kind (1), version (20), the serializer id (4), the record's
/// key (4 + n), the serialized state.
/// </summary>
internal readonly record struct ChangeFeedPayload(
    GrainCommandKind Kind,
    RecordVersion Version,
    SerializerId Serializer,
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> State
)
{
    /// <summary>What a change needs in its stream beside the key and the state, at most.</summary>
    public const int Overhead = 768;

    public static ChangeFeedPayload Decode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var kind = (GrainCommandKind)reader.Byte();
        var version = reader.Version();
        return new(kind, version, new SerializerId((uint)reader.Int32()), reader.Bytes(), reader.Rest());
    }

    /// <summary>Encodes it after some other bytes.</summary>
    public byte[] EncodeAfter(ReadOnlySpan<byte> front)
    {
        var bytes = new byte[front.Length + 1 + RecordVersion.Size + (2 * sizeof(int)) + Key.Length + State.Length];
        var writer = new ByteWriter(bytes);
        writer.Rest(front);
        writer.Byte((byte)Kind);
        writer.Version(Version);
        writer.Int32((int)Serializer.Value);
        writer.Bytes(Key.Span);
        writer.Rest(State.Span);
        return bytes;
    }
}
