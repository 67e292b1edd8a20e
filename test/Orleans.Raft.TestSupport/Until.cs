using System.Collections;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Testing;

/// <summary>Waits for a condition instead of for time. The limits detect a hang; they measure nothing.</summary>
internal static class Until
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(100);

    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan ClusterLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ClusterPace = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan SpinLimit = TimeSpan.FromSeconds(30);

    public static Task TrueAsync(
        Func<bool> condition,
        [CallerArgumentExpression(nameof(condition))] string what = ""
    ) => TrueAsync(condition, () => what);

    public static Task TrueAsync(Func<Task<bool>> condition, string what) => TrueAsync(condition, () => what);

    public static Task TrueAsync(Func<bool> condition, Func<string> describe) =>
        TrueAsync(() => Task.FromResult(condition()), describe);

    /// <summary>Waits until a condition holds. An exception from it fails the test.</summary>
    public static async Task TrueAsync(Func<Task<bool>> condition, Func<string> describe)
    {
        if (!await PollAsync(condition, Limit, Pace))
        {
            Assert.Fail($"Waited {Limit.TotalSeconds} s in vain: {describe()}");
        }
    }

    /// <summary>Asks a cluster until the answer is as desired, and also again after errors of a cluster in change.</summary>
    public static async Task<T> AsyncTrue<T>(Func<Task<T>> ask, Func<T, bool> isSo)
    {
        var (answer, last) = (default(T)!, "");
        return await PollAsync(AskAsync, ClusterLimit, ClusterPace)
            ? answer
            : throw new TimeoutException($"Not so within {ClusterLimit}; last: {last}");

        async Task<bool> AskAsync()
        {
            try
            {
                if (isSo(answer = await ask()))
                {
                    return true;
                }

                last = answer switch
                {
                    IEnumerable parts and not string => string.Join('\n', parts.Cast<object>()),
                    HealthReportEntry check => $"{check.Status}: {check.Description}",
                    _ => $"{answer}",
                };
            }
            catch (Exception exception)
                when (exception is OrleansException or TimeoutException or OperationCanceledException)
            {
                last = exception.Message;
            }

            return false;
        }
    }

    /// <summary>Waits without pauses, for a condition that drives the work itself or advances a fake clock.</summary>
    public static async Task SpinAsync(
        Func<bool> condition,
        [CallerArgumentExpression(nameof(condition))] string what = ""
    )
    {
        for (var watch = Stopwatch.StartNew(); !condition(); await Task.Yield())
        {
            Assert.True(watch.Elapsed < SpinLimit, what);
        }
    }

    /// <summary>Waits for all starts, but fails with the first that fails: the others may be waiting for that silo.</summary>
    public static async Task AllStartedAsync(IEnumerable<Task> starts)
    {
        await foreach (var start in Task.WhenEach(starts))
        {
            await start;
        }
    }

    /// <summary>False if the condition does not hold within the limit.</summary>
    public static async Task<bool> PollAsync(Func<Task<bool>> condition, TimeSpan limit, TimeSpan pace)
    {
        TestWatch.Current?.NoteRealTime();
        var watch = Stopwatch.StartNew();
        using var timer = new PeriodicTimer(pace);
        while (!await condition())
        {
            TestWatch.ThrowIfSiloEnded();
            if (watch.Elapsed > limit)
            {
                return false;
            }

            await timer.WaitForNextTickAsync();
        }

        return true;
    }
}
