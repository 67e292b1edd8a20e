using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Finds the queues of a provider that make no progress (docs/safety/events.md#stalled-queues).</summary>
/// <remarks>
/// <para>
/// An agent reports its failing deliveries, but not that it is blocked, has stopped or has never started. So this class
/// judges by the stored checkpoint alone. A queue is <b>stalled</b> when its position stays before unread entries, or when
/// a stream stays at an undelivered entry although none of its deliveries is failing. The agent only supplies the cause.
/// </para>
/// <para>
/// It counts its own rounds instead of the age of events, so a backlog, a stop of the cluster and a leap of the clock
/// raise no alarm. Every replica counts, so that changes of leader can't hide a stall. Only the leader reports,
/// because a follower may be behind. All reads are local, and wake no group.
/// </para>
/// </remarks>
/// <param name="provider">The provider.</param>
/// <param name="agentOf">Gets this silo's latest agent of a queue; null if it has had none.</param>
/// <param name="logger">Is told of each new stall.</param>
internal sealed partial class QueueMonitor(
    StreamQueues provider,
    Func<int, PullingAgentContext?> agentOf,
    ILogger logger
)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // An unanswered delivery may be recorded as failing only after StuckAfter. Checkpoints and failures are stored with
    // a delay, and the next attempt after a skip can be 6 s away.
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(10);

    private readonly Dictionary<int, (StallPosition Unread, StallPosition Undelivered)> _seen = [];

    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            Interval,
            provider.Time,
            _ =>
            {
                Array.ForEach(provider.Found, Report);
                return Task.CompletedTask;
            },
            error => LogFailed(error, provider.Name),
            stopping
        );

    /// <summary>Counts one round for a queue, and returns its stall if it has one.</summary>
    public StalledQueue? Observe(StreamQueue queue)
    {
        // A group without a leader and an incomplete restore have findings of their own.
        if (queue.Replica is not { Leader.IsNone: false } || !provider.IsOpen)
        {
            return null;
        }

        var (unread, undelivered) = _seen.GetValueOrDefault(queue.Id.Index);
        var head = queue.Local.ReadHead();
        var checkpoint = queue.Local.ReadCheckpoint();
        var first = checkpoint.Position < head.Next ? queue.Local.ReadEntryFrom(checkpoint.Position) : null;
        unread = unread.Next(
            first is var (_, entry) ? new UndeliveredStreamPosition(entry.StreamId, checkpoint.Position) : null
        );
        undelivered = undelivered.Next(head.Undelivered < head.Next ? FindUnexplained(queue.Local, checkpoint) : null);
        _seen[queue.Id.Index] = (unread, undelivered);
        var (at, duration) = unread.Duration >= undelivered.Duration ? unread : undelivered;
        if (duration < provider.Options.StuckAfter + Margin)
        {
            return null;
        }

        var (stream, cause) = RunningAgentOf(queue) is { } agent
            ? agent.Registrations.FindOldest()
                ?? (at.Stream, "That stream has waited longest, and the cause is not known")
            : (at.Stream, "Orleans' pulling agent for the queue is not running");
        return new StalledQueue($"{queue.Id}", $"{stream}", duration.TotalSeconds, cause);
    }

    // The oldest stream with an undelivered event and no failing delivery. A list that is cut short can't tell.
    private static UndeliveredStreamPosition? FindUnexplained(LocalQueue rows, StoredCheckpoint checkpoint)
    {
        var failures = FailureList.Decode(rows.ReadFailures());
        StreamId[] failing = [.. failures.Oldest.Select(static one => one.Stream)];
        if (failures.Total > failing.Length)
        {
            return null;
        }

        foreach (var open in checkpoint.ReadOldestOpen(failing.Length + 1))
        {
            // A stream is also open while a subscriber joins it.
            if (
                !failing.Contains(open.Stream)
                && rows.ReadNumbers(open.Stream, open.Oldest, checkpoint.Position, 1) is [_]
            )
            {
                return open;
            }
        }

        return null;
    }

    private PullingAgentContext? RunningAgentOf(StreamQueue queue) =>
        agentOf(queue.Id.Index) is { Cache.Stopping.IsCancellationRequested: false } agent ? agent : null;

    private void Report(StreamQueue queue)
    {
        var lacksAgent = queue.IsLedHere && provider.IsOpen && RunningAgentOf(queue) is null;
        queue.WithoutAgent = lacksAgent ? queue.WithoutAgent + Interval : TimeSpan.Zero;
        try
        {
            var stall = Observe(queue) is { } found && queue.IsLedHere ? found : null;
            if (stall is not null && queue.Stall is null)
            {
                LogStalled(queue.Id, stall.Stream, stall.Cause);
            }

            queue.Stall = stall;
        }
        catch (StateElsewhereException)
        {
            // The replica is arriving, leaving or damaged, and the next leader reports the queue.
            queue.Stall = null;
        }
    }

    [LoggerMessage(8, LogLevel.Error, "The queue {Group} makes no progress at the stream {Stream}. {Cause}")]
    private partial void LogStalled(RaftGroupId group, string stream, string cause);

    [LoggerMessage(
        9,
        LogLevel.Error,
        "The progress of the stream provider '{Name}' could not be checked; this is retried"
    )]
    private partial void LogFailed(Exception exception, string name);

    /// <summary>Where a queue waits, and for how long it has been at that number. The default value if it does not wait.</summary>
    private readonly record struct StallPosition(UndeliveredStreamPosition At, TimeSpan Duration)
    {
        public StallPosition Next(UndeliveredStreamPosition? waiting) =>
            waiting is { } now ? new(now, now.Oldest == At.Oldest ? Duration + Interval : TimeSpan.Zero) : default;
    }
}
