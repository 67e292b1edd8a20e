using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>A group's result on a command or query for an index.</summary>
internal enum IndexReadResult : byte
{
    /// <summary>The query was answered, or the command was applied as far as it still could be.</summary>
    Done = 1,

    /// <summary>The group owns no slots yet.</summary>
    NotOwned = 2,

    /// <summary>The group lacks the index, or the query needs it complete and it is not.</summary>
    NotReady = 3,

    /// <summary>More states are pending than a page may have.</summary>
    TooManyPending = 4,

    /// <summary>An entry's state does not have the entry's index key.</summary>
    Damaged = 5,

    /// <summary>The bytes are no command.</summary>
    Malformed = 6,

    /// <summary>The group can't list the states that have an open transaction, so its entries give no totals.</summary>
    NeedsStates = 7,
}

/// <summary>A state in an <see cref="IndexPage"/>.</summary>
/// <param name="Position">That of its entry, or for <see cref="IndexReadKind.States"/> the grain's key.</param>
/// <param name="Record">Its record. It has index keys only for <see cref="IndexReadKind.States"/>.</param>
/// <param name="IsUnconfirmed">The entry is not known to agree with this version of the record.</param>
internal sealed record IndexedRecord(ReadOnlyMemory<byte> Position, GrainRecord Record, bool IsUnconfirmed = false)
{
    /// <summary>False if the query has wanted only its position.</summary>
    public bool HasRecord => Record.Version != default;
}

/// <summary>
/// The answer to a command or query for an index, all of it as of one moment. Little-endian: format byte, result byte,
/// slots (2 + 2), count (4), next (4 + n), the number of definitions (4) and each of them (4 + n), then the records and
/// the pending ones. Both are a number (4), and of each: position (4 + n), version (20), operation (16), checksum (8),
/// payload (4 + n), index keys (4 + n), and a byte that is 1 if it is unconfirmed. A page with totals ends with its
/// view (16) and them.
/// </summary>
/// <param name="Result">What the group has decided.</param>
/// <param name="Slots">The slots that the group owns, unless the result says that it has none.</param>
internal sealed record IndexPage(IndexReadResult Result, SlotRange Slots = default)
{
    /// <summary>The most pending states that a page has.</summary>
    public const int MaxPending = 4096;

    /// <summary>The size from which no further pending state fits.</summary>
    public const int MaxPendingBytes = 4 << 20;

    private const byte Format = StoredTags.StateMessageTags.IndexPage;
    private const int HeaderSize = 2 + (2 * sizeof(ushort)) + (5 * sizeof(int));
    private const int ViewSize = 16;
    private const int RecordSize = RecordVersion.Size + OperationId.Size + sizeof(ulong) + (3 * sizeof(int)) + 1;

    /// <summary>The definitions that were asked for, or that of a command's index, or that of an index that is not ready.</summary>
    public IReadOnlyList<StoredIndex> Indexes { get; init; } = [];

    /// <summary>In the query's order of positions.</summary>
    public IReadOnlyList<IndexedRecord> Records { get; init; } = [];

    /// <summary>
    /// All of the group's pending states, whatever the range is. Beside totals, also the states that those leave out
    /// because of an open transaction.
    /// </summary>
    public IReadOnlyList<IndexedRecord> Pending { get; init; } = [];

    /// <summary>The number of entries, for <see cref="IndexReadKind.Count"/>.</summary>
    public int Count { get; init; }

    /// <summary>The encoded <see cref="IndexTotals"/>, for <see cref="IndexReadKind.Totals"/>.</summary>
    public ReadOnlyMemory<byte> Totals { get; init; }

    /// <summary>The view that the replica holds for the rest of those totals; empty if it holds none.</summary>
    public Guid View { get; init; }

    /// <summary>Where the next page begins; empty if this is the last.</summary>
    public ReadOnlyMemory<byte> Next { get; init; }

