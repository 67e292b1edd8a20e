namespace Orleans.Raft.Storage.Rows;

/// <summary>What became of a command or query.</summary>
internal enum RowResult : byte
{
    /// <summary>It was done.</summary>
    Done = 1,

    /// <summary>The command's condition does not hold; nothing was changed.</summary>
    NoMatch = 2,

    /// <summary>The command or query can't be decoded; nothing was changed.</summary>
    Malformed = 3,

    /// <summary>The group does not own the slot; nothing was changed.</summary>
    NotOwned = 4,
}

/// <summary>A row as a read returns it.</summary>
internal readonly record struct Row(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value);

/// <summary>
/// An answer. Format 1, little-endian: format byte, result byte, view (16), index (8), then of each row its key and
/// its value (4 + n each).
/// </summary>
/// <param name="Result">What became of it.</param>
/// <param name="Rows">The page's rows in the order of their keys. For a command, none or one that has only a
/// value.</param>
/// <param name="View">The view from which the next page is read; empty on the last page.</param>
/// <param name="Index">The log index as of which the view was taken; 0 or <see cref="More"/> if the page was
/// read without a view.</param>
internal readonly record struct RowAnswer(
    RowResult Result,
    IReadOnlyList<Row> Rows,
    Guid View = default,
    long Index = 0
)
{
    /// <summary>The index of a live page that is not the last one.</summary>
    public const long More = -1;

    private const byte Format = StoredTags.RowMessageTags.Row;

    /// <summary>The value that a command has answered.</summary>
    public ReadOnlyMemory<byte> Value => Rows is [var only] ? only.Value : default;

    /// <summary>Whether the query has no more rows.</summary>
    public bool IsLast => View == Guid.Empty;

    /// <summary>An answer without rows.</summary>
    public static RowAnswer Of(RowResult result) => new(result, []);

    /// <summary>An answer with a value.</summary>
    public static RowAnswer Of(RowResult result, byte[] value) => new(result, [new Row(default, value)]);

    /// <summary>Encodes the answer.</summary>
    public byte[] Encode()
    {
        var size = 0;
        foreach (var (key, value) in Rows)
        {
            size += (2 * sizeof(int)) + key.Length + value.Length;
        }

        var bytes = new byte[2 + 16 + sizeof(long) + size];
        var writer = new ByteWriter(bytes);
        writer.Byte(Format);
        writer.Byte((byte)Result);
        writer.Guid(View);
        writer.UInt64(unchecked((ulong)Index));
        foreach (var (key, value) in Rows)
        {
            writer.Bytes(key.Span);
            writer.Bytes(value.Span);
        }

        return bytes;
    }

    /// <summary>
    /// Decodes an answer, whose rows are slices of <paramref name="bytes"/>. False if the bytes are malformed.
    /// </summary>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out RowAnswer answer)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var result = (RowResult)reader.Byte();
        var view = reader.Guid();
        var index = unchecked((long)reader.UInt64());
        var rows = new List<Row>();
        while (!reader.IsBroken && !reader.IsAtEnd)
        {
            rows.Add(new(reader.Bytes(), reader.Bytes()));
        }

        answer = new RowAnswer(result, rows, view, index);
        return reader.IsAtEnd && format == Format;
    }
}
