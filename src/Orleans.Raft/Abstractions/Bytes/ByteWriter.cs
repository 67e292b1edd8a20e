using System.Buffers.Binary;

namespace Orleans.Raft;

/// <summary>
/// Writes the fields of a format front to back. <c>new ByteWriter()</c> grows as needed, and <see cref="ToArray"/> returns
/// the result. Formats on the way of each write or read compute their size first and pass a span, which saves a copy.
/// </summary>
internal ref struct ByteWriter
{
    private const int FirstCapacity = 64;

    private readonly bool _isFixed;
    private Span<byte> _buffer;
    private int _length;

    /// <summary>Creates a writer that fills a span, and throws if that is too short.</summary>
    public ByteWriter(Span<byte> destination)
    {
        _buffer = destination;
        _isFixed = true;
    }

    /// <summary>The bytes that were written so far.</summary>
    public readonly ReadOnlySpan<byte> Written => _buffer[.._length];

    public readonly byte[] ToArray() => Written.ToArray();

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
        if (_buffer.Length - _length < count && !_isFixed)
        {
            var larger = new byte[Math.Max(_length + count, Math.Max(FirstCapacity, 2 * _length))];
            Written.CopyTo(larger);
            _buffer = larger;
        }

        var taken = _buffer.Slice(_length, count);
        _length += count;
        return taken;
    }
}
