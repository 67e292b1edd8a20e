namespace Orleans.Raft.ClusterSimulation;

/// <summary>Callers of one feature, and the checks of what they have seen.</summary>
internal interface IWorkload
{
    /// <summary>Adds the callers to the load.</summary>
    void Start();

    /// <summary>Checks the history and the stored data, when the callers have stopped and the cluster is healthy.</summary>
    Task CheckAsync();

    /// <summary>Checks a cluster that was restored from a backup, and narrows down which moment it shows.</summary>
    Task CheckRestoredAsync(SimCluster restored, Moment moment);
}
