using System.Buffers;
using System.IO.Compression;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Bytes that are compressed if that saves a fifth. Little-endian: their length (4) and the content (4 + n), which is
/// a Zstandard frame if it is shorter than that length.
/// </summary>
internal static class PackedBlock
{
    /// <summary>The highest <c>MaxStateSize</c>. Readers ignore the option, which may have been lowered.</summary>
    public const int MaxBytes = 64 << 20;

    private const int HeaderSize = 2 * sizeof(int);
    private const int Level = 1;
    private const int WindowLog2 = 19;

    /// <summary>Keeps at most 8 MiB. The shared pool would keep a large array for each thread.</summary>
    public static ArrayPool<byte> Buffers { get; } = ArrayPool<byte>.Create(1 << 20, 4);

    /// <summary>The block of some bytes as they are.</summary>
    public static byte[] Store(ReadOnlySpan<byte> plain) => Encode(plain.Length, plain);

    /// <summary>The compressed block of some bytes; null if that saves too little.</summary>
    public static byte[]? TryCompress(ReadOnlySpan<byte> plain)
    {
        var most = plain.Length / 5 * 4;
        var buffer = Buffers.Rent(most + 1);
        var fits = ZstandardEncoder.TryCompress(plain, buffer.AsSpan(0, most), out var written, Level, WindowLog2);
        var block = fits ? Encode(plain.Length, buffer.AsSpan(0, written)) : null;
        Buffers.Return(buffer);
        return block;
    }

    /// <summary>The block with which a valid payload begins.</summary>
    public static ReadOnlySpan<byte> FirstOf(ReadOnlyMemory<byte> payload) =>
        payload.Span[..(HeaderSize + new ByteReader(payload[sizeof(int)..]).Int32())];

    /// <summary>Reads a block into a new array; null if it is not one.</summary>
    public static byte[]? TryRead(ref ByteReader reader)
    {
        var length = reader.Int32();
        var content = reader.Bytes().Span;
        if (reader.IsBroken || length > MaxBytes || length < content.Length)
        {
            return null;
        }

        return length == content.Length ? content.ToArray() : TryDecompress(content, length);
    }

    private static byte[]? TryDecompress(ReadOnlySpan<byte> frame, int length)
    {
        if (!ZstandardDecoder.TryGetMaxDecompressedLength(frame, out var stated) || stated != length)
        {
            return null;
        }

        var plain = GC.AllocateUninitializedArray<byte>(length);
        return ZstandardDecoder.TryDecompress(frame, plain, out var written) && written == length ? plain : null;
    }

    private static byte[] Encode(int length, ReadOnlySpan<byte> content)
    {
        var block = new byte[HeaderSize + content.Length];
        var writer = new ByteWriter(block);
        writer.Int32(length);
        writer.Bytes(content);
        return block;
    }
}
