using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The extent of a queue. Stored as its members in this order, each as 8 bytes, little-endian. The three about held entries
/// are left out while there are none.
/// </summary>
/// <param name="Queues">The number of the provider's queues; a backup fits only a cluster with as many.</param>
/// <param name="First">The front: all earlier entries are deleted, except the held ones.</param>
/// <param name="Next">The number that the next entry gets.</param>
/// <param name="Undelivered">The oldest entry that a subscriber may still need; <see cref="Next"/> if there is none.</param>
/// <param name="Bytes">The size of all entries.</param>
/// <param name="Dropped">How many entries were deleted although a subscriber may have needed them.</param>
/// <param name="DeletedStreams">How many streams have a row <see cref="QueueKeys.Deleted"/>.</param>
/// <param name="Forgotten">The highest number in such a row that was deleted in turn.</param>
internal record struct QueueHead(
    long Queues,
    long First,
    long Next,
    long Undelivered,
    long Bytes,
    long Dropped,
    long DeletedStreams,
    long Forgotten
)
{
    /// <summary>
    /// Identifies the era of the latest entry (<see cref="QueueSequenceGaps"/>). While it is 0, the row ends before it.
    /// </summary>
    public long Era { get; init; }

    /// <summary>How many numbers from <see cref="First"/> on are in gaps.</summary>
    public long Unused { get; init; }

    /// <summary>How many from <see cref="Undelivered"/> on are. Not valid while that is a held entry.</summary>
    public long UnusedAhead { get; init; }

    /// <summary>How many entries there are.</summary>
    public readonly long Entries => Next - First - Unused + HeldEntries;

    /// <summary>How many there are from the oldest undelivered one on.</summary>
    public readonly long Lag => Undelivered < First ? Entries : Next - Undelivered - UnusedAhead;

    /// <summary>How many entries are kept before <see cref="First"/> (<see cref="LaggingStreamRow"/>).</summary>
    public long HeldEntries { get; set; }

    /// <summary>Their size, which is part of <see cref="Bytes"/>.</summary>
    public long HeldBytes { get; set; }

    /// <summary>The number of the oldest of them; 0 if there is none.</summary>
    public long HeldFrom { get; set; }

    /// <summary>The number of the oldest entry.</summary>
    public readonly long Oldest => HeldEntries > 0 ? HeldFrom : First;

    /// <summary>Decodes the row. A queue without one has never had an entry.</summary>
    public static QueueHead Decode(ReadOnlyMemory<byte> row)
    {
        var reader = new ByteReader(row);
        return row.IsEmpty
            ? new QueueHead(0, 1, 1, 1, 0, 0, 0, 0)
            : new QueueHead(Read(), Read(), Read(), Read(), Read(), Read(), Read(), Read())
            {
                Era = Read(),
                Unused = Read(),
                UnusedAhead = Read(),
                HeldEntries = Read(),
                HeldBytes = Read(),
                HeldFrom = Read(),
            };

        long Read() => (long)reader.UInt64();
    }

    public readonly byte[] Encode()
    {
        ReadOnlySpan<long> held = HeldEntries == 0 ? [] : [HeldEntries, HeldBytes, HeldFrom];
        ReadOnlySpan<long> later = Era == 0 && held.IsEmpty ? [] : [Era, Unused, UnusedAhead, .. held];
        ReadOnlySpan<long> values =
        [
            Queues,
            First,
            Next,
            Undelivered,
            Bytes,
            Dropped,
            DeletedStreams,
            Forgotten,
            .. later,
        ];
        var writer = new ByteWriter();
        foreach (var value in values)
        {
            writer.UInt64((ulong)value);
        }

        return writer.ToArray();
    }
}