    /// <summary>The only definition; null if the group lacks the index.</summary>
    public StoredIndex? Index => Indexes is [var only] ? only : null;

    /// <summary>Decodes a page; its records are slices of <paramref name="bytes"/>.</summary>
    /// <exception cref="RaftException">The bytes are not a page, or the group could not read the command.</exception>
    public static IndexPage Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes)
    {
        SplitCodec.TryUnlabel(ref bytes, out _);
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var result = (IndexReadResult)reader.Byte();
        var page = new IndexPage(result, new SlotRange(reader.UInt16(), reader.UInt16()))
        {
            Count = reader.Int32(),
            Next = reader.Bytes(),
            Indexes = ReadIndexes(ref reader, out var areKnown),
            Records = ReadRecords(ref reader),
            Pending = ReadRecords(ref reader),
        };
        if (!reader.IsAtEnd)
        {
            page = page with { View = reader.Guid(), Totals = reader.Rest() };
        }

        var isResult = Enum.IsDefined(result) && result is not IndexReadResult.Malformed;
        return reader.IsAtEnd && areKnown && format == Format && isResult
            ? page
            : throw new RaftException(
                $"Group {group} answered {bytes.Length} bytes of format {format} with result {(byte)result} to a "
                    + $"request for an index; expected format {Format}. Do all silos run the same release?"
            );
    }

    public byte[] Encode()
    {
        var indexes = Indexes.Select(static index => index.Encode()).ToArray();
        var size = HeaderSize + Next.Length + indexes.Sum(static index => sizeof(int) + index.Length);
        size += Totals.IsEmpty ? 0 : ViewSize + Totals.Length;
        var bytes = new byte[size + Records.Sum(SizeOf) + Pending.Sum(SizeOf)];
        var writer = new ByteWriter(bytes);
        writer.Byte(Format);
        writer.Byte((byte)Result);
        writer.UInt16(Slots.First);
        writer.UInt16(Slots.Last);
        writer.Int32(Count);
        writer.Bytes(Next.Span);
        writer.Int32(indexes.Length);
        foreach (var index in indexes)
        {
            writer.Bytes(index);
        }

        Write(ref writer, Records);
        Write(ref writer, Pending);
        if (!Totals.IsEmpty)
        {
            writer.Guid(View);
            writer.Rest(Totals.Span);
        }

        return bytes;
    }

    private static int SizeOf(IndexedRecord one) =>
        RecordSize + one.Position.Length + one.Record.Payload.Length + one.Record.IndexKeys.Length;

    private static void Write(ref ByteWriter writer, IReadOnlyList<IndexedRecord> records)
    {
        writer.Int32(records.Count);
        foreach (var (position, record, isUnconfirmed) in records)
        {
            writer.Bytes(position.Span);
            writer.Version(record.Version);
            writer.Operation(record.Operation);
            writer.UInt64(record.Checksum);
            writer.Bytes(record.Payload.Span);
            writer.Bytes(record.IndexKeys.Span);
            writer.Byte(isUnconfirmed ? (byte)1 : (byte)0);
        }
    }

    private static List<StoredIndex> ReadIndexes(ref ByteReader reader, out bool areKnown)
    {
        var indexes = new List<StoredIndex>();
        var count = reader.Int32();
        while (indexes.Count < count && StoredIndex.TryDecode(reader.Bytes()) is { } index)
        {
            indexes.Add(index);
        }

        areKnown = indexes.Count == count;
        return indexes;
    }

    private static List<IndexedRecord> ReadRecords(ref ByteReader reader)
    {
        var records = new List<IndexedRecord>();
        for (var count = reader.Int32(); records.Count < count && !reader.IsBroken; )
        {
            var position = reader.Bytes();
            var record = new GrainRecord(reader.Version(), reader.Operation(), true, reader.UInt64(), reader.Bytes())
            {
                IndexKeys = reader.Bytes(),
            };
            records.Add(new IndexedRecord(position, record, reader.Byte() == 1));
        }

        return records;
    }
}
