using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Admin;

/// <summary>Figures of a silo that are read at a moment, unlike those that are counted over an interval.</summary>
internal sealed record SiloGaugeValues(int UnderReplicated, int Unavailable, long DataBytes)
{
    /// <summary>The process's share of its processors during the interval.</summary>
    public double? ProcessorPercent { get; init; }

    /// <summary>The process's working set.</summary>
    public long? MemoryBytes { get; init; }
}

/// <summary>What a silo's callers did during one interval.</summary>
/// <param name="Time">The end of the interval in Unix seconds, rounded to a multiple of the interval.</param>
/// <param name="Seconds">The interval's real length.</param>
/// <param name="Writes">Successful writes by latency: the counts of <see cref="LatencyBuckets"/>.</param>
/// <param name="Reads">Successful reads by latency.</param>
/// <param name="Failures">Reads and writes that failed or have an unknown outcome.</param>
/// <param name="Levels">Read at the end of the interval.</param>
internal sealed record SiloSample(
    long Time,
    double Seconds,
    Dictionary<int, long> Writes,
    Dictionary<int, long> Reads,
    long Failures,
    SiloGaugeValues Levels
);

/// <summary>
/// Keeps a silo's last hour in memory, so that the console's charts are filled when the page is opened. It listens to
/// two instruments only, which costs one atomic increment for each read or write.
/// </summary>
internal sealed partial class SiloHistory
{
    public const int IntervalSeconds = 10;
    public const int KeptSeconds = 3600;

    private readonly (LatencyBuckets Writes, LatencyBuckets Reads) _latencies = (new(), new());
    private readonly Queue<SiloSample> _samples = new();
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Func<SiloGaugeValues> _readLevels;
    private long _failures;
    private long _began;

    public SiloHistory(
        IMeterFactory meters,
        TimeProvider time,
        ILogger logger,
        Func<SiloGaugeValues> readLevels,
        CancellationToken stopping
    )
    {
        _time = time;
        _logger = logger;
        _readLevels = readLevels;
        _began = time.GetTimestamp();
        var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            var buckets = instrument.Name switch
            {
                "orleans-raft-proposal-latency" => _latencies.Writes,
                "orleans-raft-read-latency" => _latencies.Reads,
                _ => null,
            };
            if (buckets is not null && instrument.Meter.Name == RaftMetrics.Name && instrument.Meter.Scope == meters)
            {
                listener.EnableMeasurementEvents(instrument, buckets);
            }
        };
        listener.SetMeasurementEventCallback<double>(Count);
        listener.Start();

        // All silos sample at the same moments of the clock, so that their samples can be added up.
        var interval = TimeSpan.FromSeconds(IntervalSeconds);
        var first = TimeSpan.FromTicks(interval.Ticks - (time.GetUtcNow().UtcTicks % interval.Ticks));
        var timer = time.CreateTimer(_ => Sample(), state: null, first, interval);
        stopping.Register(timer.Dispose);
        stopping.Register(listener.Dispose);
    }

    public SiloSample[] Read()
    {
        lock (_samples)
        {
            return [.. _samples];
        }
    }

    /// <summary>Ends the current interval.</summary>
    public void Sample()
    {
        SiloGaugeValues levels;
        try
        {
            levels = _readLevels();
        }
        catch (Exception exception)
        {
            // The silo has not opened its store yet, or is closing it. The next sample covers this interval too.
            LogNoSample(_logger, exception);
            return;
        }

        lock (_samples)
        {
            var began = _began;
            var now = _began = _time.GetTimestamp();
            _samples.Enqueue(
                new SiloSample(
                    (_time.GetUtcNow().ToUnixTimeSeconds() + (IntervalSeconds / 2)) / IntervalSeconds * IntervalSeconds,
                    _time.GetElapsedTime(began, now).TotalSeconds,
                    _latencies.Writes.Take(),
                    _latencies.Reads.Take(),
                    Interlocked.Exchange(ref _failures, 0),
                    levels
                )
            );
            if (_samples.Count > KeptSeconds / IntervalSeconds)
            {
                _samples.Dequeue();
            }
        }
    }

    private void Count(
        Instrument _,
        double milliseconds,
        ReadOnlySpan<KeyValuePair<string, object?>> tags,
        object? state
    )
    {
        foreach (var tag in tags)
        {
            if (tag is { Key: "outcome", Value: "done" })
            {
                ((LatencyBuckets)state!).Add(milliseconds);
            }
            else if (tag is { Key: "outcome", Value: not "cancelled" })
            {
                Interlocked.Increment(ref _failures);
            }
        }
    }

    [LoggerMessage(
        EventId = (int)AdminEvent.NoSample,
        Level = LogLevel.Debug,
        Message = "No sample was taken for the console's charts"
    )]
    private static partial void LogNoSample(ILogger logger, Exception exception);
}
