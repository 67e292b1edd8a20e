using System.Buffers.Binary;
using System.IO.Hashing;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// The state machine of one group of a <see cref="RowFamily"/>. It refuses slots that the group does not own
/// (docs/safety/liveness.md#finding-groups), answers all reads, and passes commands on to the feature's machine.
/// </summary>
internal sealed class SlotMachine(GroupOrigin origin, IRowMachine machine) : ISlotMachine
{
    /// <summary>The most commands that one search for work returns.</summary>
    public const int MaxWork = 64;

    // The results of families without slots must stay what they were, since logs are applied again.
    private readonly bool _hasSlots = origin.SlotRule is not SlotRule.State;

    /// <inheritdoc/>
    public StoredGroupConstants StoredConstants { get; } = new(origin);

    /// <inheritdoc/>
    public IRowLayout Layout => RowKeyLayout.Instance;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        var isKnown = RowCommand.TryDecode(command, out var decoded);
        if (isKnown ? !decoded.Parts.IsEmpty : !command.IsEmpty && command.Span[0] > RowCommand.Format)
        {
            throw new NotSupportedException(
                $"The command at {position} has {command.Length} bytes, format {command.Span[0]} and "
                    + $"{decoded.Parts.Length} bytes that only a later release knows; this one reads formats up to "
                    + $"{RowCommand.Format}. Upgrade this silo."
            );
        }

        return (isKnown ? Decide(rows, position, decoded) : RowAnswer.Of(RowResult.Malformed)).Encode();
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(GenerationRows rows, ReadOnlyMemory<byte> query)
    {
        if (!RowQuery.TryDecode(query, out var decoded))
        {
            return RowAnswer.Of(RowResult.Malformed).Encode();
        }

        return decoded.IsWorkWanted ? FindWork(rows, decoded.After.Span).Encode() : Read(rows, decoded);
    }

    /// <inheritdoc/>
    public byte[]? RowOf(ReadOnlyMemory<byte> command) =>
        RowCommand.TryDecode(command, out var decoded)
        && (decoded.Kind == RowCommand.Restore || machine.ReadsRow(decoded.Kind))
            ? decoded.Key.ToArray()
            : null;

    /// <inheritdoc/>
    public byte[]? TargetOf(ReadOnlyMemory<byte> command) =>
        RowCommand.TryDecode(command, out var decoded) ? decoded.Key.ToArray() : null;

    /// <inheritdoc/>
    public QueryScope ReachOf(ReadOnlyMemory<byte> query) =>
        RowQuery.TryDecode(query, out var decoded)
        && (decoded.IsExport || !decoded.After.IsEmpty || decoded.View != Guid.Empty)
            ? QueryScope.Page
            : QueryScope.Ranges;

    /// <summary>
    /// Applies a <see cref="RowCommand.Restore"/>. Its content is the checksum (8) of a value that may be replaced, and
    /// the row's value. If the row has another value, the answer is the checksum of that one.
    /// </summary>
    public static RowAnswer Restore(in SlotRows rows, in RowCommand command)
    {
        var reader = new ByteReader(command.Content);
        var approved = reader.UInt64();
        var value = reader.Rest();
        if (reader.IsBroken)
        {
            return RowAnswer.Of(RowResult.Malformed);
        }

        if (rows.Get(command.Key.Span) is { } found && !value.Span.SequenceEqual(found))
        {
            var checksum = new byte[sizeof(ulong)];
            BinaryPrimitives.WriteUInt64LittleEndian(checksum, XxHash64.HashToUInt64(found) | 1);
            if (BinaryPrimitives.ReadUInt64LittleEndian(checksum) != approved)
            {
                return RowAnswer.Of(RowResult.NoMatch, checksum);
            }
        }

        rows.Put(command.Key.Span, value.ToArray());
        return RowAnswer.Of(RowResult.Done);
    }

