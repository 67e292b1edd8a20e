using System.Collections.Frozen;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>The rows whose keys begin with one byte. Rows of a kind that is not declared stay behind in a split.</summary>
/// <param name="Tag">That byte.</param>
/// <param name="SlotOf">Tells the slot from a key. Null if the rest of the key is that of a state.</param>
internal sealed record RowKind(byte Tag, Func<ReadOnlySpan<byte>, int>? SlotOf = null)
{
    /// <summary>Whether backups have these rows.</summary>
    public bool IsBackedUp { get; init; }

    /// <summary>
    /// Whether they are few, rarely change, and vouch for other rows. Queries may cache them, and a group with an
    /// incomplete copy deletes them.
    /// </summary>
    public bool IsDefinition { get; init; }

    /// <summary>Rows that both groups of a split need.</summary>
    public static RowKind Shared(byte tag) => new(tag, static _ => IRowLayout.Shared);
}

/// <summary>The slots of a provider's rows. The key of a state does not contain its slot, so it is hashed again.</summary>
internal sealed class GrainRowLayout(string serviceId, GroupOrigin origin, FrozenDictionary<byte, RowKind> kinds)
    : IRowLayout
{
    /// <summary>The rows of the states themselves.</summary>
    public static RowKind[] RowKinds { get; } =
    [new(StoredTags.StateRows.Record) { IsBackedUp = true }, new(StoredTags.StateRows.Base)];

    /// <summary>The ranges of the kinds with <see cref="RowKind.IsDefinition"/>.</summary>
    public IEnumerable<KeyRange> Definitions =>
        kinds.Values.Where(static kind => kind.IsDefinition).Select(static kind => KeyRange.OfPrefix([kind.Tag]));

    /// <summary>The kind of a row; null if it is not declared.</summary>
    public RowKind? KindOf(ReadOnlySpan<byte> key) =>
        key is [var tag, ..] && kinds.TryGetValue(tag, out var kind) ? kind : null;

    /// <inheritdoc/>
    public int SlotOf(ReadOnlySpan<byte> key)
    {
        if (KindOf(key) is not { } kind)
        {
            return IRowLayout.Stays;
        }

        if (kind.SlotOf is { } slotOf)
        {
            return slotOf(key);
        }

        if (!RecordKey.TryParse(key[1..], out var grain, out var state))
        {
            return IRowLayout.Stays;
        }

        if (key[1..].SequenceEqual(FamilyMetadata.UnmarkedKey))
        {
            return IRowLayout.Shared;
        }

        return GrainSlot.Of(origin.SlotRule, serviceId, origin.Id.Name, grain, state);
    }

    /// <inheritdoc/>
    public bool IsBackedUp(ReadOnlySpan<byte> key) => KindOf(key) is { IsBackedUp: true };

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
            ? "its payload is in the storage that BackingStorageName once named"
            : null;
}
