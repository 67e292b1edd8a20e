using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>
/// The reminders of one group, as rows. Whether a removal finds its reminder is decided when the command is applied, so
/// every replica comes to the same verdict. In families that place reminders by slots, the group refuses reminders in
/// slots that it does not own (docs/safety.md#finding-groups).
/// </summary>
internal sealed class ReminderStateMachine(GroupOrigin origin) : IKeyedStateMachine
{
    // Null in older families: their verdicts must stay what they were, since logs are applied again.
    private readonly StoredFacts? _facts = origin.SlotRule is SlotRule.State ? null : new StoredFacts(origin);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
    {
        var isKnown = ReminderCommand.TryDecode(command, out var decoded);
        if (isKnown ? !decoded.Parts.IsEmpty : !command.IsEmpty && command.Span[0] > ReminderCommand.Format)
        {
            throw new NotSupportedException(
                $"The reminders' command at {position} has {command.Length} bytes, format {command.Span[0]} and "
                    + $"{decoded.Parts.Length} bytes that only a later release knows; this one reads formats up to "
                    + $"{ReminderCommand.Format}. Upgrade this silo."
            );
        }

        return ReminderAnswer.Of(isKnown ? Decide(rows, decoded) : ReminderVerdict.Malformed).Encode();
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) =>
        (
            ReminderQuery.TryDecode(query, out var decoded)
                ? Answer(rows, decoded)
                : ReminderAnswer.Of(ReminderVerdict.Malformed)
        ).Encode();

    /// <inheritdoc/>
    public byte[]? RowOf(ReadOnlyMemory<byte> command) =>
        ReminderCommand.TryDecode(command, out var decoded) && decoded.Kind is not ReminderCommandKind.Upsert
            ? decoded.Key.ToArray()
            : null;

    /// <inheritdoc/>
    public QueryReach ReachOf(ReadOnlyMemory<byte> query) =>
        ReminderQuery.TryDecode(query, out var decoded) && (decoded.IsExport || decoded.View != Guid.Empty)
            ? QueryReach.Page
            : QueryReach.Ranges;

    private ReminderAnswer Answer(IStateReader rows, in ReminderQuery query)
    {
        if (query.AreFactsWanted)
        {
            return _facts is null
                ? ReminderAnswer.Of(ReminderVerdict.Malformed)
                : new ReminderAnswer(ReminderVerdict.Done, [new(RecordRow.FactsKey, _facts.Of(rows).Encode())]);
        }

        // Two queries skip the ownership check: an export reads whatever the group has, and a view shows the group as
        // it was when the first page was read.
        return query.IsExport || query.View != Guid.Empty || _facts is null || OwnsAll(_facts.Of(rows), query.Ranges)
            ? Read(rows, query)
            : ReminderAnswer.Of(ReminderVerdict.NotOwned);
    }

    private static bool OwnsAll(GroupFacts facts, KeyRange[] ranges)
    {
        foreach (var range in ranges)
        {
            if (range.Slots is not { } slots)
            {
                continue;
            }

            for (var slot = slots.First; slot <= slots.Last; slot++)
            {
                if (!facts.Owns(slot))
                {
                    return false;
                }
            }
        }

        return true;
    }

    private ReminderVerdict Decide(IStateRows rows, in ReminderCommand command)
    {
        if (_facts is not null)
        {
            if (!ReminderKey.TryGetSlot(command.Key.Span, out var slot))
            {
                return ReminderVerdict.Malformed;
            }

            if (!_facts.Of(rows).Owns(slot))
            {
                return ReminderVerdict.NotOwned;
            }
        }

        switch (command.Kind)
        {
            case ReminderCommandKind.Upsert when ReminderRow.TryDecode(command.Content, out _):
                rows.Put(command.Key.Span, command.Content.ToArray());
                return ReminderVerdict.Done;
            case ReminderCommandKind.Add when ReminderRow.TryDecode(command.Content, out var added):
                if (rows.Get(command.Key.Span) is { } present)
                {
                    return ReminderRow.TryDecode(present, out var found) && found.ETag == added.ETag
                        ? ReminderVerdict.Done
                        : ReminderVerdict.NoMatch;
                }

                rows.Put(command.Key.Span, command.Content.ToArray());
                return ReminderVerdict.Done;
            case ReminderCommandKind.Remove when command.Content.Length == 16:
                if (
                    rows.Get(command.Key.Span) is not { } stored
                    || !ReminderRow.TryDecode(stored, out var row)
                    || row.ETag != new Guid(command.Content.Span)
                )
                {
                    return ReminderVerdict.NoMatch;
                }

                rows.Delete(command.Key.Span);
                return ReminderVerdict.Done;
            default:
                return ReminderVerdict.Malformed;
        }
    }

    // If the result needs more than one page, all pages are read from one view, which stays open between them.
    private ReminderAnswer Read(IStateReader rows, in ReminderQuery query)
    {
        if (query.View == Guid.Empty && !query.IsExport)
        {
            var page = ReminderPage.Read(
                query,
                (from, to, wantsMore) => Show(rows.Scan(from, to), wantsMore),
                rows.Get
            );
            if (page.IsLast)
            {
                return new ReminderAnswer(ReminderVerdict.Done, page.Rows);
            }
        }

        var held = (GenerationRows)rows;
        if (query.Ranges.Length == 0)
        {
            held.Views.Close(query.View);
            return ReminderAnswer.Of(ReminderVerdict.Done);
        }

        var view = query.View == Guid.Empty ? held.HoldView() : held.Views.Find(query.View, mayPause: query.IsExport);
        using var scope = held.Views.BeginPage(view);
        var next = scope.Complete(ReminderPage.Read(query, view.Scan, null));
        if (next.IsLast && query.View == Guid.Empty)
        {
            // The reader never gets this view's id, so the view is closed here. Any other view is closed by its reader,
            // which may ask for the last page again.
            held.Views.Close(view.Id);
        }

        return new ReminderAnswer(ReminderVerdict.Done, next.Rows, next.IsLast ? Guid.Empty : view.Id, view.Index);
    }

    private static void Show(IEnumerable<StateRow> rows, Func<StateRow, bool> wantsMore)
    {
        foreach (var row in rows)
        {
            if (!wantsMore(row))
            {
                break;
            }
        }
    }
}
