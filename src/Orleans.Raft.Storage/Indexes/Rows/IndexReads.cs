using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Answers one query for an index, from rows of one moment (docs/internals/safety.md#index-queries).</summary>
internal sealed class IndexReads
{
    // A longer query leaves the replica's loop. So does one for pending states, among which many rows may be deleted.
    private const int FewRows = 64;

    private readonly IStateReader _rows;
    private readonly IRowLayout _layout;
    private readonly SlotRange _owned;
    private readonly StoredIndex _index;

    private IndexReads(IStateReader rows, IRowLayout layout, SlotRange owned, StoredIndex index) =>
        (_rows, _layout, _owned, _index) = (rows, layout, owned, index);

    /// <summary>How much a query reads.</summary>
    public static QueryReach ReachOf(in IndexRead read) =>
        read.Kind is IndexReadKind.Definition ? QueryReach.Row
        : read is { MaxRows: <= FewRows, Range.From.Span: [] or [(byte)TermKind.Value, ..] } ? QueryReach.Ranges
        : QueryReach.Page;

    /// <summary>Answers a query, and says which slots the answer covers.</summary>
    public static byte[] Answer(ISlotMachine machine, GenerationRows rows, IndexRead read)
    {
        // Usually from the cache. If the facts change before the answer is complete, SplitMachine repeats the query.
        var owned = new OwnedRows(machine, rows);

        // Builders ask for a definition all the time, and one row needs no view.
        return read.Kind is IndexReadKind.Definition ? Labeled(rows) : rows.AtOneMoment(Labeled);

        byte[] Labeled(GenerationRows now) => owned.Label(Read(now, owned.Facts, machine.Layout, read).Encode());
    }

    /// <summary>Reads a page. Payloads that are kept elsewhere are filled in afterwards.</summary>
    public static IndexPage Read(IStateReader rows, GroupFacts facts, IRowLayout layout, IndexRead read)
    {
        if (facts.Slots is not [var owned])
        {
            return new IndexPage(IndexVerdict.NotOwned);
        }

        if (read.Kind is IndexReadKind.Definitions)
        {
            var all = rows.Scan(IndexKeys.Definitions.From, IndexKeys.Definitions.To);
            return new(IndexVerdict.Done, owned)
            {
                Indexes = [.. all.Select(row => StoredIndex.Decode(row.Value, owned))],
            };
        }

        if (rows.Get(IndexKeys.DefinitionOf(read.Index)) is not { } definition)
        {
            return new IndexPage(IndexVerdict.NotReady, owned);
        }

        var index = StoredIndex.Decode(definition, owned);
        var reads = new IndexReads(rows, layout, owned, index);
        if (read.Wants(IndexReadFlags.Complete) && index.Stage is not IndexStage.Ready)
        {
            return reads.Verdict(IndexVerdict.NotReady);
        }

        return read.Kind switch
        {
            IndexReadKind.Definitions or IndexReadKind.Definition => reads.Verdict(IndexVerdict.Done),
            IndexReadKind.States => reads.States(read),
            IndexReadKind.Entries or IndexReadKind.Count => reads.WithPending(read),
        };
    }

    private IndexPage Verdict(IndexVerdict verdict) => new(verdict, _owned) { Indexes = [_index] };

    private IndexPage WithPending(IndexRead read)
    {
        if (!read.Wants(IndexReadFlags.Complete) || _index.IsResolved)
        {
            return Entries(read);
        }

        var last = read.Wants(IndexReadFlags.SkipFailed) ? TermKind.Waiting : TermKind.Failed;
        var pending = Entries(
            new IndexRead(
                IndexReadKind.Entries,
                read.Index,
                IndexKeys.Between(TermKind.Waiting, last),
                IndexPage.MaxPending,
                IndexPage.MaxPendingBytes,
                IndexReadFlags.Payloads
            )
        );
        return pending.Verdict is not IndexVerdict.Done ? pending
            : !pending.Next.IsEmpty ? Verdict(IndexVerdict.TooManyPending)
            : Entries(read) with { Pending = pending.Records };
    }

    private IndexPage Entries(IndexRead read)
    {
        var records = new List<IndexedRecord>();
        var (count, bytes, next) = (0, 0L, ReadOnlyMemory<byte>.Empty);
        var (from, to) = (IndexKeys.At(_index.Id, read.Range.From.Span), IndexKeys.At(_index.Id, read.Range.To.Span));
        foreach (var entry in from.AsSpan().SequenceCompareTo(to) < 0 ? _rows.Scan(from, to) : [])
        {
            if (!_owned.Contains(_layout.SlotOf(entry.Key)))
            {
                continue;
            }

            var position = entry.Key.AsMemory(IndexKeys.HeaderSize);
            if (count == read.MaxRows || bytes >= read.MaxBytes)
            {
                next = position;
                break;
            }

            count++;
            if (read.Kind is IndexReadKind.Count)
            {
                continue;
            }

            if (
                RecordRow.Find(_rows, _index.RowOf(IndexKeys.GrainKeyOf(position).Span)) is not { } record
                || StateTerms.Find(record.Terms, _index.Id)?.Contains(IndexKeys.TermOf(position).Span) is not true
            )
            {
                return Verdict(_index.IsMaintained ? IndexVerdict.Damaged : IndexVerdict.NotReady);
            }

            records.Add(new IndexedRecord(position, Wanted(record, read) with { Terms = default }));
            bytes += position.Length + records[^1].Record.Payload.Length;
        }

        return new IndexPage(IndexVerdict.Done, _owned)
        {
            Records = records,
            Count = count,
            Next = next,
        };
    }

    private IndexPage States(IndexRead read)
    {
        var records = new List<IndexedRecord>();
        var (seen, bytes, next) = (0, 0L, ReadOnlyMemory<byte>.Empty);
        foreach (var row in _rows.Scan(_index.RowOf(read.Range.From.Span), KeyRange.OfPrefix(_index.RowOf([])).To))
        {
            var grainKey = _index.GrainKeyOf(row.Key);
            if (seen++ == read.MaxRows || bytes >= read.MaxBytes)
            {
                next = grainKey;
                break;
            }

            var (record, slot) = (RecordRow.Decode(row.Value), _layout.SlotOf(row.Key));
            if (record.Exists && _owned.Contains(slot))
            {
                var lacksEntry = read.Wants(IndexReadFlags.CheckEntries) && !HasEntries(record, grainKey, (ushort)slot);
                records.Add(new IndexedRecord(grainKey, Wanted(record, read), lacksEntry));
            }

            bytes += row.Value.Length;
        }

        return Verdict(IndexVerdict.Done) with
        {
            Records = records,
            Next = next,
        };
    }

    private static GrainRecord Wanted(GrainRecord record, IndexRead read) =>
        read.Wants(IndexReadFlags.Payloads) ? record : record with { Payload = default };

    private bool HasEntries(GrainRecord record, ReadOnlyMemory<byte> grainKey, ushort slot)
    {
        var terms = StateTerms.Find(record.Terms, _index.Id);
        foreach (var term in terms ?? default)
        {
            if (_rows.Get(IndexKeys.EntryOf(_index.Id, term.Span, grainKey.Span, slot)) is null)
            {
                return false;
            }
        }

        return terms is not null;
    }
}
