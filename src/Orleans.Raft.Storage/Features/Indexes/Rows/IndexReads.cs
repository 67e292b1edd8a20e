using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Answers one query for an index, from rows of one moment (docs/safety/indexes.md#index-queries).</summary>
internal sealed class IndexReads
{
    // A longer query leaves the replica's loop. So does one for pending states, among which many rows may be deleted.
    private const int FewRows = 64;

    // Of each group in a count of several.
    private const int LeastCounted = 256;

    private readonly GenerationRows _rows;
    private readonly SlotRange _owned;
    private readonly StoredIndex _index;

    private IndexReads(GenerationRows rows, SlotRange owned, StoredIndex index)
    {
        _rows = rows;
        _owned = owned;
        _index = index;
    }

    /// <summary>How much a query reads.</summary>
    public static QueryScope ReachOf(in IndexRead read) =>
        read switch
        {
            { Kind: IndexReadKind.Definition } => QueryScope.Row,

            // Also the end of a view, which waits for the scan that uses it.
            { Kind: IndexReadKind.Totals } => QueryScope.Page,
            { OpenTransactions: not 0 } => QueryScope.Page,
            { MaxRows: <= FewRows, Parts: null, Range.From.Span: [] or [(byte)IndexKeyKind.Value, ..] } =>
                QueryScope.Ranges,
            _ => QueryScope.Page,
        };

    /// <summary>Reads a page. Payloads that are kept elsewhere are filled in afterwards.</summary>
    public static IndexPage Read(GenerationRows rows, GroupConstants constants, IRowLayout layout, IndexRead read)
    {
        if (read.Kind is IndexReadKind.Definitions && constants.Slots is [var owned])
        {
            var all = rows.Scan(IndexRowKeys.Definitions.From, IndexRowKeys.Definitions.To);
            return new(IndexReadResult.Done, owned)
            {
                Indexes = [.. all.Select(row => StoredIndex.Decode(row.Value, owned))],
            };
        }

        var (reads, page) = Open(rows, constants, read);
        if (reads is null)
        {
            return page;
        }

        return read.Kind switch
        {
            IndexReadKind.Definitions or IndexReadKind.Definition => reads.PageWith(IndexReadResult.Done),
            IndexReadKind.States => reads.States(read, layout),
            IndexReadKind.Totals => reads.Totals(read, page.Pending),
            IndexReadKind.Entries or IndexReadKind.Count => Entries([reads], read)[0] with { Pending = page.Pending },
        };
    }

    /// <summary>
    /// Reads or counts the entries of several groups, with the query's limits for all of them together. The page is
    /// null for a group that has applied no command yet, because only its state machine knows its slots. So it is for
    /// a group whose totals are not complete within those limits, because that needs a view which stays open.
    /// </summary>
    public static IndexPage?[] ReadTogether(GenerationRows[] groups, IndexRead read)
    {
        var pages = new IndexPage?[groups.Length];
        var ready = new List<(int At, IndexReads Reads)>(groups.Length);
        for (var at = 0; at < groups.Length; at++)
        {
            (var reads, pages[at]) = OpenByItsRows(groups[at], read);
            if (reads is not null)
            {
                ready.Add((at, reads));
            }
        }

        if (read.Kind is IndexReadKind.Totals)
        {
            TotalTogether(ready, read, pages);
            return pages;
        }

        var found = Entries([.. ready.ConvertAll(static one => one.Reads)], read);
        for (var place = 0; place < found.Length; place++)
        {
            var at = ready[place].At;
            pages[at] = found[place] with { Pending = pages[at]!.Pending };
        }

        return pages;
    }

    private static (IndexReads? Reads, IndexPage? Page) OpenByItsRows(GenerationRows rows, IndexRead read)
    {
        var constants = rows.GetDecoded(GroupConstants.Key, static row => GroupConstants.Decode(row));
        return constants is null ? default : Open(rows, constants, read);
    }

    // Groups have about the same share of a range. So if one has too many entries, the others are not tried.
    private static void TotalTogether(List<(int At, IndexReads Reads)> groups, IndexRead read, IndexPage?[] pages)
    {
        var fits = true;
        foreach (var (at, reads) in groups)
        {
            var page = fits
                ? reads.Totals(read with { MaxRows = ShareOf(read, groups.Count) }, pages[at]!.Pending)
                : null;
            fits = page is { Next.IsEmpty: true };
            pages[at] = fits ? page : null;
        }
    }

    private static int ShareOf(IndexRead read, int groups) =>
        Math.Min(read.MaxRows, Math.Max(read.MaxRows / Math.Max(groups, 1), LeastCounted));

    // Returns the index with a page of the pending states that the query needs, or else null and the refusal.
    private static (IndexReads? Reads, IndexPage Page) Open(
        GenerationRows rows,
        GroupConstants constants,
        IndexRead read
    )
    {
        if (constants.Slots is not [var owned])
        {
            return (null, new IndexPage(IndexReadResult.NotOwned));
        }

        if (FindDefinition(rows, read.Index, owned) is not { } index)
        {
            return (null, new IndexPage(IndexReadResult.NotReady, owned));
        }

        return Open(new IndexReads(rows, owned, index), read);
    }

    private static (IndexReads? Reads, IndexPage Page) Open(IndexReads reads, IndexRead read)
    {
        if (read.Wants(IndexReadFlags.Complete) && reads._index.Stage is not IndexStage.Ready)
        {
            return (null, reads.PageWith(IndexReadResult.NotReady));
        }

        var page = reads.Pending(read);
        return (page.Result is IndexReadResult.Done ? reads : null, page);
    }

    // What a definition says depends on the group's slots, which are in another row.
    private static StoredIndex? FindDefinition(GenerationRows rows, ulong id, SlotRange owned)
    {
        var key = IndexRowKeys.DefinitionOf(id);
        var kept = rows.GetDecoded(key, row => new Definition(row, owned, StoredIndex.Decode(row, owned)));
        if (kept is null || kept.Owned == owned)
        {
            return kept?.Index;
        }

        rows.Kept.Forget(key);
        return StoredIndex.Decode(kept.Row, owned);
    }

    // Merges the entries, and reads a state only when its entry is taken. All pages end before the same position.
    private static IndexPage[] Entries(IndexReads[] groups, IndexRead read)
    {
        var ranges = read.Ranges();
        var isBackward = read.Wants(IndexReadFlags.Reversed);
        var pages = new IndexPage[groups.Length];
        if (read.Kind is IndexReadKind.Count)
        {
            for (var at = 0; at < groups.Length; at++)
            {
                pages[at] = groups[at].Count(groups[at].Positions(ranges, isBackward), ShareOf(read, groups.Length));
            }

            return pages;
        }

        var scans = new GroupScan[groups.Length];
        var heads = new PriorityQueue<int, ReadOnlyMemory<byte>>(groups.Length, read.Order);
        try
        {
            for (var at = 0; at < groups.Length; at++)
            {
                var likely = Math.Min(read.MaxRows / groups.Length, FewRows);
                scans[at] = new GroupScan(
                    groups[at].Positions(ranges, isBackward).GetEnumerator(),
                    read.Wants(IndexReadFlags.OnlyOpenStates) ? groups[at].FindOpen(read) : null,
                    new List<IndexedRecord>(likely)
                );
                Advance(at);
            }

            var count = 0;
            var bytes = 0L;
            while (count < read.MaxRows && bytes < read.MaxBytes && heads.TryDequeue(out var at, out var position))
            {
                if (groups[at].Find(position, read, scans[at].Open) is not { } record)
                {
                    pages[at] = groups[at]
                        .PageWith(groups[at]._index.IsMaintained ? IndexReadResult.Damaged : IndexReadResult.NotReady);
                    continue;
                }

                scans[at].Records.Add(new IndexedRecord(position, record));
                count++;
                bytes += position.Length + record.PageBytes;
                Advance(at);
            }
        }
        finally
        {
            Array.ForEach(scans, static scan => scan.Entries?.Dispose());
        }

        heads.TryPeek(out _, out var next);
        while (heads.TryDequeue(out var unfinished, out _))
        {
            pages[unfinished] = groups[unfinished].PageOf(scans[unfinished].Records, next);
        }

        for (var at = 0; at < groups.Length; at++)
        {
            pages[at] ??= groups[at].PageOf(scans[at].Records, next: default);
        }

        return pages;

        void Advance(int group)
        {
            if (scans[group].Entries.MoveNext())
            {
                heads.Enqueue(group, scans[group].Entries.Current);
            }
        }
    }

    private IndexPage PageWith(IndexReadResult result) => new(result, _owned) { Indexes = [_index] };

    private IndexPage PageOf(List<IndexedRecord> records, ReadOnlyMemory<byte> next) =>
        new(IndexReadResult.Done, _owned)
        {
            Records = records,
            Count = records.Count,
            Next = next,
        };

    private IndexPage Pending(IndexRead read)
    {
        if (!read.Wants(IndexReadFlags.Complete) || read.Kind is IndexReadKind.States || _index.IsResolved)
        {
            return new IndexPage(IndexReadResult.Done, _owned);
        }

        var last = read.Wants(IndexReadFlags.SkipFailed) ? IndexKeyKind.Waiting : IndexKeyKind.Failed;
        var all = new IndexRead(
            IndexReadKind.Entries,
            read.Index,
            IndexRowKeys.Between(IndexKeyKind.Waiting, last),
            IndexPage.MaxPending,
            IndexPage.MaxPendingBytes,
            IndexReadFlags.Payloads
        );

        // Queries keep asking while there are too many, and should not read the states each time.
        var counted = Count(Positions(all.Ranges()), all.MaxRows);
        var pending = counted is { Count: > 0, Next.IsEmpty: true } ? Entries([this], all)[0] : counted;
        if (pending.Result is not IndexReadResult.Done)
        {
            return pending;
        }

        return pending.Next.IsEmpty
            ? new IndexPage(IndexReadResult.Done, _owned) { Pending = pending.Records }
            : PageWith(IndexReadResult.TooManyPending);
    }

    private IEnumerable<ReadOnlyMemory<byte>> Positions(List<KeyRange> ranges, bool isBackward = false)
    {
        foreach (var range in ranges)
        {
            var from = IndexRowKeys.At(_index.Id, range.From.Span);
            var to = IndexRowKeys.At(_index.Id, range.To.Span);
            foreach (var key in _rows.ScanKeys(from, to, isBackward))
            {
                if (_owned.Contains(IndexRowKeys.SlotOf(key.Span)))
                {
                    yield return key[IndexRowKeys.HeaderSize..];
                }
            }
        }
    }

    private IndexPage Count(IEnumerable<ReadOnlyMemory<byte>> positions, int most)
    {
        var count = 0;
        var next = ReadOnlyMemory<byte>.Empty;
        foreach (var position in positions)
        {
            if (count == most)
            {
                next = position;
                break;
            }

            count++;
        }

        return new IndexPage(IndexReadResult.Done, _owned) { Count = count, Next = next };
    }

    // Adds up the entries, except those of the states that the caller has to judge (docs/safety/indexes.md#aggregates).
    private IndexPage Totals(IndexRead read, IReadOnlyList<IndexedRecord> pending)
    {
        var columns = _index.ColumnShapes;
        if (read.Plan.GroupedBy >= columns.Length || read.Plan.Value >= columns.Length)
        {
            return new IndexPage(IndexReadResult.Malformed);
        }

        if (FindOpen(read) is not { } open || Describe(open, read) is not var (leftOut, doubtful))
        {
            return PageWith(IndexReadResult.NeedsStates);
        }

        var adder = new EntryAdder(_rows, _owned, _index, read, leftOut);
        var next = adder.AddAll();
        return new IndexPage(IndexReadResult.Done, _owned)
        {
            Totals = adder.Totals.Encode(),
            Pending = [.. pending, .. doubtful],
            Next = next,
        };
    }

    // The states that may have an open transaction, as the ends of their positions; null if they can't be listed. One
    // that is pending in the index of open transactions may have one too.
    private HashSet<byte[]>? FindOpen(IndexRead read)
    {
        var open = new HashSet<byte[]>(KeyComparer.Instance);
        if (read.OpenTransactions == 0)
        {
            return open;
        }

        if (FindDefinition(_rows, read.OpenTransactions, _owned) is not { Stage: IndexStage.Ready } index)
        {
            return null;
        }

        var positions = new IndexReads(_rows, _owned, index).Positions([IndexRowKeys.All]);
        foreach (var position in positions.Take(IndexPage.MaxPending + 1))
        {
            open.Add(IndexRowKeys.OwnerOf(position.Span).ToArray());
        }

        return open.Count > IndexPage.MaxPending ? null : open;
    }

    // The keys of such states' entries, in order. The first page also gets the records of those with an entry in the
    // range; null if they are too large.
    private (List<byte[]> Entries, List<IndexedRecord> Records)? Describe(HashSet<byte[]> open, IndexRead read)
    {
        var entries = new List<byte[]>();
        var records = new List<IndexedRecord>();
        var ranges = read.Ranges();
        var bytes = 0L;
        foreach (var owner in open)
        {
            var grainKey = IndexRowKeys.GrainKeyOf(owner);
            if (RecordRow.Find(_rows, _index.RowOf(grainKey.Span)) is not { } record)
            {
                continue;
            }

            var isInRange = false;
            foreach (var indexKey in StateIndexKeys.Find(record.IndexKeys, _index.Id) ?? default)
            {
                entries.Add(IndexRowKeys.At(_index.Id, [.. indexKey.Span, .. owner]));
                isInRange |= IndexRead.Contains(ranges, indexKey);
            }

            if (isInRange && read.Wants(IndexReadFlags.Complete))
            {
                var whole = Wanted(record, grainKey, read with { Flags = IndexReadFlags.Payloads });
                records.Add(new IndexedRecord(owner, whole with { IndexKeys = default }));
                bytes += whole.PageBytes;
            }

            if (bytes > IndexPage.MaxPendingBytes)
            {
                return null;
            }
        }

        entries.Sort(IndexKey.Order);
        return (entries, records);
    }

    // What the query wants of an entry's record; null if the record does not have the entry's index key. If the open
    // states are given, it wants nothing of the others.
    private GrainRecord? Find(ReadOnlyMemory<byte> position, in IndexRead read, HashSet<byte[]>? open)
    {
        var isSettled =
            open is not null
            && !open.GetAlternateLookup<ReadOnlySpan<byte>>().Contains(IndexRowKeys.OwnerOf(position.Span));
        if (isSettled || read.Wants(IndexReadFlags.PositionsOnly))
        {
            return default(GrainRecord);
        }

        var grainKey = IndexRowKeys.GrainKeyOf(position);
        if (RecordRow.Find(_rows, _index.RowOf(grainKey.Span)) is not { } record)
        {
            return null;
        }

        var listed = StateIndexKeys.Find(record.IndexKeys, _index.Id) ?? default;
        if (!listed.Contains(IndexRowKeys.IndexKeyOf(position).Span))
        {
            return null;
        }

        return Wanted(record, grainKey, read) with
        {
            IndexKeys = default,
        };
    }

    private IndexPage States(IndexRead read, IRowLayout layout)
    {
        var records = new List<IndexedRecord>();
        var seen = 0;
        var bytes = 0L;
        var next = ReadOnlyMemory<byte>.Empty;
        foreach (var row in _rows.Scan(_index.RowOf(read.Range.From.Span), KeyRange.OfPrefix(_index.RowOf([])).To))
        {
            var grainKey = _index.GrainKeyOf(row.Key);
            if (seen++ == read.MaxRows || bytes >= read.MaxBytes)
            {
                next = grainKey;
                break;
            }

            var record = RecordRow.Decode(row.Value);
            var slot = layout.SlotOf(row.Key);
            if (record.Exists && _owned.Contains(slot))
            {
                var lacksEntry = read.Wants(IndexReadFlags.CheckEntries) && !HasEntries(record, grainKey, (ushort)slot);
                records.Add(new IndexedRecord(grainKey, Wanted(record, grainKey, read), lacksEntry));
            }

            bytes += grainKey.Length + Math.Max(row.Value.Length, record.PageBytes);
        }

        return PageWith(IndexReadResult.Done) with
        {
            Records = records,
            Next = next,
        };
    }

    private GrainRecord Wanted(in GrainRecord record, ReadOnlyMemory<byte> grainKey, in IndexRead read)
    {
        if (!read.Wants(IndexReadFlags.Payloads))
        {
            return record with { Payload = default, BaseBytes = 0 };
        }

        return record.BaseBytes > 0 ? BaseRow.Join(record, _index.RowOf(grainKey.Span).AsSpan(1), _rows.Get) : record;
    }

    private bool HasEntries(GrainRecord record, ReadOnlyMemory<byte> grainKey, ushort slot)
    {
        var indexKeys = StateIndexKeys.Find(record.IndexKeys, _index.Id);
        var value = IndexRows.ValueOf(indexKeys ?? default);
        foreach (var indexKey in indexKeys ?? default)
        {
            if (!value.SequenceEqual(_rows.Get(IndexRowKeys.EntryOf(_index.Id, indexKey.Span, grainKey.Span, slot))))
            {
                return false;
            }
        }

        return indexKeys is not null;
    }

    /// <summary>One group's part in a merge: its unread entries, its open states, and what was taken so far.</summary>
    private readonly record struct GroupScan(
        IEnumerator<ReadOnlyMemory<byte>> Entries,
        HashSet<byte[]>? Open,
        List<IndexedRecord> Records
    );

    private sealed record Definition(byte[] Row, SlotRange Owned, StoredIndex Index);
}
