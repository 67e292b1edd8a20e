using System.Diagnostics;
using System.Diagnostics.Metrics;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Costs;

/// <summary>What this process has done since its start.</summary>
internal sealed class Counts : IDisposable
{
    // Counted within a second or so, which is less than the time after which an idle group sleeps.
    private const int BackgroundMessages = 100;
    private const int Rounds = 5;

    private readonly MeterListener _listener = new();
    private long _logWrites;
    private long _messages;

    public Counts()
    {
        _listener.InstrumentPublished = (instrument, own) =>
        {
            if (instrument.Name is "orleans-raft-log-write-latency" or "orleans-raft-lane-batch-items")
            {
                own.EnableMeasurementEvents(instrument);
            }
        };
        _listener.SetMeasurementEventCallback<double>((_, _, _, _) => Interlocked.Increment(ref _logWrites));
        _listener.SetMeasurementEventCallback<int>((_, _, _, _) => Interlocked.Increment(ref _messages));
        _listener.Start();
    }

    public Cost Now =>
        new(
            Stopwatch.GetTimestamp() / (double)Stopwatch.Frequency,
            Interlocked.Read(ref _logWrites),
            Interlocked.Read(ref _messages),
            ThreadPool.CompletedWorkItemCount,
            GC.GetTotalAllocatedBytes() / 1024.0
        );

    /// <summary>What a call costs, on average over many that come one after the other.</summary>
    /// <remarks>
    /// The silos' background goes on meanwhile: heartbeats and ticks. It is counted first, and taken off; on a slow machine
    /// that is more than went on, since a channel with other messages sends no heartbeats.
    /// </remarks>
    /// <param name="output">Gets what was counted.</param>
    /// <param name="calls">How many to count; as many come before them, uncounted.</param>
    /// <param name="call">The call; gets a number that no other has.</param>
    public static async Task<Cost> OfCallsAsync(ITestOutputHelper output, int calls, Func<int, Task> call)
    {
        for (var warm = 0; warm < calls; warm++)
        {
            await call(-warm - 1);
        }

        using var counts = new Counts();
        var background = await counts.OfBackgroundAsync();
        List<Cost> rounds = [];
        var first = counts.Now;
        foreach (var numbers in Enumerable.Range(0, calls).Chunk(Math.Max(1, calls / Rounds)))
        {
            var before = counts.Now;
            foreach (var number in numbers)
            {
                await call(number);
            }

            rounds.Add(OfOne(counts.Now - before, numbers.Length));
        }

        // Now and then the background allocates megabytes at once, which the median leaves out.
        double[] kilobytes = [.. rounds.Select(static round => Math.Round(round.Kilobytes, 1)).Order()];
        var cost = OfOne(counts.Now - first, calls) with { Kilobytes = kilobytes[kilobytes.Length / 2] };
        output.WriteLine($"a call: {cost} (of {string.Join(", ", kilobytes)}); a second without any: {background}");
        return cost;

        Cost OfOne(Cost all, int count) => (all - (background * all.Seconds)) * (1.0 / count);
    }

    /// <summary>What a second without calls costs.</summary>
    public async Task<Cost> OfBackgroundAsync()
    {
        var idle = Now;
        await Until.AsyncTrue(() => Task.FromResult((Now - idle).Messages), messages => messages >= BackgroundMessages);
        var background = Now - idle;
        return background * (1 / background.Seconds);
    }

    public void Dispose() => _listener.Dispose();
}
