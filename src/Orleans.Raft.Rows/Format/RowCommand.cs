namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// A proposed change. Format 1, little-endian: format byte, kind byte, key (4 + n), content (4 + n). Later releases may
/// append parts, each a type byte and content (4 + n). Parts change the command's meaning, so a replica that does not
/// know them must stop, or it would decide differently from the other replicas.
/// </summary>
/// <param name="Kind">What it does. The feature defines the kinds below <see cref="Restore"/>.</param>
/// <param name="Key">The row that it is about, which determines its slot (<see cref="RowKey"/>).</param>
/// <param name="Content">Depends on the kind.</param>
/// <param name="Parts">Appended parts, which this release does not know.</param>
internal readonly record struct RowCommand(
    byte Kind,
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Content,
    ReadOnlyMemory<byte> Parts = default
)
{
    /// <summary>The format that this code writes.</summary>
    public const byte Format = StoredTags.RowMessageTags.Row;

    /// <summary>The kind that writes a row of a backup (<see cref="SlotMachine.Restore"/>).</summary>
    public const byte Restore = StoredTags.RowCommands.Restore;

    /// <summary>
    /// The size of all that its caller is writing, of which the command may be a part. It is not encoded. While the command
    /// waits, the caller has that twice: as it was serialized, and in the feature's own form.
    /// </summary>
    public long? SourceBytes { get; init; }

    /// <summary>Encodes the command.</summary>
    public byte[] Encode()
    {
        var bytes = new byte[2 + (2 * sizeof(int)) + Key.Length + Content.Length + Parts.Length];
        var writer = new ByteWriter(bytes);
        writer.Byte(Format);
        writer.Byte(Kind);
        writer.Bytes(Key.Span);
        writer.Bytes(Content.Span);
        writer.Rest(Parts.Span);
        return bytes;
    }

    /// <summary>
    /// Decodes a command, whose fields are slices of <paramref name="bytes"/>. False if the bytes are malformed.
    /// </summary>
    public static bool TryDecode(ReadOnlyMemory<byte> bytes, out RowCommand command)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var kind = reader.Byte();
        command = new RowCommand(kind, reader.Bytes(), reader.Bytes(), reader.Rest());
        return reader.IsAtEnd && format == Format && !command.Key.IsEmpty;
    }
}
