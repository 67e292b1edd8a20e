namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// The stored value of a reminder. Format 1, little-endian: format byte, ETag (16), start in ticks (8), the start's
/// DateTimeKind (1), period in ticks (8). Later releases may append parts, each a type byte and content (4 + n); this
/// release stores them with the row and does not read them.
/// </summary>
/// <param name="ETag">Chosen by the writing silo, so that a repeated command stores the same ETag.</param>
/// <param name="StartAt">When the first tick was due; Orleans reckons all later ones from it.</param>
/// <param name="Period">Time between two ticks.</param>
internal readonly record struct ReminderRow(Guid ETag, DateTime StartAt, TimeSpan Period)
{
    /// <summary>The format that this code writes.</summary>
    public const byte Format = 1;

    private const int Size = 1 + 16 + sizeof(long) + 1 + sizeof(long);

    /// <summary>Encodes the row.</summary>
    public byte[] Encode()
    {
        var bytes = new byte[Size];
        var writer = new ByteWriter(bytes);
        writer.Byte(Format);
        writer.Guid(ETag);
        writer.UInt64((ulong)StartAt.Ticks);
        writer.Byte((byte)StartAt.Kind);
        writer.UInt64(unchecked((ulong)Period.Ticks));
        return bytes;
    }

    /// <summary>Decodes a row; false if the bytes are not a row of this format.</summary>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out ReminderRow row)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var tag = reader.Guid();
        var start = reader.UInt64();
        var kind = reader.Byte();
        var period = unchecked((long)reader.UInt64());
        var isRow =
            !reader.IsBroken
            && format == Format
            && start <= (ulong)DateTime.MaxValue.Ticks
            && kind <= (byte)DateTimeKind.Local;
        row = isRow
            ? new ReminderRow(tag, new DateTime((long)start, (DateTimeKind)kind), new TimeSpan(period))
            : default;
        return isRow;
    }

    /// <summary>Copies a row with a new ETag. Keeps everything else, including parts of later releases.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a valid row.</exception>
    public static byte[] WithETag(ReadOnlyMemory<byte> row, Guid tag)
    {
        if (!TryDecode(row, out _))
        {
            throw new InvalidDataException(
                $"A reminder has {row.Length} bytes of format {(row.IsEmpty ? 0 : row.Span[0])}; this release reads format "
                    + $"{Format}."
            );
        }

        var copy = row.ToArray();
        tag.TryWriteBytes(copy.AsSpan(1));
        return copy;
    }

    /// <summary>An ETag as Orleans gets it.</summary>
    public static string TextOf(Guid tag) => tag.ToString("N");

    /// <summary>Parses an ETag; false if the text is not in the format that this table writes.</summary>
    public static bool TryParse(string? text, out Guid tag) =>
        Guid.TryParseExact(text, "N", out tag) && string.Equals(TextOf(tag), text, StringComparison.Ordinal);
}
