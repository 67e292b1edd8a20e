using System.Buffers;
using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// The steps that build a target from a source. Each step is, little-endian: new bytes (4 + n), then a jump in the
/// source (4, signed) and the number of bytes to copy from there (4).
/// </summary>
/// <remarks>
/// The source is cut into blocks, which a hash table finds. Equal stretches are skipped with vector comparisons, and
/// the target is hashed only around its changes. So a state with few changes costs little more than reading it twice.
/// </remarks>
internal static class Delta
{
    private const int Block = 32;
    private const int StepSize = 3 * sizeof(int);

    /// <summary>The steps from a source to a target; null as soon as they exceed a number of bytes.</summary>
    public static byte[]? TryCreate(ReadOnlySpan<byte> source, ReadOnlySpan<byte> target, int most)
    {
        var tableBytes = sizeof(int) * (int)BitOperations.RoundUpToPowerOf2((uint)(source.Length / Block * 2) + 1);
        var buffer = PackedBlock.Buffers.Rent(tableBytes);
        var table = MemoryMarshal.Cast<byte, int>(buffer.AsSpan(0, tableBytes));
        table.Fill(-1);

        // Of equal blocks the first one stays, which has the longest run after it.
        for (var at = (source.Length / Block * Block) - Block; at >= 0; at -= Block)
        {
            table[HashOf(source[at..]) & (table.Length - 1)] = at;
        }

        var steps = new ArrayBufferWriter<byte>();
        var last = default(Match);
        while (last.End < target.Length)
        {
            var room = most - steps.WrittenCount - StepSize;
            var next = FindNext(source, target, table, last, room);
            var added = target[last.End..next.Start];
            if (added.Length > room)
            {
                break;
            }

            var writer = new ByteWriter(steps.GetSpan(StepSize + added.Length));
            writer.Bytes(added);
            writer.Int32(next.Start == next.End ? 0 : next.Start + next.Shift - (last.End + last.Shift));
            writer.Int32(next.End - next.Start);
            steps.Advance(StepSize + added.Length);
            last = next;
        }

        PackedBlock.Buffers.Return(buffer);
        return last.End == target.Length ? steps.WrittenSpan.ToArray() : null;
    }

    /// <summary>Builds a target; false unless the steps stay within the source, and fill the target exactly.</summary>
    public static bool TryApply(ReadOnlySpan<byte> source, ReadOnlyMemory<byte> steps, Span<byte> target)
    {
        var from = 0L;
        for (var reader = new ByteReader(steps); !reader.IsAtEnd; )
        {
            var added = reader.Bytes().Span;
            from += reader.Int32();
            var count = reader.Int32();
            var isInSource = from >= 0 && count >= 0 && from + count <= source.Length;
            if (reader.IsBroken || !isInSource || count > target.Length - added.Length)
            {
                return false;
            }

            added.CopyTo(target);
            source.Slice((int)from, count).CopyTo(target[added.Length..]);
            target = target[(added.Length + count)..];
            from += count;
        }

        return target.IsEmpty;
    }

    // The items of a list look alike, so the first match may be with the wrong item. The search therefore begins with
    // the blocks that contain the first differing byte, tries every alignment, and takes the match that ends last.
    private static Match FindNext(
        ReadOnlySpan<byte> source,
        ReadOnlySpan<byte> target,
        ReadOnlySpan<int> table,
        Match last,
        int room
    )
    {
        var best = default(Match);
        var end = Math.Min(target.Length - Block, last.End + room);
        for (var at = Math.Max(0, last.End - Block + 1); at <= end; at++)
        {
            var start = Math.Max(at, last.End);
            Improve(ref best, source, target, start, last.Shift);
            var found = table[HashOf(target[at..]) & (table.Length - 1)];
            if (found >= 0)
            {
                Improve(ref best, source, target, start, found - at);
            }

            if (best.End > 0)
            {
                end = Math.Min(end, at + Block);
            }
        }

        if (best.End == 0)
        {
            return new(target.Length, target.Length, 0);
        }

        var first = best.Start;
        while (first > last.End && first + best.Shift > 0 && source[first + best.Shift - 1] == target[first - 1])
        {
            first--;
        }

        return best with
        {
            Start = first,
        };
    }

    private static void Improve(
        ref Match best,
        ReadOnlySpan<byte> source,
        ReadOnlySpan<byte> target,
        int start,
        int shift
    )
    {
        // A match must include this byte to save more than its step costs, and to beat the best one.
        var needed = Math.Max(start + StepSize, best.End);
        if (needed < target.Length && needed + shift < source.Length && source[needed + shift] == target[needed])
        {
            var end = start + target[start..].CommonPrefixLength(source[(start + shift)..]);
            if (end > needed)
            {
                best = new(start, end, shift);
            }
        }
    }

    private static int HashOf(ReadOnlySpan<byte> bytes)
    {
        var hash = BitOperations.Crc32C(0, BinaryPrimitives.ReadUInt64LittleEndian(bytes[24..]));
        hash = BitOperations.Crc32C(hash, BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]));
        hash = BitOperations.Crc32C(hash, BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]));
        return unchecked((int)BitOperations.Crc32C(hash, BinaryPrimitives.ReadUInt64LittleEndian(bytes)));
    }

    /// <summary>A range of the target that the source has too, so many bytes further on.</summary>
    private readonly record struct Match(int Start, int End, int Shift);
}
