namespace Orleans.Raft.Storage.Tests.Splits;

/// <summary>
/// Runs asynchronous code on one thread, in an order that a seed decides. Whatever the code waits for is an event here,
/// timers included, and each step runs one of them.
/// </summary>
internal sealed class EventOrder(int seed) : TimeProvider
{
    private readonly List<Action> _events = [];
    private long _now;

    public Random Random { get; } = new(seed);

    public override long TimestampFrequency => 1000;

    public override long GetTimestamp() => _now;

    public void Post(Action action) => _events.Add(action);

    /// <summary>Completes after about so many turns of all other work.</summary>
    public async Task YieldAsync(int turns = 1)
    {
        for (var turn = 0; turn < turns; turn++)
        {
            var next = new TaskCompletionSource();
            Post(next.SetResult);
            await next.Task;
        }
    }

    /// <summary>Starts work and runs events until it has ended.</summary>
    public void Run(Func<Task> start)
    {
        var context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            var work = start();
            for (var limit = _now + 1_000_000; !work.IsCompleted; _now++)
            {
                var at = _events.Count > 0 && _now < limit ? Random.Next(_events.Count) : throw new TimeoutException();
                var next = _events[at];
                _events.RemoveAt(at);
                next();
            }

            work.GetAwaiter().GetResult();
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        Post(() => callback(state));
        return System.CreateTimer(static _ => { }, null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }
}
