namespace Orleans.Raft;

/// <summary>The next changes for a copy of one state of a grain type.</summary>
/// <typeparam name="TState">The type of the state.</typeparam>
public sealed class RaftChangePage<TState>
{
    internal RaftChangePage() { }

    /// <summary>
    /// Whether you must empty your copy before you apply <see cref="Changes"/>, because the feed begins with all
    /// states. That is so for the first page, and when the feed can't continue at your cursor.
    /// </summary>
    public bool IsReset { get; internal init; }

    /// <summary>The states to store or to delete. A state may come again although it has not changed.</summary>
    public IReadOnlyList<RaftChangedState<TState>> Changes { get; internal init; } = [];

    /// <summary>Resumes the feed after this page. Store it after the changes, or together with them.</summary>
    public string Cursor { get; internal init; } = "";

    /// <summary>False if the copy now has all that was written before this page was requested.</summary>
    public bool HasMore { get; internal init; }
}

/// <summary>The newest version of a state.</summary>
/// <typeparam name="TState">The type of the state.</typeparam>
/// <param name="GrainId">The grain that owns the state.</param>
/// <param name="ETag">The ETag of that version; null if the state was cleared, has expired or was erased.</param>
/// <param name="State">A copy of that version; the type's default value if there is no ETag.</param>
public sealed record RaftChangedState<TState>(GrainId GrainId, string? ETag, TState? State);
