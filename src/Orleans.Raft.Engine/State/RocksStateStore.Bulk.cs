namespace Orleans.Raft.Storage.Engine;

/// <content>
/// Writes the rows of a restore as table files (docs/safety/disk.md#table-files).
/// <para>
/// A flush of the memtable makes one file of all changes. That file reaches from the applied records to the last changed
/// row, so compactions must rewrite all rows in between, again and again. But a restore sends a group's states in
/// ascending order, and each long <b>run</b> of them covers keys that no file has yet. In a file of its own, RocksDB puts
/// such a run straight into a deep level. The changes before and after it go into small files, and the database takes
/// all files in one step, as it would take a batch.
/// </para>
/// <para>
/// The restore's next commands look up the keys that follow the run, and find none. So the store remembers the
/// <b>hole</b> between the run and the next key of the database, and answers those lookups without a search.
/// </para>
/// </content>
internal sealed partial class RocksStateStore
{
    // Less is not worth the syncs of its files.
    private const int LeastRunBytes = 1 << 20;

    /// <summary>Writes changes as table files. False if they are left to the memtable.</summary>
    private bool TryIngest(List<FlushingRows> taken)
    {
        _hole = null;
        _placement.EndIfOver();
        if (
            !taken.Exists(static one => one.Rows is { IsBulk: true, Bytes: >= LeastRunBytes })
            || taken.Exists(static one => one.Rows.HidesStored)
        )
        {
            return false;
        }

        var all = taken.OrderBy(static one => one.Generation).Select(static one => new SortedChanges(one)).ToArray();
        if (all.MaxBy(static one => one.RunBytes) is not { RunBytes: >= LeastRunBytes } longest)
        {
            return false;
        }

        using var files = NewTableFiles();
        try
        {
            _hole = FindHoleAfter(longest);
            if (!_placement.TryBegin())
            {
                return false;
            }

            // The files make their applied records durable, so all earlier rows must be.
            if (ReadNumber("rocksdb.num-entries-active-mem-table") + ReadNumber("rocksdb.num-immutable-mem-table") > 0)
            {
                Flush();
            }

            using var writing = _gaps.BeginWrite();
            Add(files, all, writing);
            writing.Cut();
            _placement.Ingest(files);
            return true;
        }
        catch (RocksDbException e) when (MayGetRoom(e))
        {
            return false;
        }
    }

    // The files must not overlap. RocksDB would give all of them a sequence number, and rewrite the runs to remove it.
    private static void Add(TableFiles files, SortedChanges[] all, DeletedKeyRanges.Writing writing)
    {
        foreach (var changes in all)
        {
            if (changes.Applied is { } applied)
            {
                files.Put(StateKeys.Applied(changes.Generation), AppliedCodec.Encode(applied));
            }
        }

        Array.ForEach(all, changes => changes.ForEach(Visit, aroundRun: files.Cut));

        void Visit(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isDeleted)
        {
            if (isDeleted)
            {
                files.Delete(key);
            }
            else
            {
                files.Put(key, value);
                writing.OnPut(key);
            }
        }
    }

    private Hole? FindHoleAfter(SortedChanges changes)
    {
        var (last, end) = changes.AfterRun;
        using var iterator = _database.NewIterator();
        iterator.Seek(last);
        if (iterator.IsValid && iterator.Key.SequenceCompareTo(end) < 0)
        {
            end = iterator.Key.ToArray();
        }

        // A damaged block looks like the end. The lookups will report it.
        return iterator.FindError() is null ? new Hole(last, end) : null;
    }

    /// <summary>The database has no key between these two, and the write that is under way adds none.</summary>
    private sealed record Hole(byte[] After, byte[] Before)
    {
        public bool Contains(ReadOnlySpan<byte> key) =>
            key.SequenceCompareTo(After) > 0 && key.SequenceCompareTo(Before) < 0;
    }
}
