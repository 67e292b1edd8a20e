using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Applies the commands that build and remove a group's indexes (docs/safety/indexes.md#index-builds).
/// </summary>
/// <remarks>
/// <para>
/// A build first deletes any entries that are left, and then walks through the states in the order of their keys. A
/// builder reads the states at the cursor, computes their index keys, and sends them with the versions that it has
/// read.
/// </para>
/// <para>
/// The group does not trust that the command is complete or recent. It scans the same range itself, and takes index
/// keys only for the version that it has. Any other state in the range becomes pending. So builders may overlap, stop
/// anywhere, and read from a replica that lags. No command here changes a state's version.
/// </para>
/// </remarks>
internal sealed class IndexBuild(StoredGroupConstants storedConstants, IRowLayout layout, IndexRows indexes)
    : IMessageHandler
{
    /// <summary>
    /// The most states that one command walks through. Replicas must agree on it, so it must never change.
    /// </summary>
    public static int MaxWalked => Platform.Current.Limit(512);

    // The most entries that one command clears, which must never change either.
    private static int MaxCleared => Platform.Current.Limit(1024);

    /// <summary>A builder changes only the index keys in a record.</summary>
    public bool AffectsBackups => false;

    public byte[] Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
        Apply(rows, storedConstants.Of(rows), command).Encode();

    private IndexPage Apply(IScannedRows rows, GroupConstants constants, ReadOnlyMemory<byte> bytes)
    {
        if (IndexCommand.TryDecode(bytes) is not { } command)
        {
            return new IndexPage(IndexReadResult.Malformed);
        }

        if (!Enum.IsDefined(command.Kind))
        {
            throw new NotSupportedException(
                $"The command for an index has kind {(byte)command.Kind}, which only a later release knows. Upgrade "
                    + "this silo."
            );
        }

        if (constants.Slots is not [var owned])
        {
            return new IndexPage(IndexReadResult.NotOwned);
        }

        var index = indexes.Find(rows, constants, command.Index);
        if (command.Kind is IndexCommandKind.Define or IndexCommandKind.Drop)
        {
            if (StoredIndex.TryDecode(command.Body) is not { } defined || defined.Id != command.Index)
            {
                return new IndexPage(IndexReadResult.Malformed);
            }

            index = (index ?? defined.Begin(IndexStage.Clearing, owned)) with
            {
                Columns = defined.Columns,
                IsTransactional = defined.IsTransactional || index is { IsTransactional: true },
            };
            indexes.Store(rows, index);
        }

        if (index is not null)
        {
            Change(rows, index, owned, command);
        }

        return new IndexPage(IndexReadResult.Done, owned)
        {
            Indexes = indexes.Find(rows, constants, command.Index) is { } now ? [now] : [],
        };
    }

    private void Change(IScannedRows rows, StoredIndex index, SlotRange owned, IndexCommand command)
    {
        switch (command.Kind, index.Stage)
        {
            case (IndexCommandKind.Rebuild, not IndexStage.Dropping):
                indexes.Store(rows, index.Begin(IndexStage.Clearing, owned));
                break;
            case (IndexCommandKind.Drop, not IndexStage.Dropping):
                indexes.Store(rows, index.Begin(IndexStage.Dropping, owned));
                break;
            case (IndexCommandKind.Define, IndexStage.Clearing):
            case (IndexCommandKind.Clear, IndexStage.Clearing or IndexStage.Dropping):
                Clear(rows, index, owned);
                break;
            case (IndexCommandKind.Walk, IndexStage.Building)
                when command.Range.From.Span.SequenceEqual(index.Cursor.Span):
                Walk(rows, index, owned, command);
                break;
            case (IndexCommandKind.Resolve, IndexStage.Building or IndexStage.Ready):
                Resolve(rows, index, owned, command.States);
                break;
            case (IndexCommandKind.Settle, IndexStage.Ready) when !index.IsResolved:
                Settle(rows, index);
                break;
            default:
                // Another builder was faster, or an operator has stepped in. The answer says where the index is now.
                break;
        }
    }

    private void Clear(IScannedRows rows, StoredIndex index, SlotRange owned)
    {
        var from = IndexRowKeys.At(index.Id, index.Cursor.Span);

        // A drop also deletes the rows of a unique index, which follow the entries.
        var to = IndexRowKeys.At(
            index.Id,
            index.Stage is IndexStage.Dropping ? [byte.MaxValue] : IndexRowKeys.All.To.Span
        );
        var entries = rows.Scan(from, to, MaxCleared, long.MaxValue);

        // The target of a split may not have copied the other slots yet.
        foreach (var entry in entries.Where(entry => owned.Contains(layout.SlotOf(entry.Key))))
        {
            rows.Delete(entry);
        }

        if (entries.Count == MaxCleared)
        {
            var next = IndexRowKeys.After(entries[^1].Key.AsSpan(IndexRowKeys.HeaderSize));
            indexes.Store(rows, index with { Cursor = next, Covered = owned });
        }
        else if (index.Stage is IndexStage.Dropping)
        {
            indexes.Remove(rows, index.Id);
        }
        else
        {
            indexes.Store(rows, index.Begin(IndexStage.Building, owned));
        }
    }

    private void Walk(IScannedRows rows, StoredIndex index, SlotRange owned, IndexCommand command)
    {
        var next = command.Range.To;
        if (!next.IsEmpty && next.Span.SequenceCompareTo(index.Cursor.Span) <= 0)
        {
            return;
        }

        var computed = new Dictionary<byte[], ComputedIndexKeys>(KeyComparer.Instance);
        foreach (var state in command.States)
        {
            computed[index.RowOf(state.GrainKey.Span)] = state;
        }

        var end = next.IsEmpty ? KeyRange.OfPrefix(index.RowOf([])).To : index.RowOf(next.Span);
        var seen = 0;
        var walked = 0;
        foreach (var row in IndexRows.Scan(rows, new(index.RowOf(index.Cursor.Span), end), MaxWalked))
        {
            var record = RecordRow.Decode(row.Value);
            var slot = layout.SlotOf(row.Key);
            if (record.Exists && owned.Contains(slot))
            {
                var isCurrent = computed.TryGetValue(row.Key, out var state) && state.Version == record.Version;
                Index(rows, index, row, (ushort)slot, isCurrent ? state.IndexKeys : IndexKeyList.Waiting);
                walked++;
            }

            if (++seen == MaxWalked)
            {
                next = IndexRowKeys.After(index.GrainKeyOf(row.Key).Span);
                break;
            }
        }

        var stage = next.IsEmpty ? IndexStage.Ready : IndexStage.Building;
        indexes.Store(
            rows,
            index with
            {
                Stage = stage,
                Cursor = next.ToArray(),
                Covered = owned,
                Walked = index.Walked + walked,
            }
        );
    }

    private void Resolve(IScannedRows rows, StoredIndex index, SlotRange owned, IReadOnlyList<ComputedIndexKeys> states)
    {
        foreach (var state in states)
        {
            var key = index.RowOf(state.GrainKey.Span);
            var slot = layout.SlotOf(key);
            if (!owned.Contains(slot) || rows.Get(key) is not { } row)
            {
                continue;
            }

            var record = RecordRow.Decode(row);
            if (
                record.Version == state.Version
                && StateIndexKeys.Find(record.IndexKeys, index.Id) is { } indexKeys
                && (indexKeys.IsPending || index.IsOfWriteTime)
            )
            {
                Index(rows, index, new StateRow(key, row), (ushort)slot, state.IndexKeys);
            }
        }
    }

    // The entries of slots that were given up count too, because the target of that split may get this definition.
    private void Settle(IScannedRows rows, StoredIndex index)
    {
        var (from, to) = IndexRowKeys.Pending;
        if (rows.Scan(IndexRowKeys.At(index.Id, from.Span), IndexRowKeys.At(index.Id, to.Span), 1, long.MaxValue) is [])
        {
            indexes.Store(rows, index with { IsResolved = true });
        }
    }

    private static ReadOnlySpan<byte> FirstOf(IndexKeyList indexKeys)
    {
        var all = indexKeys.GetEnumerator();
        return all.MoveNext() ? all.Current.Span : [];
    }

    // The record may list index keys from before the index was cleared, so all entries are added, and not only new
    // ones.
    private void Index(IScannedRows rows, StoredIndex index, StateRow row, ushort slot, IndexKeyList indexKeys)
    {
        var record = RecordRow.Decode(row.Value);
        var state = new IndexEntryOwner(index.GrainKeyOf(row.Key), slot);
        var before = StateIndexKeys.Find(record.IndexKeys, index.Id);
        if (index.IsOfWriteTime && before is { IsPending: false } written)
        {
            // Neither time is before the write, so the earlier one is nearer to it.
            var isEarlier = !indexKeys.IsPending && FirstOf(indexKeys).SequenceCompareTo(FirstOf(written)) < 0;
            indexKeys = isEarlier ? indexKeys : written;
        }

        if (before?.Is(indexKeys) is not true)
        {
            IndexRows.Delete(rows, index, state, before ?? default, except: indexKeys);
            var changed = record with { IndexKeys = StateIndexKeys.With(record.IndexKeys, index.Id, indexKeys) };
            rows.Put(row.Key, RecordRow.Encode(changed, withPayload: !RecordRow.LacksPayload(row.Value)));
        }

        indexes.Add(rows, index, state, indexKeys);
    }
}