    private RowAnswer Decide(IScannedRows rows, CommandPosition position, in RowCommand command)
    {
        var incarnation = 0ul;
        if (_hasSlots)
        {
            if (!RowKey.TryGetSlot(command.Key.Span, out var slot))
            {
                return RowAnswer.Of(RowResult.Malformed);
            }

            var constants = StoredConstants.Of(rows);
            if (!constants.Owns(slot))
            {
                return RowAnswer.Of(RowResult.NotOwned);
            }

            incarnation = constants.Incarnation;
        }

        var own = new SlotRows(rows, command.Key, new RecordVersion(incarnation, position.Index, position.Offset))
        {
            Term = position.Term,
        };
        return command.Kind == RowCommand.Restore ? Restore(own, command) : machine.Apply(own, command);
    }

    private RowAnswer FindWork(GenerationRows rows, ReadOnlySpan<byte> time)
    {
        var now = new DateTimeOffset(BinaryPrimitives.ReadInt64LittleEndian(time), TimeSpan.Zero);
        var constants = StoredConstants.Of(rows);
        var commands = machine
            .FindWork(rows, now)
            .Where(one => !_hasSlots || (RowKey.TryGetSlot(one.Key.Span, out var slot) && constants.Owns(slot)))
            .Take(MaxWork);
        return new RowAnswer(RowResult.Done, [.. commands.Select(static one => new Row(default, one.Encode()))]);
    }

    private static bool OwnsAll(GroupConstants constants, KeyRange[] ranges)
    {
        foreach (var range in ranges)
        {
            if (range.Slots is not { } slots)
            {
                continue;
            }

            for (var slot = slots.First; slot <= slots.Last; slot++)
            {
                if (!constants.Owns(slot))
                {
                    return false;
                }
            }
        }

        return true;
    }

    // If the result needs more than one page, all pages are read from one view, which stays open between them.
    private byte[] Read(GenerationRows rows, in RowQuery query)
    {
        if (query.View == Guid.Empty && !query.IsExport)
        {
            var owned = new OwnedSlotRows(StoredConstants, Layout, rows);
            if (!MayRead(owned, query))
            {
                return RowAnswer.Of(RowResult.NotOwned).Encode();
            }

            var page = IsListing(query)
                ? RowPage.Read(query, owned.Scan, null)
                : RowPage.Read(query, OwnedSlotRows.ScanOf(rows), query.After.IsEmpty ? rows.Get : null);
            if (page.IsLast || query.IsLive)
            {
                return Encode(new(RowResult.Done, page.Rows, Index: page.IsLast ? 0 : RowAnswer.More), owned, query);
            }
        }

        if (query.Ranges.Length == 0)
        {
            rows.Views.Close(query.View);
            return RowAnswer.Of(RowResult.Done).Encode();
        }

        return ReadView(rows, query);
    }

    private byte[] ReadView(GenerationRows rows, in RowQuery query)
    {
        var view = query.View == Guid.Empty ? rows.HoldView() : rows.Views.Find(query.View, mayPause: query.IsExport);
        using var scope = rows.Views.BeginPage(view);

        // A new view may be of a later moment than the rows that were checked before.
        var owned = new OwnedSlotRows(StoredConstants, Layout, view);
        if (!MayRead(owned, query))
        {
            return RowAnswer.Of(RowResult.NotOwned).Encode();
        }

        var next = scope.Complete(RowPage.Read(query, IsListing(query) ? owned.Scan : view.Scan, null));
        if (next.IsLast && query.View == Guid.Empty)
        {
            // The reader never gets this view's id, so the view is closed here. Any other view is closed by its reader,
            // which may ask for the last page again.
            rows.Views.Close(view.Id);
        }

        return Encode(new(RowResult.Done, next.Rows, next.IsLast ? Guid.Empty : view.Id, view.Index), owned, query);
    }

    // An export or a range of names gets the rows of whichever slots the group owns. Other queries name their slots.
    private static bool IsListing(in RowQuery query) =>
        query.IsExport || Array.Exists(query.Ranges, static range => range.IsOfNames);

    private bool MayRead(OwnedSlotRows owned, in RowQuery query) =>
        query.IsExport || !_hasSlots || OwnsAll(owned.Constants, query.Ranges);

    private static byte[] Encode(in RowAnswer answer, OwnedSlotRows owned, in RowQuery query) =>
        IsListing(query) ? owned.Label(answer.Encode()) : answer.Encode();
}
