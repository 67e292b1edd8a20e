namespace Orleans.Raft.Admin;

/// <summary>
/// Counts latencies in buckets that grow by a factor of √2, from 0.06 ms to about a minute. Unlike percentiles, the
/// counts of several silos can be added up. The numbers of the buckets are sent between silos and must not change.
/// </summary>
internal sealed class LatencyBuckets
{
    private const int PerDoubling = 2;
    private const int OfOneMillisecond = 8;

    private readonly long[] _counts = new long[41];

    /// <summary>Estimates a percentile in milliseconds; null if nothing was counted.</summary>
    /// <param name="counts">Pairs of bucket and count. A bucket may occur several times.</param>
    /// <param name="share">0.99 for the 99th percentile.</param>
    public static double? Percentile(IEnumerable<KeyValuePair<int, long>> counts, double share)
    {
        var buckets = counts.GroupBy(pair => pair.Key, pair => pair.Value).OrderBy(same => same.Key).ToArray();
        var rank = buckets.Sum(same => same.Sum()) * share;
        foreach (var bucket in buckets)
        {
            var count = bucket.Sum();
            if (rank <= count)
            {
                return Math.Round(Math.Pow(2, (bucket.Key - 1 + (rank / count) - OfOneMillisecond) / PerDoubling), 3);
            }

            rank -= count;
        }

        return null;
    }

    public void Add(double milliseconds)
    {
        var bucket = Math.Ceiling(Math.Log2(milliseconds) * PerDoubling) + OfOneMillisecond;
        Interlocked.Increment(ref _counts[(int)Math.Clamp(bucket, 0, _counts.Length - 1)]);
    }

    /// <summary>Returns the buckets that are not empty, and empties them.</summary>
    public Dictionary<int, long> Take() =>
        Enumerable
            .Range(0, _counts.Length)
            .Select(bucket => KeyValuePair.Create(bucket, Interlocked.Exchange(ref _counts[bucket], 0)))
            .Where(pair => pair.Value > 0)
            .ToDictionary();
}
