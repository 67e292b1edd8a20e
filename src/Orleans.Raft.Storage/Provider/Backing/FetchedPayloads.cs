using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Payloads that a rebuild has fetched and that are too large for the backing storage. Only a batch may change a
/// state's row, so each payload is stored as a replica-local note until the state is written again
/// (docs/safety.md#backing-rows).
/// </summary>
internal static class FetchedPayloads
{
    // Other notes begin with 1 (WholeNote) and 2 (kept for exports).
    private const byte Prefix = 3;

    /// <summary>The record in a row's note, whatever its version; null if the row has no note.</summary>
    public static GrainRecord? Find(ReplicaPlace place, byte[] rowKey) =>
        place.Rows.GetNote([Prefix, .. rowKey]) is { } note ? RecordRow.Decode(note) : null;

    /// <summary>The record with its payload, if the note has this version and is intact; otherwise null.</summary>
    public static GrainRecord? Fill(ReplicaPlace place, byte[] rowKey, in GrainRecord record) =>
        Find(place, rowKey) is { IsComplete: true } noted && noted.Version == record.Version ? noted : null;

    /// <summary>Stores a record and its payload in the row's note.</summary>
    public static ValueTask PutAsync(ReplicaPlace place, byte[] rowKey, in GrainRecord record) =>
        place.Rows.NoteAsync([Prefix, .. rowKey], RecordRow.Encode(record));

    /// <summary>Drops a row's note.</summary>
    public static ValueTask DeleteAsync(ReplicaPlace place, byte[] rowKey) =>
        place.Rows.NoteAsync([Prefix, .. rowKey], null);
}
