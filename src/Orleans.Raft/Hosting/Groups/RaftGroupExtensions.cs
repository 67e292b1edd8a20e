namespace Orleans.Raft;

/// <summary>The methods of <see cref="IRaftGroup"/> for callers that need no progress reports.</summary>
public static class RaftGroupExtensions
{
    /// <inheritdoc cref="IRaftGroup.AddReplicaAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task AddReplicaAsync(
        this IRaftGroup group,
        string silo,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(group);
        return group.AddReplicaAsync(silo, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftGroup.RemoveReplicaAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task RemoveReplicaAsync(
        this IRaftGroup group,
        string silo,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(group);
        return group.RemoveReplicaAsync(silo, progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftGroup.ReplaceReplicaAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task ReplaceReplicaAsync(
        this IRaftGroup group,
        string oldSilo,
        string newSilo,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(group);
        return group.ReplaceReplicaAsync(oldSilo, newSilo, progress: null, cancellationToken);
    }
}
