using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// Refuses a write that brings a new value without a valid reservation (docs/safety/unique.md#fences). It checks the
/// indexes that the write names, and those that the group <b>guards</b>, which it does once all silos declare them.
/// </summary>
internal sealed class UniqueCheck(IndexRows indexes) : IWriteCheck, IWriteEffect
{
    public WriteRefusal? Check(in StateWrite write)
    {
        ref readonly var command = ref write.Command;
        var reserved = ReservedPart.Decode(command.Reserved);
        if (command.Kind is not GrainCommandKind.Write || command.KeepsIndexKeys || reserved.IsUnchecked)
        {
            return null;
        }

        var all = indexes.Of(write.Rows, write.Constants);
        foreach (var index in all)
        {
            if (Guards(index, command) && !reserved.Names(index.Id) && CheckUnnamed(write, all, index) is { } refusal)
            {
                return refusal;
            }
        }

        for (var at = 0; at < reserved.Masks.Count; at++)
        {
            var (index, mask) = reserved.Masks[at];
            if (CheckValues(write, index, mask.Span, reserved.Stamp) is { } refusal)
            {
                return refusal;
            }
        }

        return null;
    }

    /// <summary>Asks for a review of each value that the state drops. It follows the effect of the indexes.</summary>
    public void Commit(ref StateWrite write)
    {
        foreach (var index in indexes.Of(write.Rows, write.Constants))
        {
            if (!Guards(index, write.Command))
            {
                continue;
            }

            var now = StateIndexKeys.Find(write.IndexKeys, index.Id) ?? default;
            foreach (var former in StateIndexKeys.Find(write.FormerIndexKeys, index.Id) ?? default)
            {
                if (former.Span is [(byte)IndexKeyKind.Value, .. var value] && !now.Contains(former.Span))
                {
                    write.Rows.Put(
                        UniqueKeys.ReviewOf(index.Id, value, write.Command.Slot),
                        UniqueRows.BytesOf(write.Version)
                    );
                }
            }

            if (ReservedPart.Decode(write.Command.Reserved).IsUnchecked)
            {
                indexes.Store(write.Rows, index.WithoutReservations());
            }
        }
    }

    private static bool Guards(StoredIndex index, in GrainCommand command) =>
        index.Unique is not null && index.Covers(command.Key.Span);

    // A writer without the declaration can't say whether it has changed a value. One that has moved on to a later
    // version may write once that version has taken over (docs/safety/unique.md#guard).
    private static WriteRefusal? CheckUnnamed(in StateWrite write, StoredIndex[] all, StoredIndex index)
    {
        if (StateIndexKeys.Find(write.Command.IndexKeys, index.Id) is not null)
        {
            return CheckValues(write, index.Id, mask: [], stamp: 0);
        }

        foreach (var later in all)
        {
            if (
                later.Succeeds(index)
                && (later.IsUnique ? later.Unique is not null : later.Stage is IndexStage.Ready)
                && StateIndexKeys.Find(write.Command.IndexKeys, later.Id) is not null
            )
            {
                return null;
            }
        }

        return new(GrainResult.Undeclared);
    }

    private static WriteRefusal? CheckValues(in StateWrite write, ulong index, ReadOnlySpan<byte> mask, long stamp)
    {
        var former = StateIndexKeys.Find(write.FormerIndexKeys, index) ?? default;
        var hasNew = false;
        var place = 0;
        foreach (var indexKey in StateIndexKeys.Find(write.Command.IndexKeys, index) ?? default)
        {
            var isNew = !former.Contains(indexKey.Span);
            if (isNew && !ReservedPart.IsSet(mask, place))
            {
                return new(GrainResult.Unreserved);
            }

            hasNew |= isNew;
            place++;
        }

        if (!hasNew)
        {
            return null;
        }

        var fence = UniqueRows.FenceOf(write.Rows, index, write.Command.Slot);
        return stamp <= fence ? new(GrainResult.Unreserved, (ulong)fence) : null;
    }
}
