namespace Orleans.Raft.Storage.Indexes;

/// <summary>What an aggregate needs of each entry. Both are places among the columns and then the included values.</summary>
/// <param name="GroupedBy">The column that has a total for each of its values; null for one total.</param>
/// <param name="Value">The value that is added up; null if entries are only counted.</param>
internal readonly record struct TotalsPlan(int? GroupedBy, int? Value);

/// <summary>
/// A <see cref="Total"/> for each value of the column by which entries are grouped. It takes entries as they are
/// stored, and allocates only when it meets a new value of that column.
/// </summary>
/// <param name="columns">The index's columns, and then its included values.</param>
/// <param name="plan">What is added up.</param>
internal sealed class IndexTotals(ColumnShape[] columns, TotalsPlan plan)
{
    // About what a total takes when it is encoded.
    private const int TotalBytes = 100;

    private readonly Dictionary<byte[], Total> _totals = new(KeyComparer.Instance);
    private readonly int _lastColumn = Math.Max(plan.GroupedBy ?? -1, plan.Value ?? -1);
    private readonly int _firstIncluded = Array.FindIndex(columns, static column => column.IsIncluded);

    // Entries come in order, so most belong to the same total as the one before.
    private byte[] _latestKey = [];
    private Total? _latest;

    /// <summary>About the size of <see cref="Encode"/>.</summary>
    public int Bytes { get; private set; }

    /// <summary>The totals by their encoded values, in the order of the index.</summary>
    public IEnumerable<KeyValuePair<byte[], Total>> InOrder => _totals.OrderBy(static one => one.Key, IndexKey.Order);

    /// <summary>The total of entries that are not grouped.</summary>
    public Total Whole => Find([]);

    /// <summary>Adds an entry.</summary>
    /// <param name="indexKey">Its index key, without the kind. Other bytes may follow.</param>
    /// <param name="included">The values that it carries.</param>
    public void Add(ReadOnlySpan<byte> indexKey, ReadOnlySpan<byte> included)
    {
        var reader = new IndexKeyReader(indexKey);
        var key = ReadOnlySpan<byte>.Empty;
        var value = ReadOnlySpan<byte>.Empty;
        for (var at = 0; at <= _lastColumn; at++)
        {
            if (at == _firstIncluded)
            {
                reader = new IndexKeyReader(included);
            }

            var bytes = reader.Skip(columns[at]);
            if (at == plan.GroupedBy)
            {
                key = bytes;
            }

            if (at == plan.Value)
            {
                value = bytes;
            }
        }

        Find(key).Add(value);
    }

    /// <summary>Adds the totals that <see cref="Encode"/> has returned.</summary>
    public void Add(ReadOnlyMemory<byte> encoded)
    {
        var reader = new ByteReader(encoded);
        for (var left = reader.Int32(); left > 0 && !reader.IsBroken; left--)
        {
            Find(reader.Bytes().Span).Add(ref reader);
        }

        if (!reader.IsAtEnd)
        {
            throw new RaftException("A group's totals can't be read. Do all silos run the same release?");
        }
    }

    /// <summary>Throws if there are too many totals for one call.</summary>
    /// <exception cref="RaftException">There are.</exception>
    public void RequireFew(string index)
    {
        if (_totals.Count > IndexLimits.MaxTotals)
        {
            throw new RaftException(
                $"A query of index '{index}' is grouped by more than {IndexLimits.MaxTotals} different values. Limit "
                    + "that column with Between, and ask for one range after another."
            );
        }
    }

    /// <summary>Little-endian: their number (4), and of each the value (4 + n) and the <see cref="Total"/>.</summary>
    public byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.Int32(_totals.Count);
        foreach (var (key, total) in _totals)
        {
            writer.Bytes(key);
            total.Write(ref writer);
        }

        return writer.ToArray();
    }

    private Total Find(ReadOnlySpan<byte> key)
    {
        if (_latest is not null && key.SequenceEqual(_latestKey))
        {
            return _latest;
        }

        if (!_totals.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var known, out _latest))
        {
            known = key.ToArray();
            _latest = new Total(plan.Value is { } value ? columns[value] : default);
            _totals.Add(known, _latest);
            Bytes += key.Length + TotalBytes;
        }

        _latestKey = known;
        return _latest;
    }
}
