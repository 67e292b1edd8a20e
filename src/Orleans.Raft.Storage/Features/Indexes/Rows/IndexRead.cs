using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>What an <see cref="IndexRead"/> asks for.</summary>
internal enum IndexReadKind : byte
{
    /// <summary>The definitions of all indexes.</summary>
    Definitions = 1,

    /// <summary>The definition of one index.</summary>
    Definition = 2,

    /// <summary>The entries in a range of positions, each with its state's record.</summary>
    Entries = 3,

    /// <summary>The number of entries in a range of positions.</summary>
    Count = 4,

    /// <summary>The records of the index's states from a grain's key on, whatever their entries are.</summary>
    States = 5,

    /// <summary>The <see cref="IndexTotals"/> of the entries in a range of positions.</summary>
    Totals = 6,
}

/// <summary>What an <see cref="IndexRead"/> needs beside its rows.</summary>
[Flags]
internal enum IndexReadFlags : byte
{
    None = 0,

    /// <summary>The payloads of the records.</summary>
    Payloads = 1,

    /// <summary>The index must be ready, and the page also has all pending states, with their payloads.</summary>
    Complete = 2,

    /// <summary>Of the pending states, those that a builder has failed on are left out.</summary>
    SkipFailed = 4,

    /// <summary>Whether each state has the entries that its record names.</summary>
    CheckEntries = 8,

    /// <summary>The positions of entries are enough.</summary>
    PositionsOnly = 16,

    /// <summary>The positions come in descending order.</summary>
    Reversed = 32,

    /// <summary>
    /// Of transactional states, only those that may have an open transaction need their records. It needs the feature
    /// level of aggregates.
    /// </summary>
    OnlyOpenStates = 64,
}

