using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>Lets all background work of a silo yield to the cluster's callers (docs/monitoring.md#background-work).</summary>
/// <remarks>
/// <para>
/// Each silo's <see cref="CallerLatencyMonitor"/> asks for some <b>restraint</b>, the channels announce it, and the
/// highest one applies. Without restraint, work runs at full speed. With it, all work shares one allowance of time.
/// Work proceeds in
/// <b>steps</b>, and after each it <b>rests</b> until the allowance has covered that step and all earlier ones. So the
/// sum is bounded however many kinds of work run, and a step that hangs holds up no other.
/// </para>
/// <para>
/// A step counts with its duration. Steps that run many at a time and share their round trips have a <b>weight</b>
/// below 1. The allowance never falls to zero, so all work ends.
/// </para>
/// </remarks>
/// <param name="time">The silo's time.</param>
/// <param name="restraint">The restraint that applies now.</param>
internal sealed class Pacer(TimeProvider time, Func<int> restraint)
{
    /// <summary>The rate at which a silo's searches for damage read together, even without callers.</summary>
    public const long ReadBytesPerSecond = 16 << 20;

    // Reading at that rate takes about a quarter of a thread.
    private const double ReadWeight = 0.25;

    // At this restraint, one step runs at a time on average. Two more halve that.
    private const int OneAtATime = 4;

    // Work with short steps is not to starve behind work with long ones.
    private const int MostRestPerWork = 100;

    private const int LargestStepBytes = 1 << 20;

    // A longer step has mostly waited, as for an election.
    private static readonly TimeSpan LongestStep = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LongestRest = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LongestSleep = TimeSpan.FromMilliseconds(100);

    // Rests end at multiples of this. So short ones add up until they are worth a timer, and workers keep their batches.
    private static readonly TimeSpan Beat = TimeSpan.FromMilliseconds(10);

    private static readonly AsyncLocal<bool> Background = new();

    private readonly long _origin = time.GetTimestamp();
    private readonly SharedRateLimit _steps = new();
    private readonly SharedRateLimit _reads = new();

    /// <summary>Whether the running code is background work, whose requests do not count as those of callers.</summary>
    public static bool IsBackground => Background.Value;

    /// <summary>How many steps run at a time on average, with the most restraint.</summary>
    public static double LeastShare => ShareAt(SiloLoad.MostRestraint);

    /// <summary>The most that a step should move. Rests alone would not help the calls that wait behind a step.</summary>
    public int StepBytes => LargestStepBytes >> (Math.Min(restraint(), OneAtATime) / 2);

    private TimeSpan Now => time.GetElapsedTime(_origin);

    /// <summary>Marks the rest of the calling async method as background work, with all that it calls.</summary>
    public static void EnterBackground() => Background.Value = true;

    /// <summary>Counts a step that has just ended, and waits until the next one may begin.</summary>
    public Task RestAsync(TimeSpan took, CancellationToken cancellationToken) =>
        RestAsync(took, weight: 1, isUrgent: null, cancellationToken);

    /// <summary>The same, for a step that is light or may be urgent.</summary>
    /// <param name="took">Its duration.</param>
    /// <param name="weight">The part of its duration that counts.</param>
    /// <param name="isUrgent">Ends the rest. A step that is urgent does not count, or it would starve other work.</param>
    /// <param name="cancellationToken">Ends the rest with an exception.</param>
    public Task RestAsync(TimeSpan took, double weight, Func<bool>? isUrgent, CancellationToken cancellationToken)
    {
        if (restraint() is not (> 0 and var level) || isUrgent?.Invoke() is true)
        {
            return Task.CompletedTask;
        }

        var now = Now;
        var counted = Shorter(took, LongestStep);
        var end = _steps.Take(counted * weight / ShareAt(level), now - counted, now + LongestRest);
        return WaitAsync(
            Shorter(end, now + (MostRestPerWork * counted)),
            () => restraint() == 0 || isUrgent?.Invoke() is true,
            cancellationToken
        );
    }

    /// <summary>Counts bytes that a search for damage has read, and waits until it may read more.</summary>
    public async Task ReadAsync(long bytes, bool isUrgent, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var length = TimeSpan.FromSeconds((double)bytes / ReadBytesPerSecond);
        await WaitAsync(_reads.Take(length, Now), static () => false, cancellationToken);
        await RestAsync(length, ReadWeight, () => isUrgent, cancellationToken);
    }

    /// <summary>Visits rows in steps, outside the thread pool. Returns the time that this took without the rests.</summary>
    public async Task<TimeSpan> ScanAsync(
        IEnumerable<StateRow> rows,
        Func<StateRow, bool> wantsMore,
        CancellationToken cancellationToken
    )
    {
        using var cursor = rows.GetEnumerator();
        for (var worked = TimeSpan.Zero; ; )
        {
            var (hasMore, took) = await Platform.Current.RunOnOwnThread(Step);
            worked += took;
            if (!hasMore)
            {
                return worked;
            }

            await RestAsync(took, cancellationToken);
        }

        (bool HasMore, TimeSpan Took) Step()
        {
            var began = Now;
            var left = StepBytes;
            while (left > 0 && cursor.MoveNext() && wantsMore(cursor.Current))
            {
                cancellationToken.ThrowIfCancellationRequested();
                left -= cursor.Current.Key.Length + cursor.Current.Value.Length;
            }

            return (left <= 0, Now - began);
        }
    }

    private static double ShareAt(int level) => Math.Pow(2, (OneAtATime - level) / 2.0);

    private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private async Task WaitAsync(TimeSpan end, Func<bool> isOver, CancellationToken cancellationToken)
    {
        end -= TimeSpan.FromTicks(end.Ticks % Beat.Ticks);

        // Timers count whole milliseconds.
        while (end - Now is { TotalMilliseconds: >= 1 } left && !isOver())
        {
            await Task.Delay(Shorter(left, LongestSleep), time, cancellationToken);
        }
    }
}
