namespace Orleans.Raft.Testing;

/// <summary>A run of a story has failed. The inner exception is the error of the story or of its check.</summary>
public sealed class RaftExplorationException : Exception
{
    internal RaftExplorationException(string plan, string message, Exception innerException)
        : base(message, innerException) => Plan = plan;

    /// <summary>The faults of that run, for <see cref="RaftTestCluster.ReplayAsync"/>.</summary>
    public string Plan { get; }
}
