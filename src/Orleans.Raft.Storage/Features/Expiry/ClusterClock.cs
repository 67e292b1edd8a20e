using Microsoft.Extensions.DependencyInjection;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>Requests for the times of the silos that make up the cluster's clock.</summary>
/// <param name="Answers">Each ends within seconds, with null if its silo did not answer.</param>
/// <param name="Majority">How many answers are needed.</param>
internal sealed record ClockPoll(IReadOnlyList<Task<DateTimeOffset?>> Answers, int Majority);

/// <summary>The time by which states expire, which no single silo decides (docs/safety/expiry.md#cluster-clock).</summary>
/// <remarks>
/// <para>
/// A wrong clock could delete a state early in two ways: by being ahead when the deadline is checked, and by being
/// behind when the time of a write is stored. So this class asks several silos for their times, and derives two
/// <see cref="ClockBounds">bounds</see> that a majority confirms. A write stores the later one, and a deadline is
/// compared with the earlier one. If an odd number of silos answers, and no other is asked, both are the median.
/// </para>
/// <para>
/// The silos are asked only on demand. Between two polls, the bounds advance with this silo's monotonic clock. If its
/// date moves differently, because it was set or the machine was suspended, the last poll is discarded.
/// </para>
/// </remarks>
/// <param name="time">This silo's clock.</param>
/// <param name="poll">Asks the silos.</param>
internal sealed class ClusterClock(TimeProvider time, Func<ClockPoll> poll)
{
    /// <summary>The time of a write for which no majority has answered. The sweeper replaces it later.</summary>
    public static readonly DateTimeOffset Unknown = DateTimeOffset.MaxValue;

    // From this age on, a poll that is used is also repeated. So callers wait only after a pause.
    private static readonly TimeSpan RefreshAge = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(5);

    // Keeps an idle cluster quiet while its clocks agree.
    private static readonly TimeSpan MaxGuessAge = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan MaxJump = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxOwnError = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private volatile Sample? _sample;
    private Task<Sample>? _polling;

    /// <summary>The clock of a silo that has Raft grain storage.</summary>
    public static ClusterClock Of(IServiceProvider services) => services.GetRequiredService<ClusterClock>();

    /// <summary>A time that is not before the call; <see cref="Unknown"/> if no majority answers.</summary>
    public async ValueTask<DateTimeOffset> StampAsync(CancellationToken cancellationToken) =>
        Advance(await RecentAsync(cancellationToken))?.Latest ?? Unknown;

    /// <summary>Whether a majority has seen a time pass; null if no majority answers.</summary>
    public async ValueTask<bool?> HasPassedAsync(DateTimeOffset deadline, CancellationToken cancellationToken)
    {
        var asked = time.GetTimestamp();
        var sample = await RecentAsync(cancellationToken);

        // Only a reading proves it: this silo's monotonic clock may run fast.
        while (sample.Began < asked && sample.Bounds?.Earliest < deadline && Advance(sample)?.Earliest >= deadline)
        {
            sample = await PollAsync().WaitAsync(cancellationToken);
        }

        return sample.Bounds is { } bounds ? bounds.Earliest >= deadline : null;
    }

    /// <summary>The likely bounds, which only tell whether to look closer; null if no majority answers.</summary>
    public async ValueTask<ClockBounds?> GuessAsync(CancellationToken cancellationToken) =>
        Advance(
            Find(MaxGuessAge) is { Bounds: { AreClose: true } bounds } sample
            && bounds.ErrorOf(sample.Own).Duration() <= MaxOwnError
                ? sample
                : Find(MaxAge) ?? await PollAsync().WaitAsync(cancellationToken)
        );

    private ValueTask<Sample> RecentAsync(CancellationToken cancellationToken)
    {
        if (Find(RefreshAge) is { } fresh)
        {
            return new(fresh);
        }

        var polling = PollAsync();
        return Find(MaxAge) is { } older ? new(older) : new(polling.WaitAsync(cancellationToken));
    }

    private Sample? Find(TimeSpan maxAge) =>
        _sample is { } sample
        && time.GetElapsedTime(sample.Ended) <= maxAge
        && (time.GetUtcNow() - sample.Own - time.GetElapsedTime(sample.Began)).Duration() <= MaxJump
            ? sample
            : null;

    // The silos read their clocks after the poll began, so the later bound errs on the late side.
    private ClockBounds? Advance(Sample sample) => sample.Bounds?.After(time.GetElapsedTime(sample.Began));

    private Task<Sample> PollAsync()
    {
        lock (_gate)
        {
            // On the thread pool, because the caller may be a grain, whose turns would delay all others who wait.
            return _polling is { IsCompleted: false } ? _polling : _polling = Task.Run(CollectAsync);
        }
    }

    private async Task<Sample> CollectAsync()
    {
        var began = time.GetTimestamp();
        var own = time.GetUtcNow();
        var (answers, majority) = poll();
        var waiting = answers.ToList();
        var readings = new List<DateTimeOffset>();
        while (waiting.Count > 0 && ClockBounds.Of(readings, majority) is not { AreClose: true })
        {
            var answer = await Task.WhenAny(waiting);
            waiting.Remove(answer);
            if (await answer is { } reading)
            {
                readings.Add(reading);
            }
        }

        return _sample = new Sample(ClockBounds.Of(readings, majority), own, began, time.GetTimestamp());
    }

    /// <summary>The result of a poll.</summary>
    /// <param name="Bounds">Null if no majority has answered.</param>
    /// <param name="Own">This silo's time when the poll began.</param>
    /// <param name="Began">The timestamp of that moment.</param>
    /// <param name="Ended">The timestamp of the poll's end.</param>
    private sealed record Sample(ClockBounds? Bounds, DateTimeOffset Own, long Began, long Ended);
}
