using System.Diagnostics;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Tells whether reads wait for the disk, from the share of slow ones among the recent ones. An average time would not
/// do: on busy processors, a rare read takes milliseconds without any disk. Threads update the share without a lock,
/// since a lost sample does no harm.
/// </summary>
/// <param name="time">Measures for how long reads have been quick.</param>
internal sealed class SlowReadDetector(TimeProvider time)
{
    private const double Weight = 1.0 / 128;
    private const double SlowFrom = 1.0 / 20;
    private const double QuickFrom = 1.0 / 100;
    private const double MostlyFrom = 1.0 / 4;

    private static readonly TimeSpan SlowRead = TimeSpan.FromMicroseconds(500);

    // A large batch reads thousands of loaded rows from the cache in a row, and the next batch is as cold as it was.
    private static readonly TimeSpan StaysSlow = TimeSpan.FromSeconds(3);

    // A store that has just opened has nothing in its cache.
    private double _share = SlowFrom;
    private long _slowAt = time.GetTimestamp();

    /// <summary>True while a notable part of the recent reads was slow.</summary>
    public bool IsSlow { get; private set; } = true;

    /// <summary>True while many rows have to come from the disk.</summary>
    public bool IsMostlySlow => _share >= MostlyFrom;

    /// <summary>A read that began at this timestamp has ended.</summary>
    public void OnRead(long began) => Add(Stopwatch.GetElapsedTime(began));

    /// <summary>A read has taken so long.</summary>
    public void Add(TimeSpan taken)
    {
        // The floor keeps the share from becoming a denormal number, with which arithmetic is slow.
        var share = _share = Math.Max(1e-6, _share + (((taken >= SlowRead ? 1 : 0) - _share) * Weight));
        if (share >= SlowFrom)
        {
            IsSlow = true;
            _slowAt = time.GetTimestamp();
        }
        else if (IsSlow && share < QuickFrom && time.GetElapsedTime(_slowAt) >= StaysSlow)
        {
            IsSlow = false;
        }
    }
}
