namespace Orleans.Raft.Cluster;

/// <summary>What the balancer sees of its silo, and does through it.</summary>
internal interface ILeaderBalancingPort
{
    /// <summary>
    /// Identifies the silo's present plan: a new object whenever the plan changes. Null while the silo should not take
    /// on more leadership.
    /// </summary>
    object? Plan { get; }

    /// <summary>Whether the silo's work has lately waited long for a thread.</summary>
    bool IsStrained { get; }

    /// <summary>Whether the silo has had callers since the last question.</summary>
    bool WasBusy();

    /// <summary>The groups of which this silo is the first choice.</summary>
    IReadOnlyCollection<LeaderView> Look();

    /// <summary>
    /// Requests the leadership from a group's leader. Null when this silo leads, else why the request failed.
    /// </summary>
    Task<string?> ClaimAsync(RaftGroupId group, CancellationToken cancellationToken);

    /// <summary>Reports the outcome of a claim.</summary>
    void Claimed(RaftGroupId group, string? failure);
}
