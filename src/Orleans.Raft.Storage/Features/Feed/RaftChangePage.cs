namespace Orleans.Raft;

/// <summary>The next changes for a copy of a provider's states.</summary>
public sealed class RaftChangePage
{
    internal RaftChangePage() { }

    /// <summary>
    /// Whether you must empty your copy before you apply <see cref="Changes"/>, because the feed begins with all
    /// states. That is so for the first page, and when the feed can't continue at your cursor.
    /// </summary>
    public bool IsReset { get; internal init; }

    /// <summary>The states to store or to delete. A state may come again although it has not changed.</summary>
    public IReadOnlyList<RaftChangedState> Changes { get; internal init; } = [];

    /// <summary>The argument for the next page. Store it after the changes, or together with them.</summary>
    public string Cursor { get; internal init; } = "";

    /// <summary>
    /// False if the copy now has all that was written before the call. Then wait a moment before the next.
    /// </summary>
    public bool HasMore { get; internal init; }
}

/// <summary>The newest version of a state.</summary>
/// <param name="GrainId">The grain that owns the state.</param>
/// <param name="StateName">The state's name.</param>
/// <param name="Record">What is stored; null if the state was cleared, has expired or was erased.</param>
public sealed record RaftChangedState(GrainId GrainId, string StateName, RaftStateRecord? Record);
