namespace Orleans.Raft;

/// <summary>What a <see cref="RaftStateChange"/> did to its state.</summary>
public enum RaftStateChangeKind
{
    /// <summary>The state was written.</summary>
    Written,

    /// <summary>The state was cleared.</summary>
    Cleared,
}
