using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// The beginning of a record's payload, in a row of its own, so that a write can replace only the rest
/// (docs/safety/states.md#patches). Its key is the record's under another tag, and its value an id (8) and the
/// bytes. No command reads it, and no answer has one piece without the other.
/// </summary>
internal static class BaseRow
{
    private const byte Tag = StoredTags.StateRows.Base;

    public static bool IsBase(ReadOnlySpan<byte> rowKey) => rowKey[0] == Tag;

    /// <summary>Stores the base that an accepted command brings, or deletes the one that it gives up.</summary>
    public static void Apply(IScannedRows rows, in GrainCommand command, in GrainRecord? replaced)
    {
        if (command.Base is { IsNew: true } part)
        {
            var row = new byte[sizeof(ulong) + part.Bytes];
            var writer = new ByteWriter(row);
            writer.UInt64(part.Id);
            writer.Rest(command.Payload.Span[..part.Bytes]);
            rows.Put([Tag, .. command.Key.Span], row);
        }
        else if (command.Base is null && replaced is { BaseBytes: > 0 and var bytes })
        {
            rows.Delete([Tag, .. command.Key.Span], bytes);
        }
    }

    /// <summary>
    /// The record with its whole payload. It is unchanged if the rows lack its base, because they are of a later moment
    /// or damaged, and then fails its checksum.
    /// </summary>
    public static GrainRecord Join(in GrainRecord record, ReadOnlySpan<byte> recordKey, RowLookup find) =>
        record.BaseBytes > 0 && find([Tag, .. recordKey]) is { } row && new ByteReader(row).UInt64() == record.BaseId
            ? record with
            {
                Payload = (byte[])[.. row.AsSpan(sizeof(ulong)), .. record.Payload.Span],
                BaseBytes = 0,
            }
            : record;

    /// <summary>The record of a row's key with its whole payload, both as of now; null where there is none.</summary>
    public static GrainRecord? FindJoined(GenerationRows rows, byte[] rowKey) =>
        rows.AtOneMoment<GrainRecord?>(now =>
            RecordRow.Find(now, rowKey) is { } record ? Join(record, rowKey.AsSpan(1), now.Get) : null
        );
}
