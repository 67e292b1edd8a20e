namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// Calls that wait for a condition, in their order. It has no timer and no lock: its owner drives it.
/// </summary>
internal sealed class ConditionWaits(TimeProvider time)
{
    private readonly List<Wait> _waits = [];

    public int Count => _waits.Count;

    /// <summary>True once the condition has held, and false if the time is up first.</summary>
    public Task<bool> UntilAsync(Func<bool> condition, TimeSpan limit)
    {
        if (condition())
        {
            return Task.FromResult(true);
        }

        var done = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        _waits.Add(new(condition, Deadline.After(limit, time), done));
        return done.Task;
    }

    /// <summary>Call it whenever a condition may have come true.</summary>
    public void Check() => _waits.RemoveAll(static one => one.Condition() && one.Done.TrySetResult(true));

    /// <summary>Ends the waits whose time is up, or all.</summary>
    public void End(bool all) => _waits.RemoveAll(one => (all || one.Limit.HasPassed) && one.Done.TrySetResult(false));

    private readonly record struct Wait(Func<bool> Condition, Deadline Limit, TaskCompletionSource<bool> Done);
}
