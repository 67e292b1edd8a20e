namespace Orleans.Raft.Admin;

/// <summary>One interval of the whole cluster. Latencies are in milliseconds, and null without requests.</summary>
internal sealed record HistoryPoint(
    DateTimeOffset Time,
    double WritesPerSecond,
    double ReadsPerSecond,
    double FailuresPerSecond,
    double? WriteP50,
    double? WriteP99,
    double? ReadP99,
    int UnderReplicated,
    int Unavailable,
    long DataBytes
)
{
    /// <summary>How many silos' samples it is made of.</summary>
    public int Silos { get; init; }

    /// <summary>Of the busiest silo.</summary>
    public double? ProcessorPercent { get; init; }

    /// <summary>Of the silo that uses the most.</summary>
    public long? MemoryBytes { get; init; }

    /// <summary>Adds up the samples of all silos, oldest first.</summary>
    public static HistoryPoint[] Merge(IEnumerable<SiloSample> samples) =>
        [
            .. samples
                .Where(sample => sample.Seconds > 0)
                .GroupBy(sample => sample.Time)
                .OrderBy(same => same.Key)
                .Select(same => Of(same.Key, [.. same])),
        ];

    private static HistoryPoint Of(long time, SiloSample[] samples)
    {
        var writes = samples.SelectMany(sample => sample.Writes).ToArray();
        return new HistoryPoint(
            DateTimeOffset.FromUnixTimeSeconds(time),
            Rate(sample => sample.Writes.Values.Sum()),
            Rate(sample => sample.Reads.Values.Sum()),
            Rate(sample => sample.Failures),
            LatencyBuckets.Percentile(writes, 0.5),
            LatencyBuckets.Percentile(writes, 0.99),
            LatencyBuckets.Percentile(samples.SelectMany(sample => sample.Reads), 0.99),
            samples.Max(sample => sample.Levels.UnderReplicated),
            samples.Max(sample => sample.Levels.Unavailable),
            samples.Sum(sample => sample.Levels.DataBytes)
        )
        {
            Silos = samples.Length,
            ProcessorPercent = samples.Max(sample => sample.Levels.ProcessorPercent),
            MemoryBytes = samples.Max(sample => sample.Levels.MemoryBytes),
        };

        double Rate(Func<SiloSample, long> count) =>
            Math.Round(samples.Sum(sample => count(sample) / sample.Seconds), 2);
    }
}
