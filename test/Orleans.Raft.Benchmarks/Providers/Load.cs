using System.Diagnostics;
using System.Globalization;
using Orleans.Raft.Benchmarks.Network;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>One row of the comparison: what is called, and by how many at once.</summary>
internal sealed record Load(IStore Store, bool IsRead, int Callers)
{
    /// <summary>The milliseconds of the links' round trip, where a run has several.</summary>
    public double? RoundTrip { get; init; }

    public override string ToString() =>
        $"{Store.Name, -12} {Callers, 4} {(IsRead ? "readers" : "writers")}{(RoundTrip is null ? "" : $" at {RoundTrip} ms")}";

    /// <summary>Runs the closed loops for a time.</summary>
    public Task<Sample> MeasureAsync(TimeSpan duration)
    {
        if (RoundTrip is { } roundTrip)
        {
            Links.Use(roundTrip);
        }

        if (Store is ProcessStore elsewhere)
        {
            return elsewhere.MeasureAsync(IsRead, Callers, duration);
        }

        var began = Stopwatch.GetTimestamp();
        return MeasureAsync(() => Stopwatch.GetElapsedTime(began) >= duration);
    }

    /// <summary>Runs the closed loops until something is over.</summary>
    public async Task<Sample> MeasureAsync(Func<bool> isOver)
    {
        var (processor, items) = (Environment.CpuUsage.TotalTime, ThreadPool.CompletedWorkItemCount);
        var (bytes, began) = (GC.GetTotalAllocatedBytes(), Stopwatch.GetTimestamp());
        var latencies = await Task.WhenAll(
            Enumerable.Range(0, Callers).Select(caller => Task.Run(() => CallUntilAsync(caller, isOver)))
        );
        var elapsed = Stopwatch.GetElapsedTime(began).TotalSeconds;
        processor = Environment.CpuUsage.TotalTime - processor;
        var sorted = latencies.SelectMany(each => each).Order().ToList();
        return new Sample(
            sorted.Count / elapsed,
            Statistics.Percentile(sorted, 0.5),
            Statistics.Percentile(sorted, 0.99),
            processor.TotalMilliseconds / sorted.Count,
            (ThreadPool.CompletedWorkItemCount - items) / (double)sorted.Count,
            (GC.GetTotalAllocatedBytes() - bytes) / 1024.0 / sorted.Count
        );
    }

    // The callers go through all keys, each through its own share, so that all grains stay in use.
    private async Task<List<double>> CallUntilAsync(int caller, Func<bool> isOver)
    {
        var own = new List<double>();
        var key = caller;
        do
        {
            var began = Stopwatch.GetTimestamp();
            await (IsRead ? Store.ReadAsync(key) : Store.WriteAsync(key));
            own.Add(Stopwatch.GetElapsedTime(began).TotalMilliseconds);
            key = key + Callers < Store.Keys ? key + Callers : caller;
        } while (!isOver());

        return own;
    }
}

/// <summary>What one measurement of a load showed; the last three are per operation.</summary>
internal sealed record Sample(
    double PerSecond,
    double P50,
    double P99,
    double Processor,
    double Items,
    double Kilobytes
)
{
    public override string ToString() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{PerSecond:N0}/s, p50 {P50:0.00} ms, p99 {P99:0.00} ms, {Processor:0.000} ms processor, "
                + $"{Items:0.0} work items, {Kilobytes:0.0} KB"
        );
}
