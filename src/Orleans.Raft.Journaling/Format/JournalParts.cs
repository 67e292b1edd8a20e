using System.Buffers;
using System.Buffers.Binary;
using System.IO.Hashing;
using Google.Protobuf;

namespace Orleans.Raft.Journaling;

/// <summary>A part as it is stored: the XXH64 of its bytes (8, little-endian), and the bytes.</summary>
internal static class JournalParts
{
    /// <summary>The most bytes of one part. With the longest id, its command still fits into one message.</summary>
    public const int MaxBytes = 256 * 1024;

    /// <summary>Copies bytes into parts; none for no bytes.</summary>
    public static List<ByteString> Split(ReadOnlySequence<byte> value)
    {
        var parts = new List<ByteString>(1);
        while (!value.IsEmpty)
        {
            var bytes = value.Slice(0, Math.Min(value.Length, MaxBytes));
            var part = new byte[sizeof(ulong) + bytes.Length];
            bytes.CopyTo(part.AsSpan(sizeof(ulong)));
            BinaryPrimitives.WriteUInt64LittleEndian(part, XxHash64.HashToUInt64(part.AsSpan(sizeof(ulong))));
            parts.Add(UnsafeByteOperations.UnsafeWrap(part));
            value = value.Slice(bytes.End);
        }

        return parts;
    }

    /// <summary>The bytes of a part; false if they don't match its checksum.</summary>
    public static bool TryOpen(ReadOnlyMemory<byte> part, out ReadOnlyMemory<byte> bytes)
    {
        bytes = part[Math.Min(part.Length, sizeof(ulong))..];
        return BinaryPrimitives.TryReadUInt64LittleEndian(part.Span, out var checksum)
            && checksum == XxHash64.HashToUInt64(bytes.Span);
    }
}
