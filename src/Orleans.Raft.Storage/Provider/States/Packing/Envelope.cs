using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>A state as its serializer wrote it.</summary>
internal readonly record struct UnpackedState(SerializerId Serializer, ReadOnlyMemory<byte> Bytes)
{
    /// <summary>The first block of its envelope, unpacked. Without a patch, it is the array of <see cref="Bytes"/>.</summary>
    public byte[]? Base { get; init; }

    /// <summary>The bytes of all patches that were written to that base; 0 if it has none.</summary>
    public int Spent { get; init; }
}

/// <summary>
/// The payload of a packed state (docs/safety/states.md#packing). Its operation has
/// <see cref="SerializerId.Packed"/>, so code that does not unpack it finds no serializer for it.
/// </summary>
/// <remarks>
/// Little-endian: a <see cref="PackedBlock"/>, an optional patch, and a trailer. A patch is
/// <see cref="UnpackedState.Spent"/> (4) and a block with the <see cref="Delta"/> from the first block to the state. The
/// trailer has the plain state's serializer (4), length (4) and checksum (8), and a format byte. It comes last, so a
/// record's row has it even if the first block is in a <see cref="BaseRow"/>.
/// </remarks>
internal static class Envelope
{
    private const byte Format = 1;
    private const int TrailerSize = (2 * sizeof(int)) + sizeof(ulong) + 1;

    // Compressing fewer bytes takes longer than replicating them.
    private const int ShortDelta = 512;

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
            Operation = plain.Operation.With(SerializerId.Packed),
            Checksum = GrainCommand.ChecksumOf(payload),
            Payload = payload,
        };
    }

    /// <summary>What the end of a payload says of the plain state; null if it is no trailer.</summary>
    public static (SerializerId Serializer, int Length, ulong Checksum)? TrailerOf(ReadOnlyMemory<byte> payload)
    {
        var reader = new ByteReader(payload[Math.Max(0, payload.Length - TrailerSize)..]);
        var serializerId = new SerializerId(unchecked((uint)reader.Int32()));
        var length = reader.Int32();
        var checksum = reader.UInt64();
        return reader.Byte() == Format && length is >= 0 and <= PackedBlock.MaxBytes
            ? (serializerId, length, checksum)
            : null;
    }

    /// <summary>Unpacks a payload; null unless the result has the length and checksum that its writer recorded.</summary>
    public static UnpackedState? TryOpen(ReadOnlyMemory<byte> payload)
    {
        if (TrailerOf(payload) is not var (serializerId, length, checksum))
        {
            return null;
        }

        var reader = new ByteReader(payload[..^TrailerSize]);
        if (PackedBlock.TryRead(ref reader) is not { } first)
        {
            return null;
        }

        var patch = reader.Rest();
        var state = patch.IsEmpty ? first : GC.AllocateUninitializedArray<byte>(length);
        var isBuilt = patch.IsEmpty ? first.Length == length : TryApply(first, patch, state);
        return isBuilt && GrainCommand.ChecksumOf(state) == checksum
            ? new UnpackedState(serializerId, state) { Base = first, Spent = new ByteReader(patch).Int32() }
            : null;
    }

    /// <summary>The patch from a base to the state of a write; null if they differ too much.</summary>
    /// <exception cref="RaftException">The result could not be read back.</exception>
    public static byte[]? TryPatch(byte[] source, int spent, in GrainCommand plain)
    {
        var length = plain.Payload.Length;
        if (Delta.TryCreate(source, plain.Payload.Span, most: length / 3) is not { } steps)
        {
            return null;
        }

        var block = (steps.Length < ShortDelta ? null : PackedBlock.TryCompress(steps)) ?? PackedBlock.Store(steps);
        var patch = new byte[sizeof(int) + block.Length];
        var writer = new ByteWriter(patch);
        writer.Int32(spent + patch.Length);
        writer.Rest(block);

        var buffer = PackedBlock.Buffers.Rent(length);
        var built = buffer.AsSpan(0, length);
        var isRight = TryApply(source, patch, built) && GrainCommand.ChecksumOf(built) == plain.Checksum;
        PackedBlock.Buffers.Return(buffer);
        return isRight ? patch : throw Unverified();
    }

    /// <summary>The error for a write whose packed form does not give the state back.</summary>
    public static RaftException Unverified() =>
        new(
            "A state was not written, because its packed form differs from its serialized bytes. A serializer must "
                + "not change bytes that it has returned. If yours does not, check this machine's memory, and set "
                + "RaftGrainStorageOptions.Packing to None."
        );

    private static bool TryApply(byte[] source, ReadOnlyMemory<byte> patch, Span<byte> state)
    {
        var reader = new ByteReader(patch);
        return reader.Int32() is > 0 and <= 2 * PackedBlock.MaxBytes
            && PackedBlock.TryRead(ref reader) is { } steps
            && reader.IsAtEnd
            && Delta.TryApply(source, steps, state);
    }
}
