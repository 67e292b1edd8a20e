namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>Latencies in buckets that are 1% wide, so that those of several processes can be added.</summary>
internal sealed class Histogram
{
    private const double LeastMilliseconds = 0.01;
    private const double Growth = 1.01;

    /// <summary>The number of calls in each bucket that has any.</summary>
    public Dictionary<int, long> Buckets { get; init; } = [];

    public long Count { get; set; }

    public void Add(double milliseconds) =>
        Add((int)Math.Log(Math.Max(1, milliseconds / LeastMilliseconds), Growth), 1);

    public void Add(Histogram other)
    {
        foreach (var (bucket, count) in other.Buckets)
        {
            Add(bucket, count);
        }
    }

    /// <summary>The milliseconds within which a share of the calls ended; 0 if there were no calls.</summary>
    public double Percentile(double share)
    {
        var left = share * Count;
        foreach (var (bucket, count) in Buckets.OrderBy(static pair => pair.Key))
        {
            if ((left -= count) <= 0)
            {
                return LeastMilliseconds * Math.Pow(Growth, bucket);
            }
        }

        return 0;
    }

    private void Add(int bucket, long count)
    {
        Buckets[bucket] = Buckets.GetValueOrDefault(bucket) + count;
        Count += count;
    }
}
