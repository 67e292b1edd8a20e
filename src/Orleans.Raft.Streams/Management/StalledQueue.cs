using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Streams;

/// <summary>A queue that makes no progress (<see cref="QueueMonitor"/>), as silos tell each other of it.</summary>
/// <param name="Group">Its group.</param>
/// <param name="Stream">The stream that blocks it, or else the one that has waited longest.</param>
/// <param name="Seconds">For how long.</param>
/// <param name="Cause">A sentence without its period.</param>
internal sealed record StalledQueue(string Group, string Stream, double Seconds, string Cause)
{
    /// <summary>The finding with the stream and the cause.</summary>
    public Finding Describe() =>
        Finding.Degraded(
            $"The queue {Group} has made no progress for {Seconds:0} s, at the stream {Stream}. {Cause}.",
            Remedies.QueueStalled()
        ) with
        {
            WithoutKeys = $"The queue {Group} has undelivered events, and makes no progress.",
        };
}
