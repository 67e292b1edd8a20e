using System.Buffers.Binary;
using System.Globalization;
using System.Text;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Reads the format that <see cref="IndexKey"/> describes.</summary>
internal ref struct IndexKeyReader(ReadOnlySpan<byte> indexKey)
{
    private ReadOnlySpan<byte> _rest = indexKey;

    // 255 while inverted bytes are read.
    private byte _mask;

    /// <exception cref="InvalidDataException">The bytes are no index key of this column.</exception>
    public object? Read(RaftIndexColumn column)
    {
        _mask = column.IsDescending ? byte.MaxValue : byte.MinValue;
        return Next() == IndexKey.Null
            ? null
            : column.Kind switch
            {
                ColumnType.Text or ColumnType.CaselessText => ReadText(),
                ColumnType.Integer => ReadInteger(),
                ColumnType.Single => (float)ReadDouble(),
                ColumnType.Double => ReadDouble(),
                ColumnType.Decimal => ReadDecimal(),
                ColumnType.Boolean => ReadInteger() != 0,
                ColumnType.Guid => ReadGuid(),
                ColumnType.Instant => new DateTimeOffset((long)ReadInteger(), TimeSpan.Zero),
                ColumnType.Date => DateOnly.FromDayNumber((int)ReadInteger()),
                ColumnType.Time => new TimeOnly((long)ReadInteger()),
                ColumnType.Duration => (object)new TimeSpan((long)ReadInteger()),
                _ => throw new InvalidDataException($"Column {column.Name} has a type of a later release."),
            };
    }

    private string ReadText()
    {
        var text = Encoding.UTF8.GetString(UntilEnd(out var isCut));
        if (!isCut)
        {
            return text;
        }

        _ = ReadBytes(IndexKey.HashBytes);

        // The cut may be within a character.
        return $"{text.TrimEnd('\uFFFD')}…";
    }

    private Int128 ReadInteger()
    {
        var (head, negative) = ReadSign();
        Int128 magnitude = ReadBytes(head - IndexKey.Zero);
        return negative ? ~magnitude : magnitude;
    }

    private double ReadDouble()
    {
        var bits = ReadBytes(8);
        return BitConverter.UInt64BitsToDouble(bits >> 63 == 0 ? ~bits : bits ^ (1ul << 63));
    }

    private decimal ReadDecimal()
    {
        var (head, negative) = ReadSign();
        if (head == IndexKey.Zero)
        {
            return 0;
        }

        var text = $"{(negative ? "-" : "")}0.{string.Concat(UntilEnd(out _))}E";
        var point = (head - IndexKey.DecimalPoint).ToString(CultureInfo.InvariantCulture);
        return decimal.Parse(text + point, NumberStyles.Float, CultureInfo.InvariantCulture);
    }

    private Guid ReadGuid()
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, ReadBytes(8));
        BinaryPrimitives.WriteUInt64BigEndian(bytes[8..], ReadBytes(8));
        return new Guid(bytes, bigEndian: true);
    }

    // The first byte of a number. The rest of a negative number is inverted once more.
    private (byte Head, bool Negative) ReadSign()
    {
        var head = Next();
        if (head >= IndexKey.Zero)
        {
            return (head, false);
        }

        _mask ^= byte.MaxValue;
        return ((byte)(head ^ byte.MaxValue), true);
    }

    private ulong ReadBytes(int count)
    {
        var number = 0ul;
        for (var at = 0; at < count; at++)
        {
            number = (number << 8) | Next();
        }

        return number;
    }

    private byte[] UntilEnd(out bool isCut)
    {
        var bytes = new List<byte>();
        var part = Next();
        for (; part is not (0 or IndexKey.Cut); part = Next())
        {
            bytes.Add((byte)(part - 1));
        }

        isCut = part == IndexKey.Cut;
        return [.. bytes];
    }

    private byte Next()
    {
        if (_rest.IsEmpty)
        {
            throw new InvalidDataException("An index entry ends before its last column.");
        }

        var part = (byte)(_rest[0] ^ _mask);
        _rest = _rest[1..];
        return part;
    }
}
