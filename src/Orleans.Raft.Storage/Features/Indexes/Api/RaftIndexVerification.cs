namespace Orleans.Raft;

/// <summary>
/// The result of <see cref="IRaftIndexManagement.VerifyAsync"/> or <see cref="IRaftIndexManagement.PreviewAsync"/>.
/// </summary>
/// <param name="States">How many states were examined.</param>
/// <param name="WrongStates">How many of them differ from their entries, or cannot be indexed. All is well if this is
/// zero.</param>
/// <param name="Examples">The first of those.</param>
public sealed record RaftIndexVerification(long States, long WrongStates, IReadOnlyList<RaftIndexFinding> Examples);
