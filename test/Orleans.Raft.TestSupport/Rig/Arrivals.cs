using System.Collections.Concurrent;
using System.Diagnostics;

namespace Orleans.Raft.Testing;

/// <summary>
/// Calls that arrive at fixed times, as those of an application's users do: a call neither waits for an earlier one,
/// nor is it repeated. Callers in a loop would slow down with the cluster, and so hide an overload or an outage. For
/// the same reason, a call's duration counts from the time at which it was due.
/// </summary>
internal sealed class Arrivals
{
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(2);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<Outcome> _ended = new();
    private int _arrived;

    private Arrivals() { }

    /// <summary>The time since the first call was due.</summary>
    public TimeSpan Now => _clock.Elapsed;

    public int Arrived => Volatile.Read(ref _arrived);

    public IReadOnlyCollection<Outcome> Ended => _ended;

    public int Succeeded => _ended.Count(static call => call.Error is null);

    /// <summary>Makes the calls 0, 1 … all at once, and waits for their end.</summary>
    public static async Task<Arrivals> AtOnceAsync(int count, Func<int, Task> call)
    {
        var arrivals = new Arrivals();
        await Task.WhenAll(Enumerable.Range(0, count).Select(_ => arrivals.CallAsync(call, TimeSpan.Zero)));
        return arrivals;
    }

    /// <summary>Makes the calls 0, 1 … at a fixed rate while a scene runs, and then waits for their end.</summary>
    public static async Task<Arrivals> AtRateAsync(double perSecond, Func<int, Task> call, Func<Arrivals, Task> scene)
    {
        var arrivals = new Arrivals();
        List<Task> calls = [];
        var playing = Task.Run(() => scene(arrivals));
        using var pace = new PeriodicTimer(Pace);
        while (!playing.IsCompleted)
        {
            if (TimeSpan.FromSeconds(calls.Count / perSecond) is var due && due <= arrivals.Now)
            {
                calls.Add(arrivals.CallAsync(call, due));
            }
            else
            {
                await pace.WaitForNextTickAsync().ConfigureAwait(false);
            }
        }

        await Task.WhenAll([playing, .. calls]);
        return arrivals;
    }

    /// <summary>The counts, with one example of each type of error.</summary>
    public override string ToString() =>
        $"{Succeeded} of {Arrived} calls succeeded"
        + string.Concat(
            _ended
                .Select(static call => call.Error?.GetBaseException())
                .OfType<Exception>()
                .GroupBy(static error => error.GetType().Name)
                .Select(static same => $"; {same.Count()} {same.Key}: {same.First().Message}")
        );

    private async Task CallAsync(Func<int, Task> call, TimeSpan due)
    {
        Exception? error = null;
        try
        {
            await call(Interlocked.Increment(ref _arrived) - 1).ConfigureAwait(false);
        }
        catch (Exception exception)
        {
            error = exception;
        }

        _ended.Enqueue(new Outcome(due, Now - due, error));
    }

    internal readonly record struct Outcome(TimeSpan Due, TimeSpan Duration, Exception? Error);
}
