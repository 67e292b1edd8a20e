namespace Orleans.Raft.Replication;

/// <summary>
/// How long a channel waits for a receipt. The time grows for a peer that answers late; otherwise the channel would
/// break before each receipt, and carry nothing while the peer, the link or this silo is slow. Used under the channel's
/// lock.
/// </summary>
internal sealed class ChannelDeadline(TimeSpan least)
{
    private readonly long _least = least.Ticks;

    /// <summary>How long a batch may take.</summary>
    public TimeSpan Deadline { get; private set; } = least;

    /// <summary>An answer came after its channel was given up.</summary>
    /// <param name="time">How long it took, by its size.</param>
    public void OnLateAnswer(TimeSpan time) => Deadline = Clamp(Math.Max(Deadline.Ticks, time.Ticks * 2));

    /// <summary>A receipt came in time: the deadline shrinks step by step towards the peer's round trip.</summary>
    /// <param name="time">How long it took, by its size.</param>
    public void OnAnswer(TimeSpan time) => Deadline = Clamp(Math.Max(Deadline.Ticks / 8 * 7, time.Ticks * 3 / 2));

    // Beyond two election timeouts no leader could be elected over the channel anyway.
    private TimeSpan Clamp(long ticks) => new(Math.Clamp(ticks, _least, _least * 4));
}
