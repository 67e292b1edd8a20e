using Orleans.Raft.Storage.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>A contiguous range of keys.</summary>
/// <param name="From">The first key, inclusive.</param>
/// <param name="To">The end, exclusive.</param>
internal readonly record struct KeyRange(ReadOnlyMemory<byte> From, ReadOnlyMemory<byte> To)
{
    /// <summary>The range's only key, if it covers exactly one; otherwise empty.</summary>
    public ReadOnlyMemory<byte> Only =>
        To.Length == From.Length + 1 && To.Span[^1] == 0 && To.Span.StartsWith(From.Span) ? From : default;

    /// <summary>The slots in which the range's keys lie; null if the range covers no hash.</summary>
    public SlotRange? Slots
    {
        get
        {
            // If To extends beyond its hash, the range includes some keys of that hash.
            var (first, next) = (
                ReminderKey.HashesBefore(From.Span),
                ReminderKey.HashesBefore(To.Span) + (To.Length > ReminderKey.HashEnd ? 1ul : 0)
            );
            return first < next
                ? new SlotRange(
                    (ushort)(first >> ReminderRing.SlotShift),
                    (ushort)((next - 1) >> ReminderRing.SlotShift)
                )
                : null;
        }
    }

    /// <summary>One key.</summary>
    public static KeyRange[] Of(byte[] key) => [new KeyRange(key, (byte[])[.. key, 0])];

    /// <summary>Keys of all reminders of a grain.</summary>
    /// <exception cref="ArgumentException">The grain's type is empty, or its type or key is too long.</exception>
    public static KeyRange[] Of(GrainId grain)
    {
        var from = ReminderKey.OfGrain(grain);

        // The end is the prefix with its last byte below 0xFF incremented and the rest cut off. The first byte is never
        // 0xFF.
        var last = from.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        var to = from[..(last + 1)];
        to[last]++;
        return [new KeyRange(from, to)];
    }

    /// <summary>Keys of all hashes between two, both included.</summary>
    public static KeyRange OfHashes(uint first, uint last) =>
        new(first == 0 ? ReminderKey.First : ReminderKey.AfterHash(first - 1), ReminderKey.AfterHash(last));

    /// <summary>
    /// Keys of the hashes from <paramref name="begin"/> (exclusive) to <paramref name="end"/> (inclusive), in ascending
    /// order. The range wraps around the ring unless the end is greater than the beginning.
    /// </summary>
    public static KeyRange[] Of(uint begin, uint end) =>
        begin < end ? [new KeyRange(ReminderKey.AfterHash(begin), ReminderKey.AfterHash(end))]
        : begin == end ? [new KeyRange(ReminderKey.First, ReminderKey.AfterHash(uint.MaxValue))]
        :
        [
            new KeyRange(ReminderKey.First, ReminderKey.AfterHash(end)),
            new KeyRange(ReminderKey.AfterHash(begin), ReminderKey.AfterHash(uint.MaxValue)),
        ];
}
