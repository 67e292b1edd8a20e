namespace Orleans.Raft;

/// <summary>Names one state of one grain.</summary>
/// <param name="GrainId">The grain.</param>
/// <param name="StateName">The name under which Orleans passes the state to a grain storage.</param>
public readonly record struct RaftStateId(GrainId GrainId, string StateName)
{
    /// <inheritdoc/>
    public override string ToString() => $"'{StateName}' of grain {GrainId}";
}
