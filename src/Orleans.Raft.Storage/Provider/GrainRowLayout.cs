using Orleans.Configuration;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Moves;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <summary>The slots of a provider's rows. A key does not contain its slot, so it is hashed again.</summary>
internal sealed class GrainRowLayout(string serviceId, GroupOrigin origin) : IRowLayout
{
    /// <inheritdoc/>
    public int SlotOf(ReadOnlySpan<byte> key) =>
        key is [StoredTags.StateRows.MoveGate] or [StoredTags.StateRows.PurgeFence, ..] ? IRowLayout.Shared
        : !MoveRows.IsOfStates(key[0]) && !IsPiece(key) ? IndexRowKeys.SlotOf(key) ?? OutboxKeys.SlotOf(key)
        : !RecordKey.TryParse(key[1..], out var grain, out var state) ? IRowLayout.Stays
        : key[1..].SequenceEqual(FamilyMetadata.UnmarkedKey) ? IRowLayout.Shared
        : GrainSlot.Of(origin.SlotRule, serviceId, origin.Id.Name, grain, state);

    /// <inheritdoc/>
    public bool IsBackedUp(ReadOnlySpan<byte> key) =>
        RecordRow.IsRecord(key) || key[0] == OutboxKeys.Events.From.Span[0];

    /// <inheritdoc/>
    public bool IsPiece(ReadOnlySpan<byte> key) => BaseRow.IsBase(key);

    /// <inheritdoc/>
    public byte[] WholeOf(StateRow row, RowLookup pieces) =>
        RecordRow.HasBase(row)
            ? RecordRow.Encode(
                BaseRow.Join(RecordRow.Decode(row.Value), row.Key.AsSpan(1), pieces) with
                {
                    BaseBytes = 0,
                }
            )
            : row.Value;

    /// <inheritdoc/>
    public int GrowthOf(StateRow row) =>
        RecordRow.IsRecord(row.Key) ? Math.Max(0, RecordRow.Decode(row.Value).PageBytes - row.Value.Length) : 0;

    /// <inheritdoc/>
    public string? WhyIncomplete(StateRow row) =>
        RecordRow.IsRecord(row.Key) && RecordRow.LacksPayload(row.Value)
            ? $"its payload is in the storage that {nameof(RaftGrainStorageOptions.BackingStorageName)} once named"
            : null;
}
