using System.Buffers.Binary;
using System.IO.Hashing;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The keys of one queue's rows. They all lie in the first slot of the queue's group, so one command can change any of
/// them. Numbers are big-endian, so that rows sort by them. The format is on disk and must never change.
/// </summary>
internal readonly struct QueueKeys(uint hash)
{
    private const byte OwnTable = StoredTags.QueueRows.Queue;
    private const byte EntryTable = StoredTags.QueueRows.Entry;
    private const byte IndexTable = StoredTags.QueueRows.Index;
    private const byte DeletedTable = StoredTags.QueueRows.Deleted;
    private const byte DeletedOrderTable = StoredTags.QueueRows.DeletedOrder;
    private const byte HeldTable = StoredTags.QueueRows.Held;
    private const byte SkipTable = StoredTags.QueueRows.Skip;
    private const byte LetterTable = StoredTags.QueueRows.Letter;
    private const byte LetterEntryTable = StoredTags.QueueRows.LetterEntry;
    private const byte OpenTable = StoredTags.QueueRows.Open;
    private const byte OpenOrderTable = StoredTags.QueueRows.OpenOrder;
    private const byte ReleasedTable = StoredTags.QueueRows.Released;
    private const byte GapTable = StoredTags.QueueRows.Gap;

    /// <summary>The <see cref="QueueHead"/>. Commands name this row.</summary>
    public byte[] Head { get; } = RowKey.Create(OwnTable, hash, [StoredTags.QueueParts.Head]);

    /// <summary>The <see cref="QueueCheckpoint"/>.</summary>
    public byte[] Checkpoint => RowKey.Create(OwnTable, hash, [StoredTags.QueueParts.Checkpoint]);

    /// <summary>The <see cref="FailureList"/>.</summary>
    public byte[] Failures => RowKey.Create(OwnTable, hash, [StoredTags.QueueParts.Failures]);

    /// <summary>The <see cref="DeadLetterTotals"/>.</summary>
    public byte[] DeadLetterTotals => RowKey.Create(OwnTable, hash, [StoredTags.QueueParts.DeadLetterTotals]);

    /// <summary>The <see cref="Streams.CheckpointHead"/>.</summary>
    public byte[] CheckpointHead => RowKey.Create(OwnTable, hash, [StoredTags.QueueParts.CheckpointHead]);

    /// <summary>All rows <see cref="Held"/>.</summary>
    public KeyRange AllHeld => KeyRange.OfPrefix(RowKey.Create(HeldTable, hash, [1]));

    /// <summary>All rows <see cref="Letter"/>.</summary>
    public KeyRange AllLetters => KeyRange.OfPrefix(RowKey.Create(LetterTable, hash, [0]));

    /// <summary>All rows <see cref="LetterEntry"/>.</summary>
    public KeyRange AllLetterEntries => KeyRange.OfPrefix(RowKey.Create(LetterEntryTable, hash, [0]));

    /// <summary>All rows <see cref="Index"/>, by stream.</summary>
    public KeyRange AllIndexes =>
        new(RowKey.Create(IndexTable, hash, [0]), RowKey.Create(IndexTable, hash, [byte.MaxValue]));

    /// <summary>The keys of a queue among a number of queues.</summary>
    public static QueueKeys Of(int queue, int queues) =>
        new((uint)(((queue * SlotMap.Count) + queues - 1) / queues) << RowKey.SlotShift);

    /// <summary>The queue of a stream among a number of queues.</summary>
    public static int QueueOf(StreamId stream, int queues) =>
        (int)(XxHash64.HashToUInt64(stream.FullKey.Span, seed: stream.Namespace.Length) % (ulong)queues);

    /// <summary>Whether a key is a queue's <see cref="Head"/>.</summary>
    public static bool IsHead(ReadOnlySpan<byte> key) => key is [OwnTable, _, _, _, _, StoredTags.QueueParts.Head];

    /// <summary>The number at the end of a key.</summary>
    public static long NumberOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadInt64BigEndian(key[^sizeof(long)..]);

    /// <summary>A number as it is in keys, and in rows that hold nothing else.</summary>
    public static byte[] BytesOf(long number)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, number);
        return bytes;
    }

    /// <summary>A <see cref="QueueEntry"/>.</summary>
    public byte[] Entry(long number) => RowKey.Create(EntryTable, hash, BytesOf(number));

    /// <summary>The gap that ends before a number (<see cref="QueueSequenceGaps"/>).</summary>
    public byte[] Gap(long end) => RowKey.Create(GapTable, hash, BytesOf(end));

    /// <summary>The gap in which a number is, if any, and all later ones.</summary>
    public KeyRange GapsAfter(long number) => new(Gap(number + 1), Gap(long.MaxValue));

    /// <summary>An empty row which says that an entry has events of a stream.</summary>
    public byte[] Index(ReadOnlySpan<byte> stream, long number) =>
        RowKey.Create(
            IndexTable,
            hash,
            [(byte)(stream.Length >> 8), (byte)(stream.Length & 0xFF), .. stream, .. BytesOf(number)]
        );

    /// <summary>Of a stream's last entry that was deleted: how many events it had, and its number.</summary>
    public byte[] Deleted(ReadOnlySpan<byte> stream) => RowKey.Create(DeletedTable, hash, stream);

    /// <summary>
    /// The reverse of <see cref="Deleted"/>: the stream for a number, so that the oldest can be found.
    /// </summary>
    public byte[] DeletedOrder(long number) => RowKey.Create(DeletedOrderTable, hash, BytesOf(number));

    /// <summary>A <see cref="LaggingStreamRow"/>.</summary>
    public byte[] Held(ReadOnlySpan<byte> stream) => RowKey.Create(HeldTable, hash, [1, .. stream]);

    /// <summary>The number from which a stream is open (<see cref="CheckpointRows"/>).</summary>
    public byte[] Open(ReadOnlySpan<byte> stream) => RowKey.Create(OpenTable, hash, [1, .. stream]);

    /// <summary>The reverse of <see cref="Open"/>. Its value is the length of the stream's namespace.</summary>
    public byte[] OpenOrder(long number, ReadOnlySpan<byte> stream) =>
        RowKey.Create(OpenOrderTable, hash, [.. BytesOf(number), .. stream]);

    /// <summary>The rows <see cref="OpenOrder"/> from a number on.</summary>
    public KeyRange OpenFrom(long number) => new(OpenOrder(number, []), OpenOrder(long.MaxValue, []));

    /// <summary>A released <see cref="LaggingStreamRow"/>, by the number of its oldest entry.</summary>
    public byte[] Released(long number) => RowKey.Create(ReleasedTable, hash, BytesOf(number));

    /// <summary>The rows <see cref="Released"/> of a range, whose end is exclusive.</summary>
    public KeyRange ReleasedBetween(long from, long to) => new(Released(from), Released(to));

    /// <summary>The <see cref="SkippedEvents"/> of an entry.</summary>
    public byte[] Skips(long number) => RowKey.Create(SkipTable, hash, BytesOf(number));

    /// <summary>The <see cref="DeliveryFailure"/> that has made an event a dead letter.</summary>
    public byte[] Letter(DeliveryId id) => RowKey.Create(LetterTable, hash, [0, .. id.Encode()]);

    /// <summary>The <see cref="QueueEntry"/> with a dead letter's event.</summary>
    public byte[] LetterEntry(DeliveryId id) => RowKey.Create(LetterEntryTable, hash, [0, .. id.Encode()]);
}
