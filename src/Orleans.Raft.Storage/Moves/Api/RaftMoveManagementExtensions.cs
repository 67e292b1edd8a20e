namespace Orleans.Raft;

/// <summary>The methods of <see cref="IRaftMoveManagement"/> for callers that need no progress reports.</summary>
public static class RaftMoveManagementExtensions
{
    /// <inheritdoc cref="IRaftMoveManagement.RehearseAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftMoveReport> RehearseAsync(
        this IRaftMoveManagement move,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(move);
        return move.RehearseAsync(progress: null, cancellationToken);
    }

    /// <inheritdoc cref="IRaftMoveManagement.CompareAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftMoveReport> CompareAsync(
        this IRaftMoveManagement move,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(move);
        return move.CompareAsync(progress: null, cancellationToken);
    }
}
