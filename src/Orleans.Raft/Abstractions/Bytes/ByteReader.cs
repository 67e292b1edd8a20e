using System.Buffers.Binary;

namespace Orleans.Raft;

/// <summary>
/// Parses a message. Reading past the end returns zeros and sets <see cref="IsBroken"/>, which the caller checks once
/// at the end. It does not throw, because an exception while a replica applies a command would stop the group.
/// </summary>
internal struct ByteReader(ReadOnlyMemory<byte> source)
{
    private ReadOnlyMemory<byte> _rest = source;

    /// <summary>True once a read went beyond the end.</summary>
    public bool IsBroken { get; private set; }

    /// <summary>True when nothing is left and nothing was missing.</summary>
    public readonly bool IsAtEnd => !IsBroken && _rest.IsEmpty;

    public byte Byte() => Bytes(1) is { IsEmpty: false } taken ? taken.Span[0] : (byte)0;

    public ushort UInt16() =>
        Bytes(sizeof(ushort)) is { IsEmpty: false } taken
            ? BinaryPrimitives.ReadUInt16LittleEndian(taken.Span)
            : (ushort)0;

    public int Int32() =>
        Bytes(sizeof(int)) is { IsEmpty: false } taken ? BinaryPrimitives.ReadInt32LittleEndian(taken.Span) : 0;

    public ulong UInt64() =>
        Bytes(sizeof(ulong)) is { IsEmpty: false } taken ? BinaryPrimitives.ReadUInt64LittleEndian(taken.Span) : 0;

    public Guid Guid() => Bytes(16) is { IsEmpty: false } taken ? new Guid(taken.Span) : default;

    /// <summary>Everything that is left; a slice of the source.</summary>
    public ReadOnlyMemory<byte> Rest() => Bytes(_rest.Length);

    /// <summary>A four-byte length, then that many bytes; a slice of the source.</summary>
    public ReadOnlyMemory<byte> Bytes() => Bytes(Int32());

    /// <summary>The next <paramref name="count"/> bytes; a slice of the source.</summary>
    public ReadOnlyMemory<byte> Bytes(int count)
    {
        if (IsBroken || count < 0 || count > _rest.Length)
        {
            IsBroken = true;
            return default;
        }

        var taken = _rest[..count];
        _rest = _rest[count..];
        return taken;
    }
}
