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

    /// <inheritdoc cref="IRaftMoveManagement.RepairAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftMoveReport> RepairAsync(
        this IRaftMoveManagement move,
        bool force = false,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(move);
        return move.RepairAsync(progress: null, force, cancellationToken);
    }

    /// <inheritdoc cref="IRaftMoveManagement.FetchAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftMoveReport> FetchAsync(
        this IRaftMoveManagement move,
        RaftStateId? state,
        bool force = false,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(move);
        return move.FetchAsync(state, progress: null, force, cancellationToken);
    }

    /// <inheritdoc cref="IRaftMoveManagement.EndAsync" path="/*[not(self::param[@name='progress'])]"/>
    public static Task<RaftMoveReport> EndAsync(
        this IRaftMoveManagement move,
        RaftMoveEnd ending,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(move);
        return move.EndAsync(ending, progress: null, cancellationToken);
    }
}
