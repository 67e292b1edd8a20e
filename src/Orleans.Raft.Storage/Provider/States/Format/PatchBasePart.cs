namespace Orleans.Raft.Storage.States;

/// <summary>
/// The part of a write whose record has a <see cref="BaseRow"/>. Little-endian: a byte that is 1 for a new base,
/// id (8), length (4) and checksum (8).
/// </summary>
/// <param name="IsNew">The command's payload begins with the base. Otherwise the record must have it already.</param>
/// <param name="Id">Random for each base, and never 0.</param>
/// <param name="Bytes">The length of the base.</param>
/// <param name="Checksum">Of the base together with the rest of the payload.</param>
internal sealed record PatchBasePart(bool IsNew, ulong Id, int Bytes, ulong Checksum)
{
    public const int Size = 1 + sizeof(int) + (2 * sizeof(ulong));

    /// <summary>The bytes of the command's payload that go into the base's row.</summary>
    public int SentBytes => IsNew ? Bytes : 0;

    public static PatchBasePart? TryDecode(ReadOnlyMemory<byte> content)
    {
        var reader = new ByteReader(content);
        var part = new PatchBasePart(reader.Byte() == 1, reader.UInt64(), reader.Int32(), reader.UInt64());
        return reader.IsAtEnd && part is { Id: not 0, Bytes: > 0 } ? part : null;
    }

    /// <summary>Whether the write has its base if it replaces this record.</summary>
    public bool Fits(in GrainRecord? stored) => IsNew || stored?.BaseId == Id;

    public void Write(ref ByteWriter writer)
    {
        writer.Byte(CommandParts.Base);
        writer.UInt16(Size);
        writer.Byte(IsNew ? (byte)1 : (byte)0);
        writer.UInt64(Id);
        writer.Int32(Bytes);
        writer.UInt64(Checksum);
    }
}
