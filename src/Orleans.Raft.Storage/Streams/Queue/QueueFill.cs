namespace Orleans.Raft.Storage.Streams;

/// <summary>Estimates how much of a queue is undelivered. Only that part can make the queue reject producers.</summary>
internal static class QueueFill
{
    /// <summary>The share from which a queue is reported to operators.</summary>
    public const double NearlyFull = 0.8;

    private const int SampleBits = 7;
    private const int MaxSampleBytes = 8 << 20;

    /// <summary>The bytes from the oldest undelivered entry on, as if all entries had the same size.</summary>
    public static double AtMost(QueueHead head) => head.HeldBytes + Unheld(head);

    /// <summary>The share of a limit that is undelivered. A lag of up to 128 entries is read whole, and a longer one sampled.</summary>
    public static double ShareOf(LocalQueue rows, long maxBytes)
    {
        var head = rows.ReadHead();
        if (head.Undelivered >= head.Next)
        {
            return 0;
        }

        var needs = QueueCheckpoint.Decode(rows.ReadCheckpoint()).Needs();
        var from = Math.Max(head.Undelivered, head.First);
        var (span, sampled, read, needed) = (UnheldLag(head), 0, 0L, 0L);
        var gaps = head.Unused > 0 ? rows.ReadGaps(from) : [];
        var count = (int)Math.Min(span, 1 << SampleBits);
        for (var sample = 0; sample < 1 << SampleBits && read < MaxSampleBytes; sample++)
        {
            // An odd step visits each place once, in an order whose beginning is spread over all of them.
            var place = sample * 79 % (1 << SampleBits);
            var number = gaps.Aggregate(from + (span * place / Math.Max(1, count)), static (at, gap) =>
                at < gap.From ? at : at + (gap.To - gap.From)
            );
            if (place < count && rows.ReadEntry(number) is { } entry)
            {
                sampled++;
                read += entry.Size;
                needed += needs(entry.StreamId, number) ? entry.Size : 0;
            }
        }

        // Held entries that have been delivered since are deleted as soon as a producer needs their room.
        var held = head.HeldEntries > 0 ? rows.ReadHeld() : [];
        var heldShare = held.Count(one => needs(one.Stream, head.First - 1)) / Math.Max(1.0, held.Length);
        return (
                (head.HeldBytes * heldShare)
                + Math.Min((double)needed * span / Math.Max(1, sampled), head.Bytes - head.HeldBytes)
            ) / maxBytes;
    }

    private static long UnheldLag(QueueHead head) => Math.Min(head.Lag, head.Entries - head.HeldEntries);

    private static double Unheld(QueueHead head) =>
        (double)(head.Bytes - head.HeldBytes) * UnheldLag(head) / Math.Max(1, head.Entries - head.HeldEntries);
}
