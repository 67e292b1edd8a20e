using System.Buffers.Binary;
using Google.Protobuf;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Reads the pages of a split. The source's <b>change records</b> of changed rows are rows themselves, whose keys are
/// 255, the round (4, big-endian) and the changed row's key. They sort after all other rows and by round, so one cursor
/// passes over the rows and then over each round. A page for a change record has the row as it is now, which is at
/// least as new as the end of that round. Only closed rounds are read, so no change record is ever added behind the cursor.
/// </summary>
/// <param name="rows">The group's rows, as of one moment.</param>
/// <param name="layout">Tells their slots.</param>
/// <param name="pageBytes">The size of a page, which has one row at least.</param>
internal sealed class SplitPages(GenerationRows rows, IRowLayout layout, int pageBytes)
{
    private const byte ChangeRecordPrefix = StoredTags.GroupRows.SplitChangeRecord;
    private const int RememberHeader = 1 + sizeof(uint);

    // What a row takes in a page beside its key and value.
    private const int RowOverhead = 16;

    // A page also ends when it has looked at so many times its size, of which it may have taken nothing.
    private const int LookFactor = 8;

    private static readonly byte[] FirstRow = ChangeKeys.Eras;
    private static readonly byte[] FirstChangeRecord = [ChangeRecordPrefix];

    private readonly SplitPage _page = new();
    private long _taken;
    private long _seen;

    /// <summary>The key of the change record that a row has changed in a round.</summary>
    public static byte[] ChangeRecordOf(uint round, ReadOnlySpan<byte> key)
    {
        var changeRecord = new byte[RememberHeader + key.Length];
        changeRecord[0] = ChangeRecordPrefix;
        BinaryPrimitives.WriteUInt32BigEndian(changeRecord.AsSpan(1), round);
        key.CopyTo(changeRecord.AsSpan(RememberHeader));
        return changeRecord;
    }

    /// <summary>Whether a row is a change record.</summary>
    public static bool IsChangeRecord(ReadOnlySpan<byte> key) => key is [ChangeRecordPrefix, ..];

    /// <summary>Whether the target of a split gets a row that has this slot.</summary>
    public static bool IsCopied(int slot, SplitProgress progress) =>
        slot == IRowLayout.Shared || (slot >= progress.First && slot <= progress.Last);

    /// <summary>The source's page that begins at a cursor.</summary>
    public SplitPage ReadRows(SplitProgress progress, ByteString from)
    {
        if (!IsChangeRecord(from.Span))
        {
            Scan(SlotRange.Of(progress.First, progress.Last), from, (row, slot) =>
                TryAdd(row, IsCopied(slot, progress) ? CopyOf(row.Key, row.Value) : null)
            );
            return EndAt(FirstChangeRecord);
        }

        var isSealed = progress.Stage is SplitStage.Sealed;
        var end = ChangeRecordOf(isSealed ? uint.MaxValue : progress.Round, []);
        if (from.Span.SequenceCompareTo(end) < 0)
        {
            OwnedSlotRows.ScanOf(rows)(from.Memory, end, changeRecord =>
            {
                var key = changeRecord.Key[RememberHeader..];
                return TryAdd(changeRecord, IsCopied(layout.SlotOf(key), progress) ? CopyOf(key, rows.Get(key)) : null);
            });
        }

        _page.IsLast = _page.Next.IsEmpty && isSealed;
        _page.IsCaughtUp = _page.Next.IsEmpty && !isSealed;
        return EndAt(end);
    }

    /// <summary>The keys of the rows of some slots, and then of the change records, from a cursor on.</summary>
    public SplitPage ReadLeftovers(SlotRange slots, ByteString from)
    {
        if (!IsChangeRecord(from.Span))
        {
            Scan(slots, from, (row, slot) => TryAdd(row, slots.Contains(slot) ? KeyOf(row) : null));
            return EndAt(FirstChangeRecord);
        }

        OwnedSlotRows.ScanOf(rows)(from.Memory, default, changeRecord => TryAdd(changeRecord, KeyOf(changeRecord)));
        _page.IsLast = _page.Next.IsEmpty;
        return _page;
    }

    private static SplitRow KeyOf(StateRow row) =>
        new() { Key = UnsafeByteOperations.UnsafeWrap(row.Key), Size = row.Value.Length };

    private void Scan(SlotRange slots, ByteString from, Func<StateRow, int, bool> wantsMore) =>
        OwnedSlotRows.Scan(
            OwnedSlotRows.ScanOf(rows),
            layout,
            slots,
            new KeyRange(from.IsEmpty ? FirstRow : from.Memory, FirstChangeRecord),
            wantsMore
        );

    // A recovery may cut the copy short after any page, so no row of it may depend on another one.
    private SplitRow? CopyOf(byte[] key, byte[]? value)
    {
        if (layout.IsPiece(key))
        {
            return null;
        }

        var copy = new SplitRow { Key = UnsafeByteOperations.UnsafeWrap(key) };
        if (value is not null)
        {
            copy.Value = layout.WhyIncomplete(new StateRow(key, value)) is { } reason
                ? throw new InvalidOperationException($"A row can't be copied: {reason}.")
                : UnsafeByteOperations.UnsafeWrap(layout.WholeOf(new StateRow(key, value), rows.Get));
        }

        return copy;
    }

    // False if the page ends before the row.
    private bool TryAdd(StateRow seen, SplitRow? taken)
    {
        var size = taken is null ? 0 : taken.Key.Length + taken.Value.Length + RowOverhead;
        if ((_taken > 0 && _taken + size > pageBytes) || _seen > (long)LookFactor * pageBytes)
        {
            _page.Next = UnsafeByteOperations.UnsafeWrap(seen.Key);
            return false;
        }

        _taken = _taken + size;
        _seen = _seen + seen.Key.Length + seen.Value.Length + RowOverhead;
        if (taken is not null)
        {
            _page.Rows.Add(taken);
        }

        return true;
    }

    private SplitPage EndAt(byte[] end)
    {
        if (_page.Next.IsEmpty)
        {
            _page.Next = ByteString.CopyFrom(end);
        }

        return _page;
    }
}
