using System.Buffers.Binary;
using System.Text;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Frame of the small files beside the log: magic, checksum, format version, length, then the content. Any changed bit
/// is found. A segment's head begins with the same three fields.
/// </summary>
internal static class SealedFile
{
    private const int HeadSize = 16;

    public static void Write(IFileSystem files, string path, uint magic, Action<BinaryWriter> write)
    {
        using var stream = new MemoryStream();
        stream.SetLength(HeadSize);
        stream.Position = HeadSize;
        using (var writer = new BinaryWriter(stream, Encoding.UTF8, leaveOpen: true))
        {
            write(writer);
        }

        var bytes = stream.ToArray();
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(12), bytes.Length - HeadSize);
        Seal(bytes, magic);
        files.ReplaceAtomically(path, bytes);
    }

    public static BinaryReader Open(IFileSystem files, string path, uint magic)
    {
        var bytes = files.ReadAll(path);
        if (bytes.Length < HeadSize)
        {
            throw new CorruptionException(path, 0, $"at least {HeadSize} bytes", $"{bytes.Length} bytes");
        }

        Check(path, bytes, magic, "a file");
        return new BinaryReader(new MemoryStream(bytes, HeadSize, bytes.Length - HeadSize), Encoding.UTF8);
    }

    /// <summary>Writes magic, checksum and format version into the first 12 bytes; the rest is there already.</summary>
    public static void Seal(Span<byte> bytes, uint magic)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, magic);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[8..], FormatVersion.Current);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[4..], Crc32C.Of(bytes[8..]));
    }

    /// <summary>Throws unless the bytes are as <see cref="Seal"/> left them, in a format that is known.</summary>
    public static void Check(string path, ReadOnlySpan<byte> bytes, uint magic, string what)
    {
        var foundMagic = BinaryPrimitives.ReadUInt32LittleEndian(bytes);
        var stored = BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]);
        var computed = Crc32C.Of(bytes[8..]);
        if (foundMagic != magic || stored != computed)
        {
            throw new CorruptionException(
                path,
                0,
                $"{what} with magic {magic:x8} and checksum {computed:x8}",
                $"magic {foundMagic:x8} and checksum {stored:x8}"
            );
        }

        FormatVersion.Check(path, BinaryPrimitives.ReadInt32LittleEndian(bytes[8..]));
    }
}
