namespace Orleans.Raft.Replication;

/// <summary>
/// Remembers in which of the last seconds a channel had a slow round trip. TCP hides lost packets, and the shortest round
/// trip stays as it was, but each retransmission holds all messages up for 200 ms or more. Seconds are counted instead of
/// batches, so that the figure hardly depends on the load, and one long pause counts once. Used under the channel's lock.
/// </summary>
internal sealed class SlowRoundTrips
{
    /// <summary>The seconds that are remembered.</summary>
    public const int Window = 20;

    private static readonly TimeSpan LeastDelay = TimeSpan.FromMilliseconds(150);

    private readonly Queue<(long Second, TimeSpan Trip)> _slow = new();
    private long _lastSecond = long.MinValue;

    /// <summary>A receipt has come.</summary>
    public void OnAnswer(TimeSpan now, TimeSpan trip, NetworkDelay distance)
    {
        if (trip - distance.RoundTrip >= LeastDelay && (long)now.TotalSeconds != _lastSecond)
        {
            Forget(now);
            _slow.Enqueue((_lastSecond = (long)now.TotalSeconds, trip));
        }
    }

    /// <summary>The number of seconds with a slow round trip, and the median of those trips.</summary>
    public (int Seconds, TimeSpan Trip) Read(TimeSpan now)
    {
        Forget(now);
        return _slow.Count == 0
            ? default
            : (_slow.Count, _slow.Select(static one => one.Trip).Order().ElementAt(_slow.Count / 2));
    }

    /// <summary>The peer has restarted.</summary>
    public void Clear() => _slow.Clear();

    private void Forget(TimeSpan now)
    {
        while (_slow.TryPeek(out var first) && now.TotalSeconds - first.Second >= Window)
        {
            _slow.Dequeue();
        }
    }
}
