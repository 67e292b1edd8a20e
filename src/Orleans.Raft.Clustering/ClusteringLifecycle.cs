using Orleans.Serialization;
using Orleans.Serialization.Invocation;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Starts clustering before the membership table is first asked (stage 8000) and ends it after the silo's row is dead
/// (stage 2001).
/// </summary>
internal sealed class ClusteringLifecycle(ClusteringNode node, DeepCopier? copier = null)
    : ILifecycleParticipant<ISiloLifecycle>
{
    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle)
    {
        // Orleans does not stop a silo whose wait for the voters was interrupted, so its timers tick while the services
        // are disposed. A first tick would then fail to create this copier, and log a stack trace.
        _ = copier?.Copy(Response.Completed);

        lifecycle.Subscribe(nameof(ClusteringNode), SiloStages.StartClustering, node.StartAsync, async _ =>
            await node.DisposeAsync().ConfigureAwait(false)
        );

        // Subscribes at two stages: a start that fails midway never reaches the last stage, and stops from the stage
        // that it has reached.
        foreach (var stage in (int[])[ServiceLifecycleStage.Last, ServiceLifecycleStage.RuntimeGrainServices])
        {
            lifecycle.Subscribe(nameof(ClusteringLifecycle), stage, static _ => Task.CompletedTask, BeginStop);
        }
    }

    private Task BeginStop(CancellationToken cancellationToken)
    {
        node.BeginStop();
        return Task.CompletedTask;
    }
}
