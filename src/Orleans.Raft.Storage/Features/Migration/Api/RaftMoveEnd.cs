namespace Orleans.Raft;

/// <summary>How <see cref="IRaftMoveManagement.EndAsync"/> ends a move, and what it may lose.</summary>
public sealed class RaftMoveEnd
{
    /// <summary>Whether to undo the move instead of finishing it.</summary>
    public bool GoesBack { get; init; }

    /// <summary>
    /// Whether to give up the states that the listing lacks. A move in needs this if the listing is the application's own,
    /// is empty, fails, or lacks states that grains have read.
    /// </summary>
    public bool AllowUnlisted { get; init; }

    /// <summary>
    /// How many states may differ or be unreadable; 0 by default. The storage that stays keeps its version of each, except
    /// that a pending change is still written over the other storage's row. A state whose key may not be exact counts
    /// too, and is copied under the listed key.
    /// </summary>
    public long AcceptedLosses { get; init; }
}
