using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Storage.States;

/// <summary>A state as its serializer wrote it.</summary>
internal readonly record struct PlainState(SerializerMark Serializer, ReadOnlyMemory<byte> Bytes);

/// <summary>
/// The payload of a packed state (docs/internals/safety.md#packing). Its operation has
/// <see cref="SerializerMark.Packed"/>, so code that does not unpack it finds no serializer for it.
/// </summary>
/// <remarks>
/// Little-endian: a <see cref="PackedBlock"/>, then a trailer with the plain state's serializer (4), length (4) and
/// checksum (8), and a format byte.
/// </remarks>
internal static class Envelope
{
    private const byte Format = 1;
    private const int TrailerSize = (2 * sizeof(int)) + sizeof(ulong) + 1;

    /// <summary>Whether a write is large enough to be packed, and names its serializer.</summary>
    public static bool Suits(in GrainCommand plain) =>
        plain.Payload.Length >= Platform.Current.Limit(4 << 10)
        && plain.Operation.Serializer is { IsNone: false, IsPacked: false };

    /// <summary>The same write with a compressed payload, if that is worth it.</summary>
    /// <exception cref="RaftException">The result could not be read back.</exception>
    public static GrainCommand Compress(in GrainCommand plain)
    {
        if (!Suits(plain) || PackedBlock.TryCompress(plain.Payload.Span) is not { } block)
        {
            return plain;
        }

        var packed = Wrap(plain, block);
        return TryOpen(packed.Payload) is null ? throw Unverified() : packed;
    }

    /// <summary>The same write with a payload of some content and the trailer.</summary>
    public static GrainCommand Wrap(in GrainCommand plain, ReadOnlySpan<byte> content)
    {
        var payload = new byte[content.Length + TrailerSize];
        var writer = new ByteWriter(payload);
        writer.Rest(content);
        writer.Int32((int)plain.Operation.Serializer.Value);
        writer.Int32(plain.Payload.Length);
        writer.UInt64(plain.Checksum);
        writer.Byte(Format);
        return plain with
        {
            Operation = plain.Operation.With(SerializerMark.Packed),
            Checksum = GrainCommand.ChecksumOf(payload),
            Payload = payload,
        };
    }

    /// <summary>What the end of a payload says of the plain state; null if it is no trailer.</summary>
    public static (SerializerMark Serializer, int Length, ulong Checksum)? TrailerOf(ReadOnlyMemory<byte> payload)
    {
        var reader = new ByteReader(payload[Math.Max(0, payload.Length - TrailerSize)..]);
        var (mark, length, checksum) = (
            new SerializerMark(unchecked((uint)reader.Int32())),
            reader.Int32(),
            reader.UInt64()
        );
        return reader.Byte() == Format && length is >= 0 and <= PackedBlock.MaxBytes ? (mark, length, checksum) : null;
    }

    /// <summary>Unpacks a payload; null unless the result has the length and checksum that its writer noted.</summary>
    public static PlainState? TryOpen(ReadOnlyMemory<byte> payload)
    {
        if (TrailerOf(payload) is not var (mark, length, checksum))
        {
            return null;
        }

        var reader = new ByteReader(payload[..^TrailerSize]);
        var state = PackedBlock.TryRead(ref reader);
        return reader.IsAtEnd && state?.Length == length && GrainCommand.ChecksumOf(state) == checksum
            ? new PlainState(mark, state)
            : null;
    }

    /// <summary>The error for a write whose packed form does not give the state back.</summary>
    public static RaftException Unverified() =>
        new(
            "A state was not written, because its packed form differs from its serialized bytes. A serializer must "
                + "not change bytes that it has returned. If yours does not, check this machine's memory, and set "
                + "RaftGrainStorageOptions.Packing to None."
        );
}
