using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Runs each replica on its grain's scheduler while the grain is active, and on the thread pool at all other times.
/// </summary>
/// <param name="raft">The silo's replicas.</param>
/// <param name="silo">Its name.</param>
/// <param name="grains">Reaches the grains.</param>
/// <param name="time">Measures the time between two attempts.</param>
/// <param name="logger">Takes the log lines.</param>
internal sealed partial class ReplicaGrainScheduling(
    RaftSilo raft,
    string silo,
    Lazy<IGrainFactory> grains,
    TimeProvider time,
    ILogger logger
)
{
    // Some replica may run on the thread pool although its grain could have it.
    private volatile bool _isDue = true;
    private long _last;
    private int _isRunning;

    /// <summary>A replica may have to be attached.</summary>
    public void Request() => _isDue = true;

    /// <summary>A grain takes its replica over.</summary>
    public void Attach(RaftGroupId group, IReplicaScheduler scheduler)
    {
        raft.Groups.ReplicaOf(group)?.MoveTo(scheduler);
        LogAttached(group, silo, "attached to its grain");
    }

    /// <summary>A grain gives its replica back.</summary>
    public void Detach(RaftGroupId group, IReplicaScheduler scheduler)
    {
        raft.Groups.ReplicaOf(group)?.MoveBack(scheduler, raft.Replicas.Scheduler);
        _isDue = true;
        LogAttached(group, silo, "detached from its grain");
    }

    /// <summary>
    /// Activates the grains of replicas that run without, once a second at most: a grain may have been deactivated by
    /// request. Called with each tick.
    /// </summary>
    public void OnTick()
    {
        if (
            _isDue
            && raft.IsInService
            && time.GetElapsedTime(_last) >= TimeSpan.FromSeconds(1)
            && Interlocked.Exchange(ref _isRunning, 1) == 0
        )
        {
            // Cleared first, so that a request during this round causes another one.
            _isDue = false;
            _ = AttachAllAsync();
        }
    }

    private async Task AttachAllAsync()
    {
        foreach (var replica in raft.Groups.Replicas)
        {
            if (!raft.IsInService || replica.Fault is not null || !replica.IsOn(raft.Replicas.Scheduler))
            {
                continue;
            }

            try
            {
                await grains.Value.GetGrain<IReplicaGrain>(ReplicaKey.Of(replica.Group, silo)).AttachAsync();
            }
            catch (Exception exception)
                when (CallRejections.IsRejection(exception) && !replica.IsOn(raft.Replicas.Scheduler))
            {
                // A filter has rejected the call, but the activation that the call caused has taken the replica over.
            }
            catch (Exception exception)
            {
                // The replica runs all the same; the grain is called again in a second.
                _isDue = true;
                LogNotAttached(replica.Group, silo, exception);
                break;
            }
        }

        _last = time.GetTimestamp();
        Volatile.Write(ref _isRunning, 0);
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.GrainAttached,
        Level = LogLevel.Debug,
        Message = "Replica {Group} on {Silo}: {What}."
    )]
    private partial void LogAttached(RaftGroupId group, string silo, string what);

    [LoggerMessage(
        EventId = (int)RaftEvent.GrainNotReached,
        Level = LogLevel.Warning,
        Message = "Replica {Group} on {Silo}: its grain could not be called to attach it; it runs without. "
            + "Grain call filters must let a call pass if context.IsRaftInternalCall() is true."
    )]
    private partial void LogNotAttached(RaftGroupId group, string silo, Exception exception);
}
