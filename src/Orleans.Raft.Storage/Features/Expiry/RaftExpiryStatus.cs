namespace Orleans.Raft;

/// <summary>Whether expiry is paused, and how many states it would delete.</summary>
public sealed record RaftExpiryStatus
{
    internal RaftExpiryStatus() { }

    /// <summary>Whether expiry is paused.</summary>
    public bool IsPaused => PauseReason is not null;

    /// <summary>Why it is paused; null if it is not.</summary>
    public string? PauseReason { get; internal init; }

    /// <summary>The time of the cluster's clock to which the counts refer.</summary>
    public DateTimeOffset Time { get; internal init; }

    /// <summary>The expiries that this silo declares, sorted by provider, grain type and state name.</summary>
    public IReadOnlyList<RaftExpiryCount> Expiries { get; internal init; } = [];
}
