namespace Orleans.Raft.Storage.States;

/// <summary>The error for <see cref="GrainResult.Moved"/>.</summary>
internal static class GateRefusal
{
    // Marks the error, whose type must be one that every caller can deserialize.
    private const string RefusalKey = "Orleans.Raft.Moved";

    public static RaftUnavailableException Of(RaftGroupId group) =>
        new(
            $"Group {group} does not serve this state, which another grain storage has. Nothing was done. "
                + "'orleans-raft move status' shows the move. Until it is finished, all silos must declare it with "
                + "MoveFrom or MoveTo."
        )
        {
            Data = { [RefusalKey] = true },
        };

    public static bool Is(Exception exception) =>
        exception is RaftUnavailableException && exception.Data.Contains(RefusalKey);
}
