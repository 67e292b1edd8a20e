using System.Buffers.Binary;

namespace Orleans.Raft;

/// <summary>
/// Fills a span front to back; the formats' sizes are computed first, so that one exact array is allocated.
/// </summary>
internal ref struct ByteWriter(Span<byte> destination)
{
    private Span<byte> _rest = destination;

    public void Byte(byte value) => Take(1)[0] = value;

    public void UInt16(ushort value) => BinaryPrimitives.WriteUInt16LittleEndian(Take(sizeof(ushort)), value);

    public void Int32(int value) => BinaryPrimitives.WriteInt32LittleEndian(Take(sizeof(int)), value);

    public void UInt64(ulong value) => BinaryPrimitives.WriteUInt64LittleEndian(Take(sizeof(ulong)), value);

    public void Guid(Guid value) => value.TryWriteBytes(Take(16));

    /// <summary>Writes the bytes without their length; the last field of a message needs none.</summary>
    public void Rest(ReadOnlySpan<byte> value) => value.CopyTo(Take(value.Length));

    /// <summary>A four-byte length, then the bytes.</summary>
    public void Bytes(ReadOnlySpan<byte> value)
    {
        Int32(value.Length);
        Rest(value);
    }

    private Span<byte> Take(int count)
    {
        var taken = _rest[..count];
        _rest = _rest[count..];
        return taken;
    }
}
