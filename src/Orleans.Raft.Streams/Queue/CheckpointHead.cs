using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The part of a checkpoint that does not grow (<see cref="CheckpointRows"/>). Stored as its members in this order,
/// each as 8 bytes, little-endian. Scans begin at its two lower bounds, so that the store need not step over deleted rows.
/// </summary>
/// <param name="Revision">Identifies the changes that have led to this checkpoint.</param>
/// <param name="Position">Where the next reader begins.</param>
/// <param name="OpenStreams">How many streams are open.</param>
/// <param name="OpenFrom">The oldest entry that may be undelivered. No open stream has a lower number.</param>
/// <param name="HeldStreams">How many streams have held entries.</param>
/// <param name="ReleasedStreams">How many of those are released.</param>
/// <param name="ReleasedFrom">No released stream has an entry with a lower number.</param>
internal readonly record struct CheckpointHead(
    long Revision,
    long Position,
    long OpenStreams,
    long OpenFrom,
    long HeldStreams,
    long ReleasedStreams,
    long ReleasedFrom
)
{
    /// <summary>Decodes the row. A queue without one has its checkpoint as a <see cref="QueueCheckpoint"/>.</summary>
    public static CheckpointHead? Decode(ReadOnlyMemory<byte> row)
    {
        var reader = new ByteReader(row);
        return row.IsEmpty ? null : new CheckpointHead(Read(), Read(), Read(), Read(), Read(), Read(), Read());

        long Read() => (long)reader.UInt64();
    }

    public byte[] Encode()
    {
        ReadOnlySpan<long> values =
        [
            Revision,
            Position,
            OpenStreams,
            OpenFrom,
            HeldStreams,
            ReleasedStreams,
            ReleasedFrom,
        ];
        var writer = new ByteWriter();
        foreach (var value in values)
        {
            writer.UInt64((ulong)value);
        }

        return writer.ToArray();
    }
}
