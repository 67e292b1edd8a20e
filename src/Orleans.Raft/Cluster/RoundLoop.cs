using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>Work that a silo does again and again until it stops.</summary>
internal static partial class RoundLoop
{
    /// <summary>Runs rounds at an interval.</summary>
    public static async Task RunAsync(
        TimeSpan interval,
        TimeProvider time,
        Func<CancellationToken, Task> round,
        Action<Exception> onFailure,
        CancellationToken stopping
    )
    {
        using var timer = new PeriodicTimer(interval, time);
        await RunAsync(timer.WaitForNextTickAsync, round, onFailure, stopping);
    }

    /// <summary>
    /// Runs a round each time that <paramref name="wait"/> returns true. An exception ends only its own round:
    /// otherwise the silo would silently go on without the loop.
    /// </summary>
    public static async Task RunAsync(
        Func<CancellationToken, ValueTask<bool>> wait,
        Func<CancellationToken, Task> round,
        Action<Exception> onFailure,
        CancellationToken stopping
    )
    {
        try
        {
            while (await wait(stopping))
            {
                try
                {
                    await round(stopping);
                }
                catch (Exception exception) when (!stopping.IsCancellationRequested)
                {
                    onFailure(exception);
                }
            }
        }
        catch (Exception) when (stopping.IsCancellationRequested)
        {
            // The silo is stopping, and parts that a round needs may already be closed.
        }
    }

    /// <summary>Logs the failure of work that is repeated.</summary>
    [LoggerMessage(
        EventId = (int)RaftEvent.RoundFailed,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: {What} has failed and will be retried."
    )]
    public static partial void LogFailed(ILogger logger, string silo, string what, Exception exception);
}
