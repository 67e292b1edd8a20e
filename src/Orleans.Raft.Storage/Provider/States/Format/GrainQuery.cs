namespace Orleans.Raft.Storage.States;

/// <summary>Kind of a query.</summary>
internal enum GrainQueryKind : byte
{
    /// <summary>One record.</summary>
    Get = 1,

    /// <summary>Existing records in the order of their keys, one page.</summary>
    List = 2,

    /// <summary>
    /// One page of existing records in key order, as of one index, from a view that stays open between pages.
    /// </summary>
    Export = 3,
}

/// <summary>
/// A query. Format 1, little-endian: format byte, kind byte, then for Get: slot (2), groups (2), key. For List and
/// Export: page size in bytes (4), view (16, Export only), and the key after which the page begins (empty for the first
/// page).
/// </summary>
/// <param name="Kind">What it reads.</param>
/// <param name="Slot">Slot of the key; only for one record.</param>
/// <param name="Groups">The number of groups that the sender assumed when routing; only for one record. Silos of
/// earlier releases check it.</param>
/// <param name="PageBytes">Page size in bytes of keys and payloads; the first record always fits. In an export, 0
/// closes the view.</param>
/// <param name="Key">The record's key, or the key after which the page begins.</param>
/// <param name="View">The view of an export; empty opens a new view.</param>
internal readonly record struct GrainQuery(
    GrainQueryKind Kind,
    ushort Slot,
    ushort Groups,
    int PageBytes,
    ReadOnlyMemory<byte> Key,
    Guid View = default
)
{
    private const int ViewSize = 16;

    /// <summary>Reads one record.</summary>
    public static GrainQuery Get(ushort slot, ushort groups, ReadOnlyMemory<byte> key) =>
        new(GrainQueryKind.Get, slot, groups, 0, key);

    /// <summary>Reads the page after a key.</summary>
    public static GrainQuery List(ReadOnlyMemory<byte> after, int pageBytes) =>
        new(GrainQueryKind.List, 0, 0, pageBytes, after);

    /// <summary>Reads the page after a key in a view, or closes the view.</summary>
    public static GrainQuery Export(Guid view, ReadOnlyMemory<byte> after, int pageBytes) =>
        new(GrainQueryKind.Export, 0, 0, pageBytes, after, view);

    /// <summary>Encodes the query.</summary>
    public byte[] Encode()
    {
        var size = Kind switch
        {
            GrainQueryKind.Get => 2 * sizeof(ushort),
            GrainQueryKind.List => sizeof(int),
            GrainQueryKind.Export => sizeof(int) + ViewSize,
        };
        var bytes = new byte[2 + size + Key.Length];
        var writer = new ByteWriter(bytes);
        writer.Byte(GrainCommand.Format);
        writer.Byte((byte)Kind);
        if (Kind is GrainQueryKind.Get)
        {
            writer.UInt16(Slot);
            writer.UInt16(Groups);
        }
        else
        {
            writer.Int32(PageBytes);
        }

        if (Kind is GrainQueryKind.Export)
        {
            writer.Guid(View);
        }

        writer.Rest(Key.Span);
        return bytes;
    }

    /// <summary>Decodes a query; false if it is not one of format 1.</summary>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out GrainQuery query)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var kind = (GrainQueryKind)reader.Byte();
        var (slot, groups) = kind is GrainQueryKind.Get ? (reader.UInt16(), reader.UInt16()) : ((ushort)0, (ushort)0);
        var pageBytes = kind is GrainQueryKind.List or GrainQueryKind.Export ? reader.Int32() : 0;
        var view = kind is GrainQueryKind.Export ? reader.Guid() : default;
        query = new GrainQuery(kind, slot, groups, pageBytes, reader.Rest(), view);
        return reader.IsAtEnd
            && format == GrainCommand.Format
            && kind is >= GrainQueryKind.Get and <= GrainQueryKind.Export
            && slot < SlotMap.Count
            && pageBytes >= 0;
    }
}
