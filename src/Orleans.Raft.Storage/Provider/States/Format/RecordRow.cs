using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Rows of a group in the silo's state store. Key: a byte for the kind of row, then for a record its
/// <see cref="RecordKey"/>. A record's row, format 1, little-endian: format byte, flags byte (bit 0 exists, bit 1 the
/// payload is here), version (20), operation (16), checksum (8), payload. Format 2 is for a state that is indexed, and has
/// its <see cref="StateIndexKeys"/> (4 + n) before the payload. Format 3 has the index keys, and then the id (8) and
/// length (4) of the <see cref="BaseRow"/> with which the payload begins.
/// </summary>
internal static class RecordRow
{
    private const byte RecordPrefix = StoredTags.StateRows.Record;
    private const byte FormatWithIndexKeys = 2;
    private const byte FormatWithBase = 3;
    private const byte ExistsFlag = 1;
    private const byte PayloadFlag = 2;
    private const int HeaderSize = 2 + RecordVersion.Size + OperationId.Size + sizeof(ulong);

    /// <summary>Key of a record's row.</summary>
    public static byte[] KeyOf(ReadOnlySpan<byte> recordKey) => [RecordPrefix, .. recordKey];

    /// <summary>Writes that key into a span, which has a byte more than the record's key.</summary>
    public static void WriteKey(Span<byte> into, ReadOnlySpan<byte> recordKey)
    {
        into[0] = RecordPrefix;
        recordKey.CopyTo(into[1..]);
    }

    /// <summary>Key of a record's row, from two parts: grain type with state name, and the grain's key.</summary>
    public static byte[] KeyOf(ReadOnlySpan<byte> kind, ReadOnlySpan<byte> grainKey) =>
        [RecordPrefix, .. kind, .. grainKey];

    /// <summary>Whether a row is a record's.</summary>
    public static bool IsRecord(ReadOnlySpan<byte> rowKey) => rowKey[0] == RecordPrefix;

    /// <summary>The rows of records, from a row's key on.</summary>
    public static IEnumerable<StateRow> Scan(IStateReader rows, byte[] from) =>
        rows.Scan(from).TakeWhile(static row => IsRecord(row.Key));

    /// <summary>The record of a row's key; null where there is none.</summary>
    public static GrainRecord? Find(IStateReader rows, byte[] rowKey) =>
        rows.Get(rowKey) is { } row ? Decode(row) : null;

    /// <summary>
    /// A row's record for a listing; null for a cleared state, and for the key after which the page begins.
    /// </summary>
    public static GrainRecord? Listed(StateRow row, ReadOnlyMemory<byte> after) =>
        Decode(row.Value) is { Exists: true } record && !RecordKeyOf(row.Key).Span.SequenceEqual(after.Span)
            ? record
            : null;

    /// <summary>The record's key in its row's key.</summary>
    public static ReadOnlyMemory<byte> RecordKeyOf(byte[] rowKey) => rowKey.AsMemory(1);

    /// <summary>Whether a row is of a state that exists, and whose payload is kept elsewhere.</summary>
    public static bool LacksPayload(ReadOnlySpan<byte> row) => (row[1] & (ExistsFlag | PayloadFlag)) == ExistsFlag;

    /// <summary>Whether a row is a record's, and has only the end of its payload.</summary>
    public static bool HasBase(StateRow row) => row is { Key: [RecordPrefix, ..], Value: [FormatWithBase, ..] };

    /// <summary>Encodes a record, with its payload or without.</summary>
    public static byte[] Encode(in GrainRecord record, bool withPayload = true)
    {
        var bytes = new byte[HeadSizeOf(record) + (withPayload ? record.Payload.Length : 0)];
        Write(bytes, record, withPayload);
        return bytes;
    }

    /// <summary>Stores a record as a row. A short one needs no array.</summary>
    public static void Put(IScannedRows rows, ReadOnlySpan<byte> rowKey, in GrainRecord record)
    {
        var size = HeadSizeOf(record) + record.Payload.Length;
        if (size > StateBatch.ShortBytes)
        {
            rows.Put(rowKey, Encode(record));
            return;
        }

        Span<byte> bytes = stackalloc byte[size];
        Write(bytes, record, withPayload: true);
        rows.PutCopy(rowKey, bytes);
    }

    /// <summary>Decodes a row; the payload is a slice of it, and empty where it is kept elsewhere.</summary>
    /// <exception cref="NotSupportedException">A newer release wrote it.</exception>
    public static GrainRecord Decode(byte[] bytes) =>
        TryDecode(bytes)
        ?? throw new NotSupportedException(
            $"A record's row has {bytes.Length} bytes and format {bytes.FirstOrDefault()}; this release reads formats "
                + $"up to {FormatWithBase}. Upgrade this silo."
        );

    /// <summary>Decodes a row; null if this release can't.</summary>
    public static GrainRecord? TryDecode(ReadOnlyMemory<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var format = reader.Byte();
        var flags = reader.Byte();
        var version = reader.Version();
        var operation = reader.Operation();
        var checksum = reader.UInt64();
        var indexKeys = format >= FormatWithIndexKeys ? reader.Bytes() : default;
        var (baseId, baseBytes) = format == FormatWithBase ? (reader.UInt64(), reader.Int32()) : default;
        var record = new GrainRecord(version, operation, (flags & ExistsFlag) != 0, checksum, reader.Rest())
        {
            IndexKeys = indexKeys,
            BaseId = baseId,
            BaseBytes = baseBytes,
        };
        return format is GrainCommand.Format or FormatWithIndexKeys or FormatWithBase && reader.IsAtEnd ? record : null;
    }

    private static int HeadSizeOf(in GrainRecord record) => HeaderSize + IndexKeysSizeOf(record) + LinkSizeOf(record);

    private static int LinkSizeOf(in GrainRecord record) => record.BaseBytes > 0 ? sizeof(ulong) + sizeof(int) : 0;

    private static int IndexKeysSizeOf(in GrainRecord record) =>
        record.IndexKeys.IsEmpty && LinkSizeOf(record) == 0 ? 0 : sizeof(int) + record.IndexKeys.Length;

    private static void Write(Span<byte> bytes, in GrainRecord record, bool withPayload)
    {
        var link = LinkSizeOf(record);
        var indexKeys = IndexKeysSizeOf(record);
        var writer = new ByteWriter(bytes);
        var unlinkedFormat = indexKeys == 0 ? GrainCommand.Format : FormatWithIndexKeys;
        writer.Byte(link > 0 ? FormatWithBase : unlinkedFormat);
        writer.Byte((byte)((record.Exists ? ExistsFlag : 0) | (withPayload ? PayloadFlag : 0)));
        writer.Version(record.Version);
        writer.Operation(record.Operation);
        writer.UInt64(record.Checksum);
        if (indexKeys > 0)
        {
            writer.Bytes(record.IndexKeys.Span);
        }

        if (link > 0)
        {
            writer.UInt64(record.BaseId);
            writer.Int32(record.BaseBytes);
        }

        if (withPayload)
        {
            writer.Rest(record.Payload.Span);
        }
    }
}
