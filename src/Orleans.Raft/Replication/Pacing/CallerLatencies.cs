namespace Orleans.Raft.Replication;

/// <summary>What a silo's callers have got in a short time.</summary>
/// <param name="PerSecond">The rate of their successful requests.</param>
/// <param name="Mean">The mean latency, in milliseconds.</param>
/// <param name="Tail">Its 99th percentile.</param>
internal readonly record struct CallerWindow(double PerSecond, double Mean, double Tail);

/// <summary>Collects the latencies of a silo's callers. Any thread may add one, and one thread takes them.</summary>
internal sealed class CallerLatencies
{
    private const int BucketsPerDoubling = 8;
    private const double LeastMilliseconds = 0.25;

    private readonly int[] _buckets = new int[16 * BucketsPerDoubling];

    /// <summary>The latencies that have not been taken yet.</summary>
    public int Count => _buckets.Sum();

    public void Add(TimeSpan latency)
    {
        var doublings = Math.Log2(Math.Max(1, latency.TotalMilliseconds / LeastMilliseconds));
        Interlocked.Increment(ref _buckets[Math.Min((int)(doublings * BucketsPerDoubling), _buckets.Length - 1)]);
    }

    /// <summary>Ends a window of some length.</summary>
    public CallerWindow Take(TimeSpan length)
    {
        var slowest = Count / 100;
        var count = 0;
        var sum = 0.0;
        var tail = 0.0;
        for (var bucket = _buckets.Length - 1; bucket >= 0; bucket--)
        {
            if (_buckets[bucket] > 0)
            {
                var calls = Interlocked.Exchange(ref _buckets[bucket], 0);
                var latency = LeastMilliseconds * Math.Pow(2, (double)bucket / BucketsPerDoubling);
                if (count <= slowest)
                {
                    tail = latency;
                }

                count = count + calls;
                sum = sum + (calls * latency);
            }
        }

        return new(count / length.TotalSeconds, sum / Math.Max(1, count), tail);
    }
}
