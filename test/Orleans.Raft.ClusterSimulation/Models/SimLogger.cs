using Microsoft.Extensions.Logging;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>The silos' log. It feeds the timeline and the counters, and reports lines that only a bug can cause.</summary>
internal sealed class SimLogger(SimCluster cluster, string category) : ILoggerFactory, ILogger
{
    public ILogger CreateLogger(string categoryName) => new SimLogger(cluster, categoryName.Split('.')[^1]);

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose() { }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    // The same with and without a timeline, so that a replay takes the same paths.
    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Debug;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        var (world, known) = (cluster.World, (RaftEvent)eventId.Id);
        world.Count(Enum.IsDefined(known) ? known.ToString() : $"{category}.{eventId.Name}");
        if (world.HasTimeline && (logLevel > LogLevel.Debug || world.IsVerbose))
        {
            world.Print($"  {formatter(state, exception)}{(exception is null ? "" : $" ({exception.Message})")}");
        }

        if (IsBug(known, exception))
        {
            world.Fail($"{world.Running.Name} has logged: {formatter(state, exception)} {exception}");
        }
    }

    private bool IsBug(RaftEvent logged, Exception? exception) =>
        logged switch
        {
            RaftEvent.FollowingFailed => true,
            RaftEvent.Quarantine or RaftEvent.AuditFinding or RaftEvent.WrongHint => !cluster.Injected.HasFlag(
                Fault.WrongRow
            ),

            // A silo stops the replicas of a directory that it recognizes as an earlier copy.
            RaftEvent.ReplicaFaulted or RaftEvent.CopyRecognized or RaftEvent.StoreRefused => !cluster.Injected.HasFlag(
                Fault.RollBack
            ),
            _ => exception
                is not (null or TimeoutException or IOException or InvalidDataException or StateElsewhereException)
                && !Outcomes.IsExpected(exception)
                && !cluster.World.ExpectsSlips,
        };
}
