using System.Runtime.InteropServices;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Adds up one group's entries for an aggregate, and reads as few of them as it can.</summary>
/// <remarks>
/// Reading an entry from the store costs far more than adding it. So a scan cuts the entries into <b>blocks</b>, and
/// leaves the totals of each in the replica's <see cref="RangeCache"/>. A later aggregate takes the totals of the blocks
/// that lie within its range, and reads only the two ends and the blocks that were written since. Nothing of this is
/// stored, so a write pays only for marking its block.
/// </remarks>
/// <param name="rows">The group's rows, of one moment.</param>
/// <param name="owned">The slots whose entries count.</param>
/// <param name="index">The index.</param>
/// <param name="read">The ranges, what is added up, and the limits.</param>
/// <param name="leftOut">The keys of entries that do not count, in order.</param>
internal sealed class EntryAdder(
    GenerationRows rows,
    SlotRange owned,
    StoredIndex index,
    IndexRead read,
    List<byte[]> leftOut
)
{
    // A block keeps the totals of a few kinds of aggregates, and none that has many values of its grouped column.
    private const int MaxPlans = 4;
    private const int MaxKeptBytes = 512;

    private readonly int _blockEntries = Math.Max(2, Platform.Current.Limit(64));
    private readonly KeptRanges _kept = rows.Kept;
    private readonly ColumnShape[] _columns = index.ColumnShapes;
    private int _steps;

    /// <summary>What was added so far.</summary>
    public IndexTotals Totals { get; } = new(index.ColumnShapes, read.Plan);

    private bool IsAtLimit => _steps >= read.MaxRows || Totals.Bytes >= read.MaxBytes;

    /// <summary>Returns the position at which a limit has ended it; empty if all entries were added.</summary>
    public ReadOnlyMemory<byte> AddAll()
    {
        foreach (var range in read.Ranges())
        {
            var from = IndexRowKeys.At(index.Id, range.From.Span);
            if (AddRange(from, IndexRowKeys.At(index.Id, range.To.Span)) is { } next)
            {
                return next.AsMemory(IndexRowKeys.HeaderSize);
            }
        }

        return default;
    }

    // These three return the key at which a limit has ended them, or null.
    private byte[]? AddRange(byte[] from, byte[] to)
    {
        while (from.SequenceCompareTo(to) < 0)
        {
            if (_kept.FirstFrom(from) is not { } block || block.To.SequenceCompareTo(to) > 0)
            {
                return AddGap(from, to, endsAtBlock: false);
            }

            var next = from.SequenceEqual(block.From) ? null : AddGap(from, block.From, endsAtBlock: true);
            if ((next ?? AddBlock(block)) is { } unread)
            {
                return unread;
            }

            from = block.To;
        }

        return null;
    }

    private byte[]? AddBlock(KeptRange block)
    {
        if (IsAtLimit)
        {
            return block.From;
        }

        var known = block.Value is BlockTotals[] kept && !LeavesOut(block.From, block.To) ? kept : [];
        foreach (var one in known)
        {
            if (one.Plan == read.Plan && one.Owned == owned)
            {
                _steps++;
                Totals.Add(one.Encoded);
                return null;
            }
        }

        var totals = new IndexTotals(_columns, read.Plan);
        var most = 4 * _blockEntries;
        foreach (var (key, included) in rows.ScanBorrowed(block.From, block.To))
        {
            if (most-- == 0)
            {
                // Writes have gathered here, and each of them would make a query read them all.
                _kept.Forget(block.From);
                Totals.Add(totals.Encode());
                return AddGap(key.ToArray(), block.To, endsAtBlock: true);
            }

            Add(totals, key.Span, included);
        }

        Keep(block.From, block.To, totals, known);
        return null;
    }

    private byte[]? AddGap(byte[] from, byte[] to, bool endsAtBlock)
    {
        var totals = new IndexTotals(_columns, read.Plan);
        var entries = 0;
        var isLong = false;
        foreach (var (key, included) in rows.ScanBorrowed(from, to))
        {
            if (entries == _blockEntries && _kept.IsOn)
            {
                var end = key.ToArray();
                Keep(from, end, totals, []);
                from = end;
                totals = new IndexTotals(_columns, read.Plan);
                entries = 0;
                isLong = true;
            }

            if (IsAtLimit || totals.Bytes >= read.MaxBytes)
            {
                Totals.Add(totals.Encode());
                return key.ToArray();
            }

            Add(totals, key.Span, included);
            entries++;
        }

        // Reports repeat their ranges, such as a tenant's. But short or moving ones would fill the cache with crumbs.
        if (endsAtBlock || isLong)
        {
            Keep(from, to, totals, []);
        }
        else
        {
            Totals.Add(totals.Encode());
        }

        return null;
    }

    // Nothing here allocates for an entry.
    private void Add(IndexTotals totals, ReadOnlySpan<byte> key, ReadOnlySpan<byte> included)
    {
        _steps++;
        var position = key[IndexRowKeys.HeaderSize..];
        var isLeftOut = FirstLeftOutFrom(key) is { } first && key.SequenceEqual(first);
        if (!isLeftOut && owned.Contains(IndexRowKeys.SlotOf(position)))
        {
            totals.Add(position[1..], included);
        }
    }

    private void Keep(byte[] from, byte[] to, IndexTotals totals, BlockTotals[] known)
    {
        var encoded = totals.Encode();
        Totals.Add(encoded);
        if (encoded.Length <= MaxKeptBytes && !LeavesOut(from, to))
        {
            BlockTotals[] all = [new(read.Plan, owned, encoded), .. known.Take(MaxPlans - 1)];
            _kept.Keep(from, to, all);
        }
    }

    // Totals that leave an entry out are of no use to another query, and those of others have that entry.
    private bool LeavesOut(byte[] from, byte[] to) =>
        FirstLeftOutFrom(from) is { } first && first.SequenceCompareTo(to) < 0;

    private byte[]? FirstLeftOutFrom(ReadOnlySpan<byte> key)
    {
        var found = CollectionsMarshal.AsSpan(leftOut).BinarySearch(new Sought(key));
        var at = found < 0 ? ~found : found;
        return at < leftOut.Count ? leftOut[at] : null;
    }

    private readonly record struct BlockTotals(TotalsPlan Plan, SlotRange Owned, byte[] Encoded);

    private readonly ref struct Sought(ReadOnlySpan<byte> key) : IComparable<byte[]>
    {
        private readonly ReadOnlySpan<byte> _key = key;

        public int CompareTo(byte[]? other) => _key.SequenceCompareTo(other);
    }
}
