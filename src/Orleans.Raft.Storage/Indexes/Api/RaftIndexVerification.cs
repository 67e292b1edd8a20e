namespace Orleans.Raft;

/// <summary>The result of <see cref="IRaftIndexManagement.VerifyAsync"/>.</summary>
/// <param name="States">How many states were compared with their entries.</param>
/// <param name="WrongStates">How many of them differ. The index is right if this is zero.</param>
/// <param name="Examples">The first of those.</param>
public sealed record RaftIndexVerification(long States, long WrongStates, IReadOnlyList<RaftIndexFinding> Examples);
