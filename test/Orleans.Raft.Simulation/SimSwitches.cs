namespace Orleans.Raft.Simulation;

/// <summary>
/// What a run leaves out on purpose, to show that a rule matters, and what it does only if asked to; all false as a rule.
/// </summary>
internal sealed record SimSwitches
{
    /// <summary>
    /// Messages to an earlier life are delivered to the later one (docs/safety/history.md#incarnations without its
    /// rule), and pre-vote is off.
    /// </summary>
    public bool IgnoreLives { get; init; }

    /// <summary>
    /// Vote requests leave before the candidate's own term and vote are durable (RaftConfig.VoteRequestsWaitForDisk
    /// off).
    /// </summary>
    public bool EarlyVotes { get; init; }

    /// <summary>
    /// Channels are full at times and refuse appends (with asynchronous writes, as in hosting), and replicas are woken as
    /// after a sleep.
    /// </summary>
    public bool FullChannels { get; init; }
}
