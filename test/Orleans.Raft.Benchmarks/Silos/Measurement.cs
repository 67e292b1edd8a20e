namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>What a load showed.</summary>
/// <param name="Tally">All its calls, including those that were pending when its time was over.</param>
/// <param name="PerSecond">The calls that succeeded within its time, per second.</param>
/// <param name="Used">What the silos' processes used meanwhile; the sizes are the largest that were seen.</param>
internal sealed record Measurement(Tally Tally, double PerSecond, Usage Used)
{
    /// <summary>The rate in about the second half of a load that has lasted for 30 s or more; else that of all of it.</summary>
    public double LatePerSecond { get; init; } = PerSecond;

    public double P50 => Tally.Done.Percentile(0.5);

    public double P99 => Tally.Done.Percentile(0.99);

    /// <summary>The calls that were certainly not applied, including those rejected as busy.</summary>
    public long Failed => Tally.Failed + Tally.Busy.Count;

    public double ProcessorPerCall => PerCall(Used.ProcessorMilliseconds);

    public double PerCall(double total) => total / Math.Max(1, Tally.Done.Count);

    public override string ToString() =>
        $"{PerSecond:N0}/s, p50 {P50:0.0} p99 {P99:0.0} max {Tally.Longest:N0} ms, {Tally.Failed:N0} failed, "
        + $"{Tally.Busy.Count:N0} busy, {Tally.Unknown:N0} unknown, {Tally.Conflicts:N0} conflicts, "
        + $"{ProcessorPerCall:0.000} ms processor, {PerCall(Used.FileReads):0.00} file reads, {PerCall(Used.Written):N0} B written, "
        + $"resident {Used.Resident / 1e6:N0} MB, heap {Used.Heap / 1e6:N0} MB";
}
