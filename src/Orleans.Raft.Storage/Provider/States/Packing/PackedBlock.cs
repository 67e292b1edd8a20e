using System.Buffers;
using System.Collections.Concurrent;
using ZstdSharp;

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

    // A context has less than 1 MiB of native memory at this level, whatever the size of its input.
    private const int KeptContexts = 8;

    private static readonly ConcurrentQueue<Compressor> Compressors = new();
    private static readonly ConcurrentQueue<Decompressor> Decompressors = new();

    /// <summary>Keeps at most 8 MiB. The shared pool would keep a large array for each thread.</summary>
    public static ArrayPool<byte> Buffers { get; } = ArrayPool<byte>.Create(1 << 20, 4);

    /// <summary>The block of some bytes as they are.</summary>
    public static byte[] Store(ReadOnlySpan<byte> plain) => Encode(plain.Length, plain);

    /// <summary>The compressed block of some bytes; null if that saves too little.</summary>
    public static byte[]? TryCompress(ReadOnlySpan<byte> plain)
    {
        var compressor = Compressors.TryDequeue(out var kept) ? kept : new Compressor(Level);
        var most = plain.Length / 5 * 4;
        var buffer = Buffers.Rent(most + 1);
        var fits = compressor.TryWrap(plain, buffer.AsSpan(0, most), out var written);
        var block = fits ? Encode(plain.Length, buffer.AsSpan(0, written)) : null;
        Buffers.Return(buffer);
        Keep(Compressors, compressor);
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
        var decompressor = Decompressors.TryDequeue(out var kept) ? kept : new Decompressor();
        try
        {
            if (Decompressor.GetDecompressedSize(frame) != (ulong)length)
            {
                return null;
            }

            var plain = GC.AllocateUninitializedArray<byte>(length);
            return decompressor.Unwrap(frame, plain.AsSpan()) == length ? plain : null;
        }
        catch (ZstdException)
        {
            // The caller reports the damage, and names the state.
            return null;
        }
        finally
        {
            Keep(Decompressors, decompressor);
        }
    }

    private static byte[] Encode(int length, ReadOnlySpan<byte> content)
    {
        var block = new byte[HeaderSize + content.Length];
        var writer = new ByteWriter(block);
        writer.Int32(length);
        writer.Bytes(content);
        return block;
    }

    private static void Keep<T>(ConcurrentQueue<T> kept, T context)
        where T : IDisposable
    {
        if (kept.Count < KeptContexts)
        {
            kept.Enqueue(context);
        }
        else
        {
            context.Dispose();
        }
    }
}
