namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// What a queue's reader keeps in memory about one stream: its cursors, and the numbers of its latest entries. The events
/// themselves stay in the rows, so memory does not grow with a subscriber's lag.
/// </summary>
/// <param name="id">The stream.</param>
/// <param name="from">The reader's position when it first met the stream.</param>
internal sealed class ActiveStream(StreamId id, long from)
{
    private const int MaxRecent = 128;

    private readonly List<long> _recent = [];

    public StreamId Id => id;

    public List<StreamCursor> Cursors { get; } = [];

    /// <summary>From this number on, every entry of the stream that the reader has passed is in memory.</summary>
    public long RecentFrom { get; private set; } = from;

    /// <summary>Whether the reader may already have read an entry of the stream whose number is at least this one.</summary>
    public bool HasFrom(long number) => number < RecentFrom || (_recent.Count > 0 && number <= _recent[^1]);

    /// <summary>The first entry in memory from a number on; null if there is none.</summary>
    public long? FindRecent(long number)
    {
        var place = _recent.BinarySearch(number);
        if (place < 0)
        {
            place = ~place;
        }

        return place < _recent.Count ? _recent[place] : null;
    }

    /// <summary>The reader has passed an entry of the stream.</summary>
    public void Add(long number)
    {
        var isNeeded = Cursors.Count == 0;
        foreach (var cursor in Cursors)
        {
            isNeeded |= !cursor.TrySkipTo(number);
        }

        var excess = _recent.Count >= MaxRecent ? MaxRecent / 2 : 0;
        var obsolete = isNeeded ? excess : _recent.Count;
        if (obsolete > 0)
        {
            RecentFrom = _recent[obsolete - 1] + 1;
            _recent.RemoveRange(0, obsolete);
        }

        _recent.Add(number);
    }

    /// <summary>The reader has jumped over deleted entries, which may have been this stream's.</summary>
    public void ForgetBefore(long number)
    {
        _recent.Clear();
        RecentFrom = number;
    }
}
