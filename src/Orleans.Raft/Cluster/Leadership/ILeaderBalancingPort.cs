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
    IReadOnlyCollection<PreferredGroupView> Look();

    /// <summary>Requests the leadership from a group's leader.</summary>
    Task<LeadershipRequestOutcome> RequestLeadershipAsync(RaftGroupId group, CancellationToken cancellationToken);

    /// <summary>Reports the outcome of a request for leadership.</summary>
    void OnRequested(RaftGroupId group, string? failure);
}

/// <summary>How a request for leadership has ended. By default, this silo leads.</summary>
/// <param name="Failure">Why the request failed.</param>
/// <param name="IsPostponed">True if it was not made, because another replica is catching up.</param>
internal readonly record struct LeadershipRequestOutcome(string? Failure = null, bool IsPostponed = false);
