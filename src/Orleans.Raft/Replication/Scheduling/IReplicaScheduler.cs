namespace Orleans.Raft.Replication;

/// <summary>
/// Runs closures. Behind it is a grain's scheduler, the endpoint's or the simulator's, which run one at a time, or the
/// thread pool.
/// </summary>
internal interface IReplicaScheduler
{
    /// <summary>Queues a closure; never runs it within the call.</summary>
    void Post(Action<object?> action, object? state);

    /// <summary>
    /// Queues a closure that sends what has gathered; it may run behind later ones (<see cref="FlushQueue"/>).
    /// </summary>
    void PostFlush(Action<object?> flush, object? state) => Post(flush, state);
}

/// <summary>Monotonic time, unrelated to any calendar.</summary>
internal interface IReplicaClock
{
    /// <summary>Time since some fixed moment of this process.</summary>
    TimeSpan Now { get; }
}
