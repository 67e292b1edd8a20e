using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>Gathers the records of a <see cref="GrainPage"/>: as many as fit, and one at least.</summary>
/// <param name="pageBytes">The size of the page.</param>
/// <param name="bases">Finds the bases of the records; null if those are joined already.</param>
internal sealed class PageBuilder(int pageBytes, RowLookup? bases = null)
{
    private long _bytes;
    private int _passed;

    /// <summary>The records so far.</summary>
    public List<KeyedRecord> Records { get; } = [];

    /// <summary>Adds a record; false where the page is full without it.</summary>
    public bool TryAdd(in KeyedRecord item)
    {
        if (Records.Count > 0 && _bytes + item.Record.PageBytes > pageBytes)
        {
            return false;
        }

        Records.Add(bases is null ? item : item with { Record = BaseRow.Join(item.Record, item.Key.Span, bases) });
        _bytes += item.Key.Length + item.Record.PageBytes;
        return true;
    }

    /// <summary>Takes the next row of a listing, and returns the page if it ends there.</summary>
    /// <param name="key">The record's key.</param>
    /// <param name="listed">The record; null for a row that is passed over.</param>
    public GrainPage? Take(ReadOnlyMemory<byte> key, GrainRecord? listed)
    {
        if (listed is { } record)
        {
            return TryAdd(new KeyedRecord(key, record)) ? null : new GrainPage(Records, IsLast: false);
        }

        return ++_passed == GrainPage.MaxRows ? new GrainPage(Records, IsLast: false, key) : null;
    }

    /// <summary>
    /// Estimates how many more records fit, 1 to <paramref name="most"/>, from the average size so far. A payload's
    /// size is known only after it is fetched, and a payload that does not fit is fetched again for the next page.
    /// </summary>
    public int CountThatFits(int most) =>
        Records.Count == 0 ? 1 : (int)Math.Clamp((pageBytes - _bytes) * Records.Count / Math.Max(1, _bytes), 1, most);
}
