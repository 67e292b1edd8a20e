using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>A record with its key.</summary>
internal readonly record struct KeyedRecord(ReadOnlyMemory<byte> Key, GrainRecord Record);

/// <summary>
/// A page of existing records. Format 1, little-endian: format byte, result byte (<see cref="GrainResult.Read"/>),
/// last-page byte, number of records (4), and for each key (4 + n), version (20), operation (16), checksum (8), payload
/// (4 + n). Where the page ends among cleared records, the key up to which it looked follows.
/// </summary>
/// <param name="Records">The records, in the order of their keys.</param>
/// <param name="IsLast">True when no record follows.</param>
/// <param name="Passed">Key of the cleared record at which the page ends; empty if it ends with its last
/// record.</param>
internal sealed record GrainPage(IReadOnlyList<KeyedRecord> Records, bool IsLast, ReadOnlyMemory<byte> Passed = default)
{
    /// <summary>
    /// Maximum number of cleared records that one page skips. They don't count toward the page's size, and a replica
    /// must not scan millions of them in one query.
    /// </summary>
    public const int MaxRows = 4096;

    private const int HeaderSize = 3 + sizeof(int);
    private const int RecordSize = RecordVersion.Size + OperationId.Size + sizeof(ulong) + (2 * sizeof(int));

    /// <summary>The key after which the next page begins.</summary>
    public ReadOnlyMemory<byte> End => !Passed.IsEmpty || Records.Count == 0 ? Passed : Records[^1].Key;

    /// <summary>Lists a provider's records in the order of their keys.</summary>
    /// <param name="owners">Its groups.</param>
    /// <param name="pageBytes">The size of a page.</param>
    /// <param name="options">How pages are read.</param>
    /// <param name="isBeyond">Tells the keys after which no further page is read.</param>
    public static SlotListing<KeyedRecord> ListingOf(
        SlotOwners owners,
        int pageBytes,
        RaftReadOptions options,
        Func<ReadOnlyMemory<byte>, bool>? isBeyond = null
    ) =>
        new(
            owners,
            after => GrainQuery.List(after, pageBytes).Encode(),
            (group, bytes) =>
            {
                var page = Decode(group, bytes);
                return new(page.Records, page.End, page.IsLast || isBeyond?.Invoke(page.End) is true);
            },
            static item => item.Key
        )
        {
            Options = options,
        };

    /// <summary>Encodes the page, behind so many bytes that the caller must fill.</summary>
    public byte[] Encode(int before = 0)
    {
        var records = Records.Sum(item => RecordSize + item.Key.Length + item.Record.Payload.Length);
        var bytes = GC.AllocateUninitializedArray<byte>(before + HeaderSize + records + Passed.Length);
        var writer = new ByteWriter(bytes.AsSpan(before));
        writer.Byte(GrainCommand.Format);
        writer.Byte((byte)GrainResult.Read);
        writer.Byte(IsLast ? (byte)1 : (byte)0);
        writer.Int32(Records.Count);
        foreach (var (key, record) in Records)
        {
            writer.Bytes(key.Span);
            writer.Version(record.Version);
            writer.Operation(record.Operation);
            writer.UInt64(record.Checksum);
            writer.Bytes(record.Payload.Span);
        }

        writer.Rest(Passed.Span);
        return bytes;
    }

    /// <summary>Decodes a page; keys and payloads are slices of <paramref name="bytes"/>.</summary>
    /// <exception cref="RaftException">The bytes are not a page.</exception>
    public static GrainPage Decode(RaftGroupId group, ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var result = (GrainResult)reader.Byte();
        var isLast = reader.Byte() == 1;
        var count = reader.Int32();
        var records = new List<KeyedRecord>();
        for (var i = 0; i < count && !reader.IsBroken; i++)
        {
            var key = reader.Bytes();
            var record = new GrainRecord(reader.Version(), reader.Operation(), true, reader.UInt64(), reader.Bytes());
            records.Add(new KeyedRecord(key, record));
        }

        var passed = reader.Rest();
        if (!reader.IsAtEnd || format != GrainCommand.Format || result is not GrainResult.Read)
        {
            throw new RaftException(
                $"Group {group} answered {bytes.Length} bytes of format {format} with result {(byte)result} to a "
                    + $"listing; expected format {GrainCommand.Format}."
            );
        }

        return new GrainPage(records, isLast, passed);
    }
}
