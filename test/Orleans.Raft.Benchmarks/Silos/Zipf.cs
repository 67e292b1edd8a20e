namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>Keys of which the n-th most popular is chosen with a probability proportional to 1 / n^0.99.</summary>
internal static class Zipf
{
    private const double Rest = 1 - 0.99;

    // A prime, so that popular keys are no neighbors.
    private const long Stride = 1_000_003;

    /// <summary>One of so many keys. Inverts the continuous distribution, which is within 10% for the first rank.</summary>
    public static long Next(Random random, long keys)
    {
        var (from, to) = (Math.Pow(0.5, Rest), Math.Pow(keys + 0.5, Rest));
        var rank = (long)Math.Round(Math.Pow(from + (random.NextDouble() * (to - from)), 1 / Rest));
        return rank * Stride % keys;
    }
}
