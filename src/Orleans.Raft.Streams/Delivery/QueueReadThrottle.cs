namespace Orleans.Raft.Storage.Streams;

/// <summary>Spaces the reads of a busy queue that has many streams.</summary>
/// <remarks>
/// Before each read, Orleans' agent walks all streams that it knows. With ten thousand streams that costs more than
/// delivering an event, and a reader that returned each entry at once would spend most of its time there. So the walk is
/// timed, and the reader lets entries gather for a multiple of that time. There is no pause on a quiet queue,
/// or after a read of the most entries that one can have.
/// </remarks>
internal sealed class QueueReadThrottle(TimeProvider time)
{
    private const int PausePerWalk = 50;

    // After a read of several entries, a queue counts as busy for this many reads.
    private const int BusyReads = 8;

    // Timers are not more exact than this.
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(50);

    private long _walkBegan;
    private TimeSpan _lastWalk;
    private int _busyReads;

    /// <summary>The agent is about to walk its streams.</summary>
    public void BeginWalk() => _walkBegan = time.GetTimestamp();

    /// <summary>The agent asks for entries. Returns how long they are to gather.</summary>
    public TimeSpan EndWalk()
    {
        // The shorter of two walks counts, since the thread may have been suspended during one.
        var before = _lastWalk;
        _lastWalk = time.GetElapsedTime(_walkBegan);
        var pause = Shorter(Shorter(before, _lastWalk) * PausePerWalk, LongestPause);
        return _busyReads > 0 && pause >= ShortestPause ? pause : TimeSpan.Zero;
    }

    /// <summary>The agent gets some entries.</summary>
    public void OnRead(int entries) =>
        _busyReads = entries switch
        {
            >= QueueCache.MaxRead => 0,
            > 1 => BusyReads,
            _ => Math.Max(0, _busyReads - 1),
        };

    private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;
}
