using System.Globalization;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// The number of some entries, with the sum and the extremes of one of their values. Totals can be added to each other,
/// so each group computes its own. Integers and decimals are added without any limit or rounding. So their sum does not
/// depend on how the states are divided among groups, and only the final result can overflow.
/// </summary>
/// <param name="column">The shape of the value; the default if entries are only counted.</param>
internal sealed class Total(ColumnShape column)
{
    // The most digits that a decimal has behind its point.
    private const int MaxScale = 28;

    // A quotient gets so many further digits, which is more than any type of a result has.
    private const int QuotientScale = 48;

    // The encoded values that come first and last.
    private readonly List<byte> _first = [];
    private readonly List<byte> _last = [];

    // The exact sum has two parts, because a BigInteger allocates. One is in units of the smallest decimal. The other
    // has a sum of digits for each scale, and is carried into the first before it can overflow.
    private BigInteger _units;
    private Int128[]? _byScale;
    private double _floating;

    public long Entries { get; private set; }

    /// <summary>The number of entries whose value is not null.</summary>
    public long Values { get; private set; }

    /// <summary>The least value, encoded; empty if there is none.</summary>
    public ReadOnlySpan<byte> Least => CollectionsMarshal.AsSpan(column.IsDescending ? _last : _first);

    /// <summary>The greatest value, encoded; empty if there is none.</summary>
    public ReadOnlySpan<byte> Greatest => CollectionsMarshal.AsSpan(column.IsDescending ? _first : _last);

    /// <summary>The sum in all its digits, for people.</summary>
    public string SumText => IsFloating ? _floating.ToString(CultureInfo.InvariantCulture) : TextOf(Carry(), MaxScale);

    private bool IsFloating => column.Kind is ColumnType.Single or ColumnType.Double;

    /// <summary>Adds an entry with its encoded value, which is empty if entries are only counted.</summary>
    public void Add(ReadOnlySpan<byte> value)
    {
        Entries++;
        var reader = new IndexKeyReader(value);
        if (value.IsEmpty || !reader.Begin(column))
        {
            return;
        }

        Values++;
        Widen(value, value);
        if (IsFloating)
        {
            _floating += reader.ReadDouble();
        }
        else if (column.Kind is ColumnType.Integer or ColumnType.Decimal)
        {
            var (digits, scale) = column.Kind is ColumnType.Integer ? (reader.ReadInteger(), 0) : reader.ReadScaled();
            _byScale ??= new Int128[MaxScale + 1];
            _byScale[scale] += digits;

            // Digits have 96 bits at most, which leaves 31.
            if (Values % (1 << 30) == 0)
            {
                Carry();
            }
        }
    }

    /// <summary>Adds a total that <see cref="Write"/> has encoded.</summary>
    public void Add(ref ByteReader reader)
    {
        Carry();
        Entries += (long)reader.UInt64();
        Values += (long)reader.UInt64();
        _floating += BitConverter.UInt64BitsToDouble(reader.UInt64());
        _units += new BigInteger(reader.Bytes().Span);
        var first = reader.Bytes();
        var last = reader.Bytes();
        if (!first.IsEmpty)
        {
            Widen(first.Span, last.Span);
        }
    }

    /// <summary>
    /// Little-endian: entries (8), values (8), the sum of floating-point numbers (8), and then the exact sum, the first
    /// value and the last value (4 + n each).
    /// </summary>
    public void Write(ref ByteWriter writer)
    {
        writer.UInt64((ulong)Entries);
        writer.UInt64((ulong)Values);
        writer.UInt64(BitConverter.DoubleToUInt64Bits(_floating));
        writer.Bytes(Carry().ToByteArray());
        writer.Bytes(CollectionsMarshal.AsSpan(_first));
        writer.Bytes(CollectionsMarshal.AsSpan(_last));
    }

    /// <exception cref="OverflowException">The sum does not fit the type.</exception>
    public T Sum<T>()
        where T : INumber<T>
    {
        var sum = IsFloating ? T.CreateChecked(_floating) : Parse<T>(SumText);
        if (T.IsInfinity(sum) && double.IsFinite(_floating))
        {
            throw new OverflowException();
        }

        return sum;
    }

    /// <summary>The average; null if there is no value.</summary>
    public T? Average<T>()
        where T : struct, INumber<T>
    {
        if (Values == 0)
        {
            return null;
        }

        return IsFloating
            ? T.CreateChecked(_floating / Values)
            : Parse<T>(TextOf(Carry() * BigInteger.Pow(10, QuotientScale) / Values, MaxScale + QuotientScale));
    }

    // Parsing is the one conversion that every type of number has, that rounds once, and that reports an overflow.
    private static T Parse<T>(string text)
        where T : INumber<T> => T.Parse(text, NumberStyles.Number, CultureInfo.InvariantCulture);

    private static string TextOf(BigInteger units, int scale)
    {
        var digits = BigInteger.Abs(units).ToString(CultureInfo.InvariantCulture).PadLeft(scale + 1, '0');
        var sign = units.Sign < 0 ? "-" : "";
        return $"{sign}{digits[..^scale]}.{digits[^scale..].TrimEnd('0')}".TrimEnd('.');
    }

    private void Widen(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        if (_first.Count == 0 || first.SequenceCompareTo(CollectionsMarshal.AsSpan(_first)) < 0)
        {
            _first.Clear();
            _first.AddRange(first);
        }

        if (last.SequenceCompareTo(CollectionsMarshal.AsSpan(_last)) > 0)
        {
            _last.Clear();
            _last.AddRange(last);
        }
    }

    private BigInteger Carry()
    {
        for (var scale = 0; scale < _byScale?.Length; scale++)
        {
            if (_byScale[scale] != 0)
            {
                _units += _byScale[scale] * BigInteger.Pow(10, MaxScale - scale);
            }
        }

        _byScale = null;
        return _units;
    }
}
