namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Asks for the rows of some ranges of keys. Format 1, little-endian: format byte, flags byte (bit 0 export, bit 1
/// unused, bit 2 live, bit 3 work), view (16), bytes of a page (4), the key after which the page begins (4 + n), then of
/// each range its two keys (4 + n each).
/// </summary>
/// <param name="Ranges">In ascending order. A query without ranges closes the view.</param>
/// <param name="PageBytes">Bytes after which a page ends; it has one row at least.</param>
/// <param name="IsExport">Whether all pages are read from a view, so that each answer reports its log index.</param>
/// <param name="After">The last key of the page before; empty for the first page.</param>
/// <param name="View">The view from which the page before was read; none for the first page.</param>
internal readonly record struct RowQuery(
    KeyRange[] Ranges,
    int PageBytes,
    bool IsExport = false,
    ReadOnlyMemory<byte> After = default,
    Guid View = default
)
{
    /// <summary>The format that this code writes.</summary>
    public const byte Format = StoredTags.RowMessageTags.Row;

    private const byte ExportFlag = 1;
    private const byte LiveFlag = 4;
    private const byte WorkFlag = 8;

    /// <summary>Whether each page shows the rows as they are then, instead of being read from a view.</summary>
    public bool IsLive { get; init; }

    /// <summary>Whether the answer has the commands that are due at the time in <see cref="After"/>.</summary>
    public bool IsWorkWanted { get; private init; }

    private byte Flags => (byte)((IsExport ? ExportFlag : 0) | (IsLive ? LiveFlag : 0) | (IsWorkWanted ? WorkFlag : 0));

    /// <summary>Asks for <see cref="IRowMachine.FindWork"/>.</summary>
    public static RowQuery ForWork(DateTimeOffset now)
    {
        var time = new byte[sizeof(long)];
        new ByteWriter(time).UInt64((ulong)now.UtcTicks);
        return new RowQuery([], 0, After: time) { IsWorkWanted = true };
    }

    /// <summary>Encodes the query.</summary>
    public byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.Byte(Format);
        writer.Byte(Flags);
        writer.Guid(View);
        writer.Int32(PageBytes);
        writer.Bytes(After.Span);
        foreach (var range in Ranges)
        {
            writer.Bytes(range.From.Span);
            writer.Bytes(range.To.Span);
        }

        return writer.ToArray();
    }

    /// <summary>Decodes a query; false if the bytes are not a query of this format.</summary>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out RowQuery query)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var flags = reader.Byte();
        var view = reader.Guid();
        var pageBytes = reader.Int32();
        var after = reader.Bytes();
        var ranges = new List<KeyRange>();
        while (!reader.IsBroken && !reader.IsAtEnd)
        {
            ranges.Add(new KeyRange(reader.Bytes(), reader.Bytes()));
        }

        query = new RowQuery([.. ranges], pageBytes, (flags & ExportFlag) != 0, after, view)
        {
            IsLive = (flags & LiveFlag) != 0,
            IsWorkWanted = (flags & WorkFlag) != 0,
        };
        return reader.IsAtEnd && format == Format;
    }
}
