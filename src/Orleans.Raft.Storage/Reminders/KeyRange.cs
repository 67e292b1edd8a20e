using Orleans.Raft.Storage.Provider;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>Keys in a row.</summary>
/// <param name="From">The first one.</param>
/// <param name="To">The first one after them.</param>
internal readonly record struct KeyRange(ReadOnlyMemory<byte> From, ReadOnlyMemory<byte> To)
{
    /// <summary>The key alone, where the range has one; else nothing.</summary>
    public ReadOnlyMemory<byte> Only =>
        To.Length == From.Length + 1 && To.Span[^1] == 0 && To.Span.StartsWith(From.Span) ? From : default;

    /// <summary>The slots of the hashes that the range has keys of; null where it has none.</summary>
    public SlotRange? Slots
    {
        get
        {
            // A key that is longer than its hash is one of this very hash.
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
    /// <exception cref="ArgumentException">The grain can't be kept.</exception>
    public static KeyRange[] Of(GrainId grain)
    {
        var from = ReminderKey.OfGrain(grain);

        // The next prefix of the same length or shorter; the first byte is never the highest one.
        var last = from.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        var to = from[..(last + 1)];
        to[last]++;
        return [new KeyRange(from, to)];
    }

    /// <summary>Keys of all hashes between two, both included.</summary>
    public static KeyRange OfHashes(uint first, uint last) =>
        new(first == 0 ? ReminderKey.First : ReminderKey.AfterHash(first - 1), ReminderKey.AfterHash(last));

    /// <summary>
    /// Keys of the hashes from <paramref name="begin"/>, which is left out, to <paramref name="end"/>, which is not,
    /// around the ring where the end is not the greater one; in ascending order.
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
