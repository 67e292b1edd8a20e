using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>What became of a command or query.</summary>
internal enum ReminderVerdict : byte
{
    /// <summary>It was done.</summary>
    Done = 1,

    /// <summary>There is no reminder with that name and ETag; nothing was changed.</summary>
    NoMatch = 2,

    /// <summary>The command or query can't be decoded; nothing was changed.</summary>
    Malformed = 3,

    /// <summary>The group does not own the slot; nothing was changed.</summary>
    NotOwned = 4,
}

/// <summary>
/// An answer. Format 1, little-endian: format byte, verdict byte, view (16), index (8), then of each row its key and
/// its value (4 + n each).
/// </summary>
/// <param name="Verdict">What became of it.</param>
/// <param name="Rows">The page's rows in the order of their keys; none for a command.</param>
/// <param name="View">The view from which the next page is read; empty on the last page.</param>
/// <param name="Index">The log index as of which the view was taken; 0 if the page was read without a view.</param>
internal readonly record struct ReminderAnswer(
    ReminderVerdict Verdict,
    IReadOnlyList<KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>> Rows,
    Guid View = default,
    long Index = 0
)
{
    private const byte Format = 1;

    /// <summary>Whether the query has no more rows.</summary>
    public bool IsLast => View == Guid.Empty;

    /// <summary>An answer without rows.</summary>
    public static ReminderAnswer Of(ReminderVerdict verdict) => new(verdict, []);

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
        writer.Byte((byte)Verdict);
        writer.Guid(View);
        writer.UInt64((ulong)Index);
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
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out ReminderAnswer answer)
    {
        var reader = new ByteReader(bytes);
        var (format, verdict) = (reader.Byte(), (ReminderVerdict)reader.Byte());
        var (view, index) = (reader.Guid(), unchecked((long)reader.UInt64()));
        var rows = new List<KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>>();
        while (!reader.IsBroken && !reader.IsAtEnd)
        {
            rows.Add(new(reader.Bytes(), reader.Bytes()));
        }

        answer = new ReminderAnswer(verdict, rows, view, index);
        return reader.IsAtEnd && format == Format;
    }
}
