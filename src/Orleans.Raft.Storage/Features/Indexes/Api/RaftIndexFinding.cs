namespace Orleans.Raft;

/// <summary>A state whose entries are missing or wrong.</summary>
/// <param name="GrainId">The grain that owns the state.</param>
/// <param name="Reason">What is wrong.</param>
public sealed record RaftIndexFinding(GrainId GrainId, string Reason);
