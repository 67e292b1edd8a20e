using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>What a command does.</summary>
internal enum ReminderCommandKind : byte
{
    /// <summary>Stores a reminder, replacing any with the same key.</summary>
    Upsert = 1,

    /// <summary>Removes a reminder that has the command's ETag.</summary>
    Remove = 2,

    /// <summary>Stores a reminder unless its key exists. A repeated Add finds its own ETag and succeeds.</summary>
    Add = 3,
}

/// <summary>
/// A proposed change. Format 1, little-endian: format byte, kind byte, key (4 + n), content (4 + n). Later releases may
/// append parts, each a type byte and content (4 + n). Parts change the command's meaning, so a replica that does not
/// know them must stop, or it would decide differently from the other replicas.
/// </summary>
/// <param name="Kind">What it does.</param>
/// <param name="Key">See <see cref="ReminderKey"/>.</param>
/// <param name="Content">The row to store, see <see cref="ReminderRow"/>; or the ETag (16).</param>
/// <param name="Parts">Appended parts, which this release does not know.</param>
internal readonly record struct ReminderCommand(
    ReminderCommandKind Kind,
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Content,
    ReadOnlyMemory<byte> Parts = default
)
{
    /// <summary>The format that this code writes.</summary>
    public const byte Format = 1;

    /// <summary>Encodes the command.</summary>
    public byte[] Encode()
    {
        var bytes = new byte[2 + (2 * sizeof(int)) + Key.Length + Content.Length + Parts.Length];
        var writer = new ByteWriter(bytes);
        writer.Byte(Format);
        writer.Byte((byte)Kind);
        writer.Bytes(Key.Span);
        writer.Bytes(Content.Span);
        writer.Rest(Parts.Span);
        return bytes;
    }

    /// <summary>
    /// Decodes a command, whose fields are slices of <paramref name="bytes"/>. False if the bytes are malformed.
    /// </summary>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out ReminderCommand command)
    {
        var reader = new ByteReader(bytes);
        var (format, kind) = (reader.Byte(), (ReminderCommandKind)reader.Byte());
        command = new ReminderCommand(kind, reader.Bytes(), reader.Bytes(), reader.Rest());
        return reader.IsAtEnd && format == Format && !command.Key.IsEmpty;
    }
}
