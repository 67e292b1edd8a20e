namespace Orleans.Raft.Storage.Streams;

/// <summary>Estimates how much of a queue is undelivered. Only that part can make the queue reject producers.</summary>
internal static class QueueBacklogEstimator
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

        var checkpoint = rows.ReadCheckpoint();
        var from = Math.Max(head.Undelivered, head.First);
        var span = UnheldLag(head);
        var sampled = 0;
        var read = 0L;
        var needed = 0L;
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
                needed += checkpoint.Needs(entry.StreamId, number) ? entry.Size : 0;
            }
        }

        var heldShare = head.HeldEntries > 0 ? HeldShare(checkpoint, head.First) : 0;
        return (
                (head.HeldBytes * heldShare)
                + Math.Min((double)needed * span / Math.Max(1, sampled), head.Bytes - head.HeldBytes)
            ) / maxBytes;
    }

    // Held entries that have been delivered since are deleted as soon as a producer needs their room.
    private static double HeldShare(StoredCheckpoint checkpoint, long front)
    {
        var (held, released) = checkpoint.CountHeld();
        var delivered = checkpoint
            .ReadReleased()
            .Take(1 << SampleBits)
            .Select(one => checkpoint.Needs(one.Stream, front - 1) ? 0.0 : 1.0)
            .DefaultIfEmpty()
            .Average();
        return (held - (released * delivered)) / Math.Max(1, held);
    }

    private static long UnheldLag(QueueHead head) => Math.Min(head.Lag, head.Entries - head.HeldEntries);

    private static double Unheld(QueueHead head) =>
        (double)(head.Bytes - head.HeldBytes) * UnheldLag(head) / Math.Max(1, head.Entries - head.HeldEntries);
}
