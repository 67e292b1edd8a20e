using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Notices that the silo's own code does not get to run, so that neither its disk nor its replicas are blamed.
/// <para>
/// Twice a second, it waits for a timer and then for a thread of the pool. If that takes an election timeout too long,
/// the silo has <em>stalled</em>. The <see cref="Platform"/> knows whether the whole process stood still meanwhile. If it
/// did not, the pool had more work than the processors could do, or its threads were blocked. A single stall only explains
/// what else is seen. Stalls that recur are a finding.
/// </para>
/// </summary>
/// <param name="settings">This silo.</param>
internal sealed partial class StallMonitor(RaftSiloSettings settings)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    // Two stalls or more are a finding if they have taken so long together within the memory.
    private static readonly TimeSpan LeastTotal = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(30);

    // A stall is mentioned for this long after its end.
    private static readonly TimeSpan Lingering = TimeSpan.FromSeconds(10);

    // The silo's own TimeProvider may be one that a test moves in jumps.
    private readonly TimeProvider _time = Platform.Current.Time;
    private volatile Stall[] _stalls = [];

    // The timestamp at which the present measurement began; 0 before the first.
    private long _began;

    /// <summary>How long the timer and the pool have taken beyond their time, on average over a few seconds.</summary>
    public TimeSpan Delay { get; private set; }

    /// <summary>True while the silo's code runs late for lack of processor time, which also delays its writes.</summary>
    public bool IsOverworked =>
        Volatile.Read(ref _began) is not 0 and var began
        && (
            Delay > settings.ElectionTimeout / 50
            || _time.GetElapsedTime(began) - Interval > settings.ElectionTimeout / 10
        )
        && Platform.Current.LacksProcessors;

    /// <summary>The last stall, as the rest of a sentence about the silo; null if there was none lately.</summary>
    public string? Recent =>
        _stalls is [.., var last] && _time.GetElapsedTime(last.End) < Lingering
            ? $"has stalled for {last.Length.TotalSeconds:0.0} s, because {last.Cause}"
            : null;

    /// <summary>The finding for stalls that recur; null if they don't.</summary>
    public Finding? Finding =>
        _stalls is [_, .., var last] all
        && Recent is not null
        && all.Sum(static one => one.Length.Ticks) >= LeastTotal.Ticks
            ? Finding.Degraded(
                $"Calls through {settings.Silo} are slow or fail, because it keeps stalling: {all.Length} times within "
                    + $"{Memory.TotalSeconds} s, last for {last.Length.TotalSeconds:0.0} s, because {last.Cause}.",
                last.Remedy
            )
            : null;

    /// <summary>Watches until the silo stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            static token => ValueTask.FromResult(!token.IsCancellationRequested),
            MeasureAsync,
            exception => RoundLoop.LogFailed(settings.Logger, settings.Silo, "measuring its stalls", exception),
            stopping
        );

    private async Task MeasureAsync(CancellationToken stopping)
    {
        // The first question starts the platform's measuring thread, which must precede a pause or a lack of descriptors.
        _ = Platform.Current.LastPause;
        var began = _time.GetTimestamp();
        Volatile.Write(ref _began, began);
        await Task.Delay(Interval, _time, stopping);

        // Timers run before other work, so they alone would hardly show a starved pool.
        await Task.Yield();
        var late = _time.GetElapsedTime(began) - Interval;
        Delay += (late - Delay) / 4;
        if (late >= settings.ElectionTimeout)
        {
            Record(late, Platform.Current.LastPause);
        }
    }

    private (string Cause, Remedy Remedy) Explain(TimeSpan late, ProcessPause pause)
    {
        if (pause.Within(late + Interval) >= late / 2)
        {
            var cause = pause.IsCollection
                ? "the garbage collector stopped its process"
                : "its whole process did not run";
            return (cause, Remedies.ProcessStalls(settings.Silo));
        }

        if (Platform.Current.LacksProcessors)
        {
            return ("its processors are overloaded", Remedies.Overloaded());
        }

        return ("its thread pool had no free thread", Remedies.PoolStarved(settings.Silo));
    }

    private void Record(TimeSpan late, ProcessPause pause)
    {
        var (cause, remedy) = Explain(late, pause);
        _stalls =
        [
            .. _stalls.Where(one => _time.GetElapsedTime(one.End) < Memory),
            new(_time.GetTimestamp(), late, cause, remedy),
        ];
        var level = Finding is null ? LogLevel.Information : LogLevel.Warning;
        LogStalled(settings.Logger, level, settings.Silo, late.TotalMilliseconds, cause);
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.SiloStalled,
        Message = "Raft on {Silo}: has stalled for {Milliseconds:0} ms, because {Cause}."
    )]
    private static partial void LogStalled(
        ILogger logger,
        LogLevel level,
        string silo,
        double milliseconds,
        string cause
    );

    private sealed record Stall(long End, TimeSpan Length, string Cause, Remedy Remedy);
}
