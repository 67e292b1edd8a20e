using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.Engine;

/// <summary>CRC-32C (Castagnoli), using the processor's instruction if there is one.</summary>
/// <remarks>
/// The instruction accepts one word per cycle but has a latency of three cycles, so three stretches are processed in
/// parallel. CRC is linear: each stretch's checksum is extended by as many zeros as bytes follow it, and the three
/// results are XORed.
/// </remarks>
internal static class Crc32C
{
    // Three stretches are a little less than 1 KiB.
    private const int StretchWords = 42;
    private const int BlockWords = 3 * StretchWords;

    // Indexed by position and value of a checksum's byte: that byte's contribution after one stretch of zeros.
    private static readonly uint[] AfterZeros = [.. Enumerable.Range(0, 4 * 256).Select(AppendZeros)];

    /// <summary>Checksum of bytes.</summary>
    public static uint Of(ReadOnlySpan<byte> bytes) => ~Append(uint.MaxValue, bytes);

    /// <summary>Checksum of two pieces, as if they were one.</summary>
    public static uint Of(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second) =>
        ~Append(Append(uint.MaxValue, first), second);

    /// <summary>Continues a running (inverted) checksum.</summary>
    /// <remarks>Fully optimized from the first call, because the log is read at process start.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static uint Append(uint running, ReadOnlySpan<byte> bytes)
    {
        var words = MemoryMarshal.Cast<byte, ulong>(bytes);
        var rest = words;
        for (; rest.Length >= BlockWords; rest = rest[BlockWords..])
        {
            running = AppendBlock(running, rest);
        }

        foreach (var word in rest)
        {
            running = BitOperations.Crc32C(running, word);
        }

        foreach (var b in bytes[(words.Length * sizeof(ulong))..])
        {
            running = BitOperations.Crc32C(running, b);
        }

        return running;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static uint AppendBlock(uint running, ReadOnlySpan<ulong> words)
    {
        var first = words[..StretchWords];
        var second = words.Slice(StretchWords, StretchWords);
        var third = words.Slice(2 * StretchWords, StretchWords);
        var next = 0u;
        var last = 0u;
        for (var i = 0; i < first.Length; i++)
        {
            running = BitOperations.Crc32C(running, first[i]);
            next = BitOperations.Crc32C(next, second[i]);
            last = BitOperations.Crc32C(last, third[i]);
        }

        return Shift(Shift(running) ^ next) ^ last;
    }

    private static uint Shift(uint running)
    {
        var table = AfterZeros;
        return table[running & 255]
            ^ table[256 + (running >> 8 & 255)]
            ^ table[512 + (running >> 16 & 255)]
            ^ table[768 + (running >> 24)];
    }

    private static uint AppendZeros(int placeAndValue)
    {
        var running = (uint)(placeAndValue & 255) << (placeAndValue >> 8 << 3);
        for (var i = 0; i < StretchWords; i++)
        {
            running = BitOperations.Crc32C(running, 0ul);
        }

        return running;
    }
}
