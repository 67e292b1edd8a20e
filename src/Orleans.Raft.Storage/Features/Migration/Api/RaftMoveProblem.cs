namespace Orleans.Raft;

/// <summary>Something that a move cannot do, or a difference that it has found.</summary>
/// <param name="State">The state's name and its grain; null if the problem is not one of a single state.</param>
/// <param name="Reason">The cause and the remedy.</param>
public sealed record RaftMoveProblem(string? State, string Reason);
