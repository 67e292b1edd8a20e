using System.Numerics;
using System.Text;

namespace Orleans.Raft.Wire;

/// <summary>Writes the fields of a value. It runs once to measure them and once to write them.</summary>
internal delegate void WriteFields<T>(ref WireWriter writer, in T value)
    where T : allows ref struct;

/// <summary>
/// Writes protocol buffers fields into a span of the measured length. A writer without a span only measures, so one
/// method gives both the length and the bytes of a value. Measuring refuses a negative number with
/// <see cref="ArgumentOutOfRangeException"/>: nothing that Raft counts is negative, and no reader would take it back.
/// </summary>
internal ref struct WireWriter(Span<byte> output)
{
    private const int IdentityBytes = 16;

    private readonly Span<byte> _output = output;

    /// <summary>A writer that only measures.</summary>
    public static WireWriter Measuring => default;

    /// <summary>Bytes written or measured so far.</summary>
    public int Length { get; private set; }

    private readonly bool IsMeasuring => _output.IsEmpty;

    /// <summary>Encoded length of a value.</summary>
    public static int Size<T>(in T value, WriteFields<T> fields)
        where T : allows ref struct
    {
        var writer = Measuring;
        fields(ref writer, value);
        return writer.Length;
    }

    /// <summary>Writes a value, which is measured first: one that is refused leaves the output as it was.</summary>
    /// <returns>Number of bytes written.</returns>
    public static int Write<T>(in T value, WriteFields<T> fields, Span<byte> output)
    {
        var writer = new WireWriter(output[..Size(value, fields)]);
        fields(ref writer, value);
        return writer.Length;
    }

    /// <summary>Encodes a value into an array of its length.</summary>
    public static byte[] Encode<T>(in T value, WriteFields<T> fields)
        where T : allows ref struct
    {
        var bytes = new byte[Size(value, fields)];
        var writer = new WireWriter(bytes);
        fields(ref writer, value);
        return bytes;
    }

    /// <summary>Encoded length of a field up to 15 with that many bytes: tag, length and content.</summary>
    public static int BytesFieldSize(int length) => 1 + VarintSize(length) + length;

    /// <summary>Writes a number, also when it is 0.</summary>
    public void Number(int field, long value)
    {
        Tag(field, WireType.Varint);
        Varint(value);
    }

    /// <summary>Writes a number, unless it is 0.</summary>
    public void OptionalNumber(int field, long value)
    {
        if (value != 0)
        {
            Number(field, value);
        }
    }

    /// <summary>Writes bytes, also when there are none.</summary>
    public void Bytes(int field, scoped ReadOnlySpan<byte> value)
    {
        if (TryReserve(field, value.Length, out var room))
        {
            value.CopyTo(room);
        }
    }

    /// <summary>Writes an identity, also when it is empty.</summary>
    public void Identity(int field, Guid id)
    {
        if (TryReserve(field, IdentityBytes, out var room))
        {
            id.TryWriteBytes(room, bigEndian: true, out _);
        }
    }

    /// <summary>Writes an identity, unless it is empty.</summary>
    public void OptionalIdentity(int field, Guid id)
    {
        if (id != default)
        {
            Identity(field, id);
        }
    }

    /// <summary>Writes a text, unless it is empty.</summary>
    public void OptionalText(int field, string? text)
    {
        if (!string.IsNullOrEmpty(text) && TryReserve(field, Encoding.UTF8.GetByteCount(text), out var room))
        {
            Encoding.UTF8.GetBytes(text, room);
        }
    }

    /// <summary>Writes a nested message, also when it has no fields.</summary>
    public void Nested<T>(int field, in T value, WriteFields<T> fields)
    {
        if (TryReserve(field, Size(value, fields), out var room))
        {
            var nested = new WireWriter(room);
            fields(ref nested, value);
        }
    }

    private static int VarintSize(long value)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(value);
        // Seven bits a byte; 0 takes one. (bits * 9 + 64) / 64 is that division without dividing.
        return (BitOperations.Log2((ulong)value | 1) * 9 + 73) >> 6;
    }

    // Writes the head of a field of bytes and gives the room for its content; false while measuring.
    private bool TryReserve(int field, int length, out Span<byte> room)
    {
        Tag(field, WireType.Bytes);
        Varint(length);
        room = IsMeasuring ? default : _output.Slice(Length, length);
        Length += length;
        return !IsMeasuring;
    }

    private void Tag(int field, WireType type) => Varint((field << 3) | (int)type);

    private void Varint(long value)
    {
        if (IsMeasuring)
        {
            Length += VarintSize(value);
            return;
        }

        var rest = (ulong)value;
        while (rest >= 0x80)
        {
            _output[Length++] = unchecked((byte)(rest | 0x80));
            rest >>= 7;
        }

        _output[Length++] = (byte)rest;
    }
}
