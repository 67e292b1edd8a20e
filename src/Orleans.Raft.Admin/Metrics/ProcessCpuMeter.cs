namespace Orleans.Raft.Admin;

/// <summary>Measures the processor time of this process from one call to the next.</summary>
internal sealed class ProcessCpuMeter(TimeProvider time)
{
    private readonly Lock _gate = new();
    private (long At, TimeSpan Used) _last = (time.GetTimestamp(), Environment.CpuUsage.TotalTime);

    /// <summary>The share of all processors that .NET may use, in percent.</summary>
    public double TakeProcessorPercent()
    {
        lock (_gate)
        {
            var before = _last;
            var now = _last = (time.GetTimestamp(), Environment.CpuUsage.TotalTime);
            var available = time.GetElapsedTime(before.At, now.At) * Environment.ProcessorCount;
            return available > TimeSpan.Zero
                ? Math.Round(Math.Min(100, 100 * ((now.Used - before.Used) / available)), 1)
                : 0;
        }
    }
}
