namespace Orleans.Raft.Replication;

/// <summary>
/// What queries have computed from ranges of one replica's rows, kept until a row in the range changes
/// (docs/safety/indexes.md#kept-ranges). A definition is then decoded once, and a sum reads only the ranges that were
/// written since the last one.
/// </summary>
/// <remarks>
/// <para>
/// Queries read from views, while the replica goes on applying commands. So a value must be kept, and used, only by a
/// query whose view has the range as it is now. The replica makes its changes visible in batches, and a <b>moment</b>
/// is the number of those batches. A query notes the moment before it opens its view. Each range has the moment at which
/// its latest change is visible, and is <b>current</b> for the queries from that moment on.
/// </para>
/// <para>
/// The earlier changes of a new range are unknown, so it counts as changed with the replica's latest change of any row.
/// On a busy replica, one query therefore names a range, and the next one gives it its value.
/// </para>
/// </remarks>
/// <param name="generation">The rows that it is for.</param>
internal sealed class RangeCache(long generation)
{
    /// <summary>With more ranges, it begins anew. So many totals take about 6 MB.</summary>
    public const int MaxRanges = 16_384;

    private readonly Lock _gate = new();

    // In order, and without overlaps.
    private readonly List<Kept> _ranges = [];
    private long _moment;
    private long _changedAt;

    /// <summary>The rows that it is for.</summary>
    public long Generation => generation;

    /// <summary>The cache for a view that is opened after this call.</summary>
    public KeptRanges BeforeView() => new(this, Volatile.Read(ref _moment));

    /// <summary>A row is about to be written or deleted.</summary>
    public void OnChanging(ReadOnlySpan<byte> key)
    {
        lock (_gate)
        {
            _changedAt = _moment + 1;
            var at = FirstEndingAfter(key);
            if (at < _ranges.Count && key.SequenceCompareTo(_ranges[at].From) >= 0)
            {
                _ranges[at].ChangedAt = _changedAt;
                _ranges[at].Value = null;
            }
        }
    }

    /// <summary>All changes so far are visible.</summary>
    public void OnVisible() => Interlocked.Increment(ref _moment);

    /// <inheritdoc cref="KeptRanges.FirstFrom"/>
    public KeptRange? FirstFrom(ReadOnlySpan<byte> key, long moment)
    {
        lock (_gate)
        {
            var at = FirstEndingAfter(key);
            if (at < _ranges.Count && key.SequenceCompareTo(_ranges[at].From) > 0)
            {
                at++;
            }

            if (at == _ranges.Count)
            {
                return null;
            }

            var range = _ranges[at];
            return new KeptRange(range.From, range.To, range.ChangedAt <= moment ? range.Value : null);
        }
    }

    /// <inheritdoc cref="KeptRanges.Keep"/>
    public void Keep(byte[] from, byte[] to, object value, long moment)
    {
        lock (_gate)
        {
            if (_ranges.Count == MaxRanges)
            {
                _ranges.Clear();
            }

            var at = FirstEndingAfter(from);
            if (at == _ranges.Count || to.SequenceCompareTo(_ranges[at].From) <= 0)
            {
                _ranges.Insert(at, new Kept(from, to) { ChangedAt = _changedAt });
            }

            var range = _ranges[at];
            var isSame = from.SequenceEqual(range.From) && to.SequenceEqual(range.To);
            if (isSame && range.ChangedAt <= moment)
            {
                range.Value = value;
            }
        }
    }

    /// <inheritdoc cref="KeptRanges.Forget"/>
    public void Forget(ReadOnlySpan<byte> from)
    {
        lock (_gate)
        {
            var at = FirstEndingAfter(from);
            if (at < _ranges.Count && from.SequenceEqual(_ranges[at].From))
            {
                _ranges.RemoveAt(at);
            }
        }
    }

    private int FirstEndingAfter(ReadOnlySpan<byte> key)
    {
        var low = 0;
        var high = _ranges.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (key.SequenceCompareTo(_ranges[middle].To) < 0)
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low;
    }

    private sealed class Kept(byte[] from, byte[] to)
    {
        public byte[] From => from;

        public byte[] To => to;

        public long ChangedAt { get; set; }

        public object? Value { get; set; }
    }
}

/// <summary>A range that a query has named.</summary>
/// <param name="From">Its first key.</param>
/// <param name="To">The first key after it.</param>
/// <param name="Value">What was computed from the rows that the view has there; null if that is unknown.</param>
internal readonly record struct KeptRange(byte[] From, byte[] To, object? Value);

/// <summary>A <see cref="RangeCache"/> as one view may use it. The default has no range, and keeps none.</summary>
internal readonly struct KeptRanges(RangeCache? cache, long moment)
{
    /// <summary>False for the default.</summary>
    public bool IsOn => cache is not null;

    /// <summary>The first range that begins at a key or after it.</summary>
    public KeptRange? FirstFrom(ReadOnlySpan<byte> key) => cache?.FirstFrom(key, moment);

    /// <summary>
    /// Offers a value that depends only on the view's rows in a range, and never changes. A range that overlaps another
    /// one is ignored.
    /// </summary>
    public void Keep(byte[] from, byte[] to, object value) => cache?.Keep(from, to, value, moment);

    /// <summary>Drops the range that begins at a key, so that queries can divide its rows anew.</summary>
    public void Forget(ReadOnlySpan<byte> from) => cache?.Forget(from);
}
