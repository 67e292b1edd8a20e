namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// An index key is the values of one index entry, encoded so that comparing the bytes of two index keys gives the order
/// of their values. The store can then keep entries sorted and scan ranges without knowing any type. The format is on disk.
/// </summary>
/// <remarks>
/// <para>
/// An index key is its columns one after another. A column is the byte 1 for null, or the byte 2 and the value. All
/// bytes of a descending column are inverted. No encoded value is a prefix of another one of its type, so the order of
/// two index keys is decided before either ends, and a grain's key can follow without a separator.
/// </para>
/// <list type="table">
/// <item><term>Text</term><description>Each UTF-8 byte plus 1, and then 0. An unpaired surrogate becomes U+FFFD, as it
/// does in serializers. A text that would make the index key longer than <see cref="IndexLimits.PlainIndexKeyBytes"/> is
/// <b>cut</b>: it keeps the bytes that would have fit, but at least 48, and ends with 255 and a hash of the whole text.
/// Where it is cut depends only on the columns before it, so texts keep their order unless both are cut and agree up to
/// there.</description></item>
/// <item><term>Integer</term><description>128 plus the number of bytes, and then these bytes, the most significant
/// first. A negative number is the inverse of the encoding of its complement. Booleans, dates (days), times, durations
/// and instants (ticks) are integers.</description></item>
/// <item><term>Single, Double</term><description>The 8 bytes of the double, with the sign bit set for a positive number
/// and all bits inverted for a negative one. NaN is 8 zeros, and so comes first.</description></item>
/// <item><term>Decimal</term><description>128 for zero. Otherwise 192 plus the position of the decimal point, each
/// significant digit plus 1, and then 0; all inverted for a negative number.</description></item>
/// <item><term>Guid</term><description>The 16 bytes in the order in which they are printed.</description></item>
/// </list>
/// </remarks>
internal static class IndexKey
{
    public const byte Null = 1;
    public const byte Present = 2;
    public const byte Zero = 128;
    public const byte DecimalPoint = 192;
    public const byte Cut = 255;
    public const int HashBytes = 16;
    public const int LeastTextBytes = 48;

    private static readonly RaftIndexColumn[] Instant =
    [
        RaftIndexColumn.Of(typeof(DateTimeOffset), "time", descending: false, each: false),
    ];

    public static Comparer<byte[]> Order { get; } =
        Comparer<byte[]>.Create((left, right) => left.AsSpan().SequenceCompareTo(right));

    /// <summary>Encodes values for the leading columns.</summary>
    /// <exception cref="ArgumentException">A value does not fit its column.</exception>
    public static byte[] Encode(IReadOnlyList<RaftIndexColumn> columns, ReadOnlySpan<object?> values) =>
        Encode(columns, values, out _);

    /// <summary>The same, and tells whether the last value is a text that was cut.</summary>
    public static byte[] Encode(IReadOnlyList<RaftIndexColumn> columns, ReadOnlySpan<object?> values, out bool endsCut)
    {
        var writer = new IndexKeyWriter(stackalloc byte[IndexLimits.MaxIndexKeyBytes]);
        for (var at = 0; at < values.Length; at++)
        {
            writer.Write(columns[at], values[at]);
        }

        endsCut = writer.EndsCut;
        return writer.Written.ToArray();
    }

    /// <summary>
    /// The values of an index key, each of the type that its <see cref="ColumnType"/> names. A cut text ends with "…".
    /// </summary>
    public static object?[] Decode(IReadOnlyList<RaftIndexColumn> columns, ReadOnlySpan<byte> indexKey)
    {
        var reader = new IndexKeyReader(indexKey);
        var values = new object?[columns.Count];
        for (var at = 0; at < values.Length; at++)
        {
            values[at] = reader.Read(columns[at]);
        }

        return values;
    }

    /// <summary>The index key of an expiry.</summary>
    public static byte[] OfInstant(DateTimeOffset time) => Encode(Instant, [time]);

    /// <summary>The time in the index key of an expiry. Other bytes may follow the index key.</summary>
    public static DateTimeOffset ToInstant(ReadOnlySpan<byte> indexKey) =>
        (DateTimeOffset)new IndexKeyReader(indexKey).Read(Instant[0])!;
}
