using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// A group's rows for listings and exports. During a split both groups have rows of the slots that move, so each shows
/// only those that it owns, and says in its answer which slots these are (docs/safety/splits.md#split-listings).
/// </summary>
internal sealed class OwnedSlotRows
{
    private readonly RowPage.RowScan _scan;
    private readonly IRowLayout _layout;
    private readonly GroupConstants _constants;
    private readonly bool _isSplit;

    /// <summary>The rows of a query.</summary>
    public OwnedSlotRows(StoredGroupConstants storedConstants, IRowLayout layout, GenerationRows rows)
        : this(storedConstants, layout, storedConstants.Of(rows), ScanOf(rows)) { }

    /// <summary>The rows of a view.</summary>
    public OwnedSlotRows(StoredGroupConstants storedConstants, IRowLayout layout, QueryView view)
        : this(storedConstants, layout, storedConstants.Of(view), view.Scan) { }

    private OwnedSlotRows(
        StoredGroupConstants storedConstants,
        IRowLayout layout,
        GroupConstants constants,
        RowPage.RowScan scan
    )
    {
        _scan = scan;
        _layout = layout;
        _constants = constants;
        _isSplit = storedConstants.IsSplit(constants);
    }

    /// <summary>The facts as of the same moment as the rows.</summary>
    public GroupConstants Constants => _constants;

    /// <summary>Scans rows, whatever their slots.</summary>
    public static RowPage.RowScan ScanOf(IStateReader rows) =>
        (from, to, wantsMore) =>
        {
            foreach (var row in rows.Scan(from, to))
            {
                if (!wantsMore(row))
                {
                    break;
                }
            }
        };

    /// <summary>Scans the rows of some slots and those that have none.</summary>
    /// <param name="scan">Gives all rows.</param>
    /// <param name="layout">Tells their slots.</param>
    /// <param name="slots">The slots.</param>
    /// <param name="range">The keys; an empty end goes on to the last row.</param>
    /// <param name="wantsMore">Gets rows and their slots, also some of other slots, until it returns false.</param>
    public static void Scan(
        RowPage.RowScan scan,
        IRowLayout layout,
        SlotRange slots,
        KeyRange range,
        Func<StateRow, int, bool> wantsMore
    )
    {
        var next = range.From.ToArray();
        while (next is { } from && (range.To.IsEmpty || range.To.Span.SequenceCompareTo(from) > 0))
        {
            next = null;
            scan(from, range.To, row =>
            {
                var slot = layout.SlotOf(row.Key);
                next = slot < 0 || slots.Contains(slot) ? null : layout.Seek(row.Key, slots);
                return next is null && wantsMore(row, slot);
            });
        }
    }

    /// <inheritdoc cref="RowPage.RowScan"/>
    public void Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, Func<StateRow, bool> wantsMore)
    {
        if (!_isSplit)
        {
            _scan(from, to, wantsMore);
        }
        else if (_constants.Slots is [var slots])
        {
            Scan(_scan, _layout, slots, new(from, to), (row, slot) =>
                (slot >= 0 && !slots.Contains(slot)) || wantsMore(row)
            );
        }
    }

    /// <summary>An encoded page of these rows, with their slots if they are not the group's first ones.</summary>
    public byte[] Label(byte[] page) =>
        _isSplit ? SplitCodec.Label(_constants.Slots is [var slots] ? slots : null, page) : page;
}
