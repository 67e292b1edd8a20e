namespace Orleans.Raft;

/// <summary>
/// Waits for a task where the caller continues whether or not it completes. A caller that needs the task's result or
/// exception, and an exception for the timeout, uses <see cref="Task.WaitAsync(TimeSpan, TimeProvider)"/> itself.
/// </summary>
internal static class TaskLimits
{
    /// <summary>
    /// Waits until the task has ended, the limit has passed or the wait is cancelled, and returns whether the task has
    /// ended. Neither a failure of the task nor the cancellation is thrown. The task keeps running, and no timer is left.
    /// </summary>
    public static async Task<bool> CompletesWithinAsync(
        this Task task,
        TimeSpan limit,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        // Timers drop fractions of a millisecond, so a caller that waits for the rest of a period would spin.
        var whole = TimeSpan.FromMilliseconds(Math.Ceiling(limit.TotalMilliseconds));
        var waiting = task.WaitAsync(whole, time, cancellationToken);
        await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (waiting.IsCanceled)
        {
            // Otherwise the caller would continue inside the call that cancels, which may hold a lock.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }

        return task.IsCompleted;
    }
}
