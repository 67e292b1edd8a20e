using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>The indexes of one group, as writes change them (docs/safety/indexes.md#indexes).</summary>
/// <remarks>
/// <para>
/// An index finds states by values that a selector takes from them. Replicas can't run selectors, because they don't
/// know the states' types, and silos of two deployments may differ. So the writer encodes the values as <b>index keys</b>,
/// whose bytes sort as the values do, and sends them with the state. The group keeps one row for each index key of each
/// of its own states, an <b>entry</b>. A query scans a range of entries in every group. An entry's row holds the values
/// that the index <b>includes</b>, so that they can be added up without the state.
/// </para>
/// <para>
/// The state's record lists its index keys, so that the next write knows which entries to delete. A write reads that record
/// anyway for its ETag, and so it reads no row for the indexes, and changes none if its index keys are the same.
/// </para>
/// <para>
/// A writer that does not know an index, such as a silo of an earlier deployment or an import, sends no index keys for it.
/// The state then gets an index key that only says so, and is <b>pending</b>. Queries fetch the pending states and run the
/// selector themselves, until a builder has sent their index keys (<see cref="IndexBuild"/>).
/// </para>
/// </remarks>
internal sealed class IndexRows : IWriteEffect
{
    private const int ScannedDefinitions = 64;

    private static readonly byte[] Marker = [1];

    // The definitions as of the commands so far. A snapshot or a split replaces rows without this class, and then also
    // the generation or the facts.
    private (long Generation, GroupConstants? Constants) _loadedFor;
    private StoredIndex[] _indexes = [];

    /// <summary>All rows of a range, read in parts.</summary>
    public static IEnumerable<StateRow> Scan(IScannedRows rows, KeyRange range, int partRows)
    {
        var from = range.From;
        while (rows.Scan(from, range.To, partRows, RowRangeReader.PageBytes) is [.., var last] part)
        {
            foreach (var row in part)
            {
                yield return row;
            }

            from = IndexRowKeys.After(last.Key);
        }
    }

    public void Commit(ref StateWrite write) =>
        write.IndexKeys = Apply(write.Rows, write.Constants, write.Command, write.FormerIndexKeys);

    /// <summary>Changes the entries for a write or clear that is accepted, and returns the index keys of its record.</summary>
    /// <param name="rows">The group's rows.</param>
    /// <param name="constants">The group's facts, by which it owns the command's slot.</param>
    /// <param name="command">The command.</param>
    /// <param name="before">The index keys of the record that it replaces.</param>
    public ReadOnlyMemory<byte> Apply(
        IScannedRows rows,
        GroupConstants constants,
        in GrainCommand command,
        ReadOnlyMemory<byte> before
    )
    {
        var isWrite = command.Kind is GrainCommandKind.Write;
        var indexKeys = ReadOnlyMemory<byte>.Empty;
        if (isWrite)
        {
            indexKeys = command.KeepsIndexKeys ? before : command.IndexKeys;
        }

        var isCovered = false;
        foreach (var index in Of(rows, constants))
        {
            if (!index.IsMaintained || !index.Covers(command.Key.Span))
            {
                continue;
            }

            var list = StateIndexKeys.Find(indexKeys, index.Id);
            if (list is null && isWrite)
            {
                list = IndexKeyList.Waiting;
                indexKeys = StateIndexKeys.With(indexKeys, index.Id, IndexKeyList.Waiting);
            }

            var state = new IndexEntryOwner(command.Key[index.States.Length..], command.Slot);
            var old = StateIndexKeys.Find(before, index.Id) ?? default;
            var now = list ?? default;
            if (!old.Is(now))
            {
                Delete(rows, index, state, old, except: now);
                Add(rows, index, state, now, except: old);
            }

            isCovered = true;
        }

        // Reservations rest on the record's index keys, also before the group has the index.
        return isCovered || !command.Reserved.IsEmpty ? indexKeys : default;
    }

    /// <summary>What the rows of a state's entries hold.</summary>
    public static byte[] ValueOf(IndexKeyList indexKeys) =>
        indexKeys.Included.IsEmpty ? Marker : indexKeys.Included.ToArray();

    /// <summary>Deletes the entries of a state's index keys.</summary>
    public static void Delete(
        IScannedRows rows,
        StoredIndex index,
        IndexEntryOwner state,
        IndexKeyList indexKeys,
        IndexKeyList except
    )
    {
        foreach (var indexKey in indexKeys)
        {
            if (!except.Contains(indexKey.Span))
            {
                rows.Delete(
                    IndexRowKeys.EntryOf(index.Id, indexKey.Span, state.GrainKey.Span, state.Slot),
                    Math.Max(Marker.Length, indexKeys.Included.Length)
                );
            }
        }
    }

    /// <summary>Adds the entries of a state's index keys.</summary>
    public void Add(
        IScannedRows rows,
        StoredIndex index,
        IndexEntryOwner state,
        IndexKeyList indexKeys,
        IndexKeyList except = default
    )
    {
        var value = ValueOf(indexKeys);
        var keepsValue = indexKeys.Included.Span.SequenceEqual(except.Included.Span);
        foreach (var indexKey in indexKeys)
        {
            if (!keepsValue || !except.Contains(indexKey.Span))
            {
                rows.Put(IndexRowKeys.EntryOf(index.Id, indexKey.Span, state.GrainKey.Span, state.Slot), value);
            }
        }

        if (indexKeys.IsPending && index.IsResolved)
        {
            Store(rows, index.WithoutReservations() with { IsResolved = false });
        }
    }

    /// <summary>A definition as of the commands so far; null if the group has none.</summary>
    public StoredIndex? Find(IScannedRows rows, GroupConstants constants, ulong id) =>
        Array.Find(Of(rows, constants), index => index.Id == id);

    /// <summary>Stores a definition. The definitions must have been loaded by this command.</summary>
    public void Store(IScannedRows rows, StoredIndex index)
    {
        rows.Put(IndexRowKeys.DefinitionOf(index.Id), index.Encode());
        _indexes = [.. _indexes.Where(other => other.Id != index.Id).Append(index).OrderBy(static one => one.Id)];
    }

    /// <summary>Deletes a definition.</summary>
    public void Remove(IScannedRows rows, ulong id)
    {
        rows.Delete(IndexRowKeys.DefinitionOf(id));
        _indexes = Array.FindAll(_indexes, other => other.Id != id);
    }

    /// <summary>
    /// All definitions as of the commands so far. They are in the order of their ids on every replica, because
    /// the order of a record's index keys follows from it.
    /// </summary>
    public StoredIndex[] Of(IScannedRows rows, GroupConstants constants)
    {
        if (_loadedFor.Generation != rows.Generation || !ReferenceEquals(_loadedFor.Constants, constants))
        {
            _indexes = Load(rows, constants.Slots[0]);
            _loadedFor = (rows.Generation, constants);
        }

        return _indexes;
    }

    private static StoredIndex[] Load(IScannedRows rows, SlotRange owned) =>
        [
            .. Scan(rows, IndexRowKeys.Definitions, ScannedDefinitions)
                .Select(row => StoredIndex.Decode(row.Value, owned)),
        ];
}

/// <summary>The state to which entries belong.</summary>
internal readonly record struct IndexEntryOwner(ReadOnlyMemory<byte> GrainKey, ushort Slot);
