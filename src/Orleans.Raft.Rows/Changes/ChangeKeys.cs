using System.Buffers.Binary;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// The keys of <see cref="ChangeRecords"/>, which must never change. They begin with 0, so no listing or export meets them.
/// A change record's key is 0, 4, its era (4, big-endian) and the key of the changed row.
/// </summary>
internal static class ChangeKeys
{
    private const byte ChangeRecordTable = StoredTags.OwnRows.ChangeRecord;
    private const int RememberHeader = 2 + sizeof(uint);

    /// <summary>The row with the group's eras. It sorts before the others.</summary>
    public static byte[] Eras { get; } = [StoredTags.GroupRows.Own, StoredTags.OwnRows.ChangeEras];

    /// <summary>The row with the key before which no change record is left to be deleted.</summary>
    public static byte[] Swept { get; } = [StoredTags.GroupRows.Own, StoredTags.OwnRows.ChangesSwept];

    public static byte[] ChangeRecordOf(uint era, ReadOnlySpan<byte> key)
    {
        var changeRecord = new byte[RememberHeader + key.Length];
        changeRecord[1] = ChangeRecordTable;
        BinaryPrimitives.WriteUInt32BigEndian(changeRecord.AsSpan(2), era);
        key.CopyTo(changeRecord.AsSpan(RememberHeader));
        return changeRecord;
    }

    /// <summary>The key of the row that a change record is about.</summary>
    public static ReadOnlySpan<byte> RowOf(ReadOnlySpan<byte> changeRecord) => changeRecord[RememberHeader..];

    /// <summary>A family's layout with these rows: a split moves each change record with its row, and copies the eras.</summary>
    public static IRowLayout AddTo(IRowLayout layout) => new Layout(layout);

    private sealed class Layout(IRowLayout family) : IRowLayout
    {
        public int SlotOf(ReadOnlySpan<byte> key)
        {
            if (key is [0, ChangeRecordTable, ..])
            {
                return family.SlotOf(RowOf(key));
            }

            return key.SequenceEqual(Eras) ? IRowLayout.Shared : family.SlotOf(key);
        }

        public byte[]? Seek(ReadOnlySpan<byte> key, SlotRange slots) => key[0] == 0 ? null : family.Seek(key, slots);

        public string? WhyIncomplete(StateRow row) => family.WhyIncomplete(row);

        public bool IsPiece(ReadOnlySpan<byte> key) => family.IsPiece(key);

        public byte[] WholeOf(StateRow row, RowLookup pieces) => family.WholeOf(row, pieces);
    }
}
