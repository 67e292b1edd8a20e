using System.IO.Hashing;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// One step from a stored checkpoint towards a newer one. Its bytes are the revision (8, big-endian), and then the position
/// and the streams as in a <see cref="QueueCheckpoint"/>.
/// </summary>
/// <param name="Revision">That of the only checkpoint to which it applies.</param>
/// <param name="Position">The position afterwards.</param>
/// <param name="Streams">The streams that change, once each, with the oldest undelivered entry or <see cref="Closed"/>.</param>
internal sealed record CheckpointChange(long Revision, long Position, IReadOnlyList<UndeliveredStreamPosition> Streams)
{
    /// <summary>Stands for the oldest undelivered entry of a stream that is not open.</summary>
    public const long Closed = long.MaxValue;

    /// <summary>
    /// The revision after the change with these bytes, which include the revision before it. A counter would not do:
    /// two readers would reach the same number with different changes, and so would a queue before and after a recovery.
    /// </summary>
    public static long RevisionAfter(ReadOnlySpan<byte> bytes) => (long)(XxHash64.HashToUInt64(bytes) >> 1);

    public static CheckpointChange Decode(ReadOnlyMemory<byte> bytes)
    {
        var (position, streams) = QueueCheckpoint.Decode(bytes[sizeof(long)..]);
        return new CheckpointChange(QueueKeys.NumberOf(bytes.Span[..sizeof(long)]), position, streams);
    }

    public byte[] Encode() => [.. QueueKeys.BytesOf(Revision), .. new QueueCheckpoint(Position, Streams).Encode()];
}
