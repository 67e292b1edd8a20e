using System.IO.Hashing;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Keeps a queue from giving out a number twice (docs/safety/events.md#tokens).</summary>
/// <remarks>
/// <para>
/// A recovery or a restore takes a queue back to an earlier state, or to none, and the queue can't know which numbers it
/// has given out since. But each of them begins a new <b>era</b>: another term, or another cluster. So the first entry of
/// an era takes its time in microseconds as its number. No queue takes an entry in each microsecond, so that number is
/// above those of all earlier eras, whether or not the queue remembers them.
/// </para>
/// <para>
/// The numbers that a queue leaves out between two of its entries are a <b>gap</b>. A gap has a row, with its end in the
/// key and its first number as the value. The head's first and undelivered numbers are never in a gap.
/// </para>
/// </remarks>
/// <param name="rows">The queue's rows.</param>
/// <param name="keys">Their keys.</param>
internal readonly struct QueueSequenceGaps(SlotRows rows, QueueKeys keys)
{
    // How far the numbers jump if the clock is behind them. It is one second, so that the clock soon catches up.
    private const long BlindJump = 1_000_000;

    /// <summary>The head with which the queue can take an entry that was published at a time, in UTC ticks.</summary>
    public QueueHead Begin(QueueHead head, long time)
    {
        Span<byte> name = stackalloc byte[2 * sizeof(long)];
        var writer = new ByteWriter(name);
        writer.UInt64(rows.Version.Incarnation);
        writer.UInt64((ulong)rows.Term);
        var era = (long)(XxHash64.HashToUInt64(name) >> 1) | 1;
        if (head.Era == era)
        {
            return head;
        }

        var clock = (time - DateTime.UnixEpoch.Ticks) / TimeSpan.TicksPerMicrosecond;
        var next = clock > head.Next ? clock : head.Next + BlindJump;
        var isEmpty = head.First == head.Next;
        var isDelivered = head.Undelivered == head.Next;
        if (!isEmpty)
        {
            rows.Put(keys.Gap(next), QueueKeys.BytesOf(head.Next));
        }

        return head with
        {
            Era = era,
            First = isEmpty ? next : head.First,
            Next = next,
            Undelivered = isDelivered ? next : head.Undelivered,
            Unused = head.Unused + (isEmpty ? 0 : next - head.Next),
            UnusedAhead = head.UnusedAhead + (isDelivered ? 0 : next - head.Next),
        };
    }

    /// <summary>The head with another oldest undelivered number, or with the end of the gap in which that is.</summary>
    public QueueHead WithUndelivered(QueueHead head, long number)
    {
        if (head.Unused == 0)
        {
            return head with { Undelivered = number, UnusedAhead = 0 };
        }

        number = Following(number);
        return head with { Undelivered = number, UnusedAhead = Count(number, head.Next) };
    }

    /// <summary>The head without the gap that begins at its first number.</summary>
    public QueueHead WithoutFirst(QueueHead head)
    {
        var end = Following(head.First);
        rows.Delete(keys.Gap(end));
        return end > head.First
            ? head with
            {
                First = end,
                Unused = head.Unused - (end - head.First),
            }
            : throw new InvalidDataException($"A queue has neither an entry nor a gap at its number {head.First}.");
    }

    /// <summary>The number itself, or the end of the gap in which it is.</summary>
    public long Following(long number) => Following(number, rows.Scan(keys.GapsAfter(number), 1, long.MaxValue));

    /// <summary>The same, given the first rows of <see cref="QueueKeys.GapsAfter"/>.</summary>
    public static long Following(long number, IEnumerable<StateRow> gaps) =>
        gaps.Take(1).ToArray() is [var gap] && QueueKeys.NumberOf(gap.Value) <= number
            ? QueueKeys.NumberOf(gap.Key)
            : number;

    /// <summary>How many numbers of a range are in gaps. Its end is exclusive.</summary>
    public long Count(long from, long to) =>
        rows.Scan(keys.GapsAfter(from), int.MaxValue, long.MaxValue)
            .Sum(gap =>
                Math.Max(0, Math.Min(to, QueueKeys.NumberOf(gap.Key)) - Math.Max(from, QueueKeys.NumberOf(gap.Value)))
            );
}