/// <summary>
/// A query for the rows of an index. Its answer is an
/// <see cref="IndexPage"/>. Little-endian: format byte, kind byte, index (8), range (4 + n twice), most rows (4), most
/// bytes (4), flags byte. One for totals continues with the two places of its plan (4 each, -1 for none), the index of
/// open transactions (8) and the view (16). One for <see cref="IndexReadFlags.OnlyOpenStates"/> continues with only that
/// index. A query that is reversed or has parts then continues with their number (4) and each of them (4 + n twice).
/// </summary>
/// <param name="Kind">What it reads.</param>
/// <param name="Index">The index's id.</param>
/// <param name="Range">Positions, or for <see cref="IndexReadKind.States"/> the first grain key.</param>
/// <param name="MaxRows">The most entries of a page, or the most states that it looks at.</param>
/// <param name="MaxBytes">The page ends with the payload that reaches this size.</param>
/// <param name="Flags">What else it needs.</param>
internal readonly record struct IndexRead(
    IndexReadKind Kind,
    ulong Index = 0,
    KeyRange Range = default,
    int MaxRows = 1,
    int MaxBytes = RowRangeReader.PageBytes,
    IndexReadFlags Flags = IndexReadFlags.None
)
{
    private const byte Format = StoredTags.StateMessageTags.IndexRead;

    private static readonly Comparer<ReadOnlyMemory<byte>> Ascending = Comparer<ReadOnlyMemory<byte>>.Create(
        static (left, right) => left.Span.SequenceCompareTo(right.Span)
    );

    private static readonly Comparer<ReadOnlyMemory<byte>> Descending = Comparer<ReadOnlyMemory<byte>>.Create(
        static (left, right) =>
            left.IsEmpty || right.IsEmpty ? left.Length - right.Length : right.Span.SequenceCompareTo(left.Span)
    );

    /// <summary>
    /// Ranges of positions in ascending order, to which it is limited within its range; null for no limit.
    /// </summary>
    public KeyRange[]? Parts { get; init; }

    /// <summary>What a query for totals adds up.</summary>
    public TotalsPlan Plan { get; init; }

    /// <summary>
    /// For totals of transactional states and for <see cref="IndexReadFlags.OnlyOpenStates"/>, the id of the index that
    /// lists the states with an open transaction; else 0.
    /// </summary>
    public ulong OpenTransactions { get; init; }

    /// <summary>The view from which totals are continued; empty at first. With it, a query without a range closes it.</summary>
    public Guid View { get; init; }

    /// <summary>Whether it is encoded with its parts.</summary>
    public bool IsExtended => Parts is not null || Wants(IndexReadFlags.Reversed);

    /// <summary>The order in which it meets positions. An empty one stands for the beginning.</summary>
    public Comparer<ReadOnlyMemory<byte>> Order => Wants(IndexReadFlags.Reversed) ? Descending : Ascending;

    /// <summary>Decodes a query; false if the bytes are none.</summary>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out IndexRead read)
    {
        if (bytes.Span is not [Format, ..])
        {
            read = default;
            return false;
        }

        var reader = new ByteReader(bytes[1..]);
        var kind = (IndexReadKind)reader.Byte();
        var index = reader.UInt64();
        var range = new KeyRange(reader.Bytes(), reader.Bytes());
        read = new IndexRead(kind, index, range, reader.Int32(), reader.Int32(), (IndexReadFlags)reader.Byte());
        if (kind is IndexReadKind.Totals)
        {
            read = read with
            {
                Plan = new(PlaceOf(reader.Int32()), PlaceOf(reader.Int32())),
                OpenTransactions = reader.UInt64(),
                View = reader.Guid(),
            };
        }
        else if (read.Wants(IndexReadFlags.OnlyOpenStates))
        {
            read = read with { OpenTransactions = reader.UInt64() };
        }

        if (!reader.IsAtEnd)
        {
            var parts = new List<KeyRange>();
            for (var count = reader.Int32(); parts.Count < count && !reader.IsBroken; )
            {
                parts.Add(new KeyRange(reader.Bytes(), reader.Bytes()));
            }

            read = read with { Parts = parts.Count > 0 ? [.. parts] : null };
        }

        return reader.IsAtEnd && Enum.IsDefined(kind) && read is { MaxRows: > 0, MaxBytes: > 0 };

        static int? PlaceOf(int number) => number < 0 ? null : number;
    }

    /// <summary>Whether an index key with its kind lies in ranges of positions whose bounds are no entries.</summary>
    public static bool Contains(List<KeyRange> ranges, ReadOnlyMemory<byte> indexKey) =>
        ranges.Exists(range => new IndexKeyRange(range.From, range.To).Contains(indexKey.Span));

    /// <summary>Whether it needs something.</summary>
    public bool Wants(IndexReadFlags flag) => (Flags & flag) != 0;

    /// <summary>The same query from another position or grain key on.</summary>
    public IndexRead From(ReadOnlyMemory<byte> next) =>
        this with
        {
            Range = Wants(IndexReadFlags.Reversed)
                ? new(Range.From, IndexRowKeys.After(next.Span))
                : new(next, Range.To),
        };

    /// <summary>The ranges of positions that it covers, in its order. None is empty.</summary>
    public List<KeyRange> Ranges()
    {
        ReadOnlySpan<KeyRange> parts = Parts is null ? [Range] : Parts.AsSpan();
        var ranges = new List<KeyRange>(parts.Length);
        foreach (var part in parts)
        {
            var from = Ascending.Compare(part.From, Range.From) > 0 ? part.From : Range.From;
            var to = Ascending.Compare(part.To, Range.To) < 0 ? part.To : Range.To;
            if (Ascending.Compare(from, to) < 0)
            {
                ranges.Add(new KeyRange(from, to));
            }
        }

        if (Wants(IndexReadFlags.Reversed))
        {
            ranges.Reverse();
        }

        return ranges;
    }

    public byte[] Encode()
    {
        var parts = Parts ?? [];
        var writer = new ByteWriter();
        writer.Byte(Format);
        writer.Byte((byte)Kind);
        writer.UInt64(Index);
        writer.Bytes(Range.From.Span);
        writer.Bytes(Range.To.Span);
        writer.Int32(MaxRows);
        writer.Int32(MaxBytes);
        writer.Byte((byte)Flags);
        if (Kind is IndexReadKind.Totals)
        {
            writer.Int32(Plan.GroupedBy ?? -1);
            writer.Int32(Plan.Value ?? -1);
            writer.UInt64(OpenTransactions);
            writer.Guid(View);
        }
        else if (Wants(IndexReadFlags.OnlyOpenStates))
        {
            writer.UInt64(OpenTransactions);
        }

        if (IsExtended)
        {
            writer.Int32(parts.Length);
        }

        foreach (var part in parts)
        {
            writer.Bytes(part.From.Span);
            writer.Bytes(part.To.Span);
        }

        return writer.ToArray();
    }
}
