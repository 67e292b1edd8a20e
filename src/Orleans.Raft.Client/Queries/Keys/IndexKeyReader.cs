using System.Buffers.Binary;
using System.Text;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Reads the format that <see cref="IndexKey"/> describes.</summary>
internal ref struct IndexKeyReader(ReadOnlySpan<byte> indexKey)
{
    private ReadOnlySpan<byte> _rest = indexKey;

    // 255 while inverted bytes are read.
    private byte _mask;

    /// <summary>Whether the last text that was passed over was cut.</summary>
    public bool EndsCut { get; private set; }

    /// <exception cref="InvalidDataException">The bytes are no index key of this column.</exception>
    public object? Read(RaftIndexColumn column)
    {
        return !Begin(column.Shape)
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

    /// <summary>Passes over a value, and returns its bytes.</summary>
    public ReadOnlySpan<byte> Skip(ColumnShape column)
    {
        var before = _rest;
        if (Begin(column))
        {
            var length = column.Kind switch
            {
                ColumnType.Text or ColumnType.CaselessText => LengthOfText(),
                ColumnType.Single or ColumnType.Double => sizeof(double),
                ColumnType.Guid => 16,
                ColumnType.Decimal => ReadSign().Head == IndexKey.Zero ? 0 : LengthToEnd(),
                _ => ReadSign().Head - IndexKey.Zero,
            };
            _rest = _rest[length..];
        }

        return before[..^_rest.Length];
    }

    /// <summary>Begins a value; false if it is null. The method for its type reads the rest.</summary>
    public bool Begin(ColumnShape column)
    {
        _mask = column.IsDescending ? byte.MaxValue : byte.MinValue;
        return Next() != IndexKey.Null;
    }

    public Int128 ReadInteger()
    {
        var (head, negative) = ReadSign();
        Int128 magnitude = ReadBytes(head - IndexKey.Zero);
        return negative ? ~magnitude : magnitude;
    }

    public double ReadDouble()
    {
        var bits = ReadBytes(8);
        return BitConverter.UInt64BitsToDouble(bits >> 63 == 0 ? ~bits : bits ^ (1ul << 63));
    }

    /// <summary>Reads a decimal as a whole number, and the number of its digits behind the point.</summary>
    public (Int128 Digits, int Scale) ReadScaled()
    {
        var (head, negative) = ReadSign();
        if (head == IndexKey.Zero)
        {
            return default;
        }

        var digits = Int128.Zero;
        var scale = IndexKey.DecimalPoint - head;
        for (var part = Next(); part != 0; part = Next())
        {
            digits = (10 * digits) + (part - 1);
            scale++;
        }

        for (; scale < 0; scale++)
        {
            digits *= 10;
        }

        return (negative ? -digits : digits, scale);
    }

    private int LengthOfText()
    {
        var length = LengthToEnd();
        EndsCut = (_rest[length - 1] ^ _mask) == IndexKey.Cut;
        return EndsCut ? length + IndexKey.HashBytes : length;
    }

    // Inverted or not, only the byte that ends a text or a decimal is 0 or 255.
    private readonly int LengthToEnd() => _rest.IndexOfAny(byte.MinValue, byte.MaxValue) + 1;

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

    private decimal ReadDecimal()
    {
        var (digits, scale) = ReadScaled();
        return (decimal)digits * new decimal(1, 0, 0, isNegative: false, (byte)scale);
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
