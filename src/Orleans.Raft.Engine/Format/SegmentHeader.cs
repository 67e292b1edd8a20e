using System.Buffers.Binary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Head of a segment file: the first 512 bytes.</summary>
internal readonly record struct SegmentHeader(Guid StoreId, long Segment, long FileSize)
{
    public const int Size = BatchHeader.Alignment;

    private const int Used = 56;
    private const uint Magic = 0x3153524F; // "ORS1"

    public byte[] ToBytes()
    {
        var bytes = new byte[Size];
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(16), Segment);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(24), FileSize);
        StoreId.TryWriteBytes(bytes.AsSpan(32));
        SealedFile.Seal(bytes.AsSpan(0, Used), Magic);
        return bytes;
    }

    /// <summary>Reads a segment's head, or throws what is wrong with it.</summary>
    public static SegmentHeader Read(string path, ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < Size)
        {
            throw new CorruptionException(path, 0, $"a segment head of {Size} bytes", $"{bytes.Length} bytes");
        }

        SealedFile.Check(path, bytes[..Used], Magic, "a segment head");
        return new SegmentHeader(
            new Guid(bytes[32..48]),
            BinaryPrimitives.ReadInt64LittleEndian(bytes[16..]),
            BinaryPrimitives.ReadInt64LittleEndian(bytes[24..])
        );
    }
}

/// <summary>Version of everything in a data directory.</summary>
internal static class FormatVersion
{
    public const int Current = 1;

    public static void Check(string path, int version)
    {
        if (version is < 1 or > Current)
        {
            throw new IOException(
                $"{path}: written in format {version}; this version of Orleans.Raft.Storage reads formats 1 to "
                    + $"{Current}. Use the version that wrote it, or a newer one."
            );
        }
    }
}
