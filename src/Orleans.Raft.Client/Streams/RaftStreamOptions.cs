using System.ComponentModel;

namespace Orleans.Configuration;

/// <summary>
/// Options of a stream provider whose events are stored in Raft groups. They have the provider's name. A client uses only
/// <see cref="MaxEventSize"/>.
/// </summary>
public sealed class RaftStreamOptions
{
    /// <summary>
    /// Number of queues over which the streams are spread, 1 to 256. Each queue is one Raft group. Used only when
    /// the groups are created; a silo that later has a different value logs a warning, and no streams move.
    /// </summary>
    /// <value>8 by default.</value>
    public int Groups { get; set; } = 8;

    /// <summary>
    /// Replicas of each group, 1 to 9; limited to the number of holders. The autopilot applies a change when all holders
    /// have restarted with it.
    /// </summary>
    /// <value>3 by default.</value>
    public int ReplicationFactor { get; set; } = 3;

    /// <summary>How long publishing may take, including elections, before it fails.</summary>
    /// <value>Null by default, which means <see cref="RaftOptions.RequestTimeout"/>; 1 s to 5 min.</value>
    public TimeSpan? RequestTimeout { get; set; }

    /// <summary>
    /// How long delivered events are kept, so that subscribers can rewind to them. Events that a subscriber has yet to get
    /// are kept longer.
    /// </summary>
    /// <value>24 hours by default; 1 s to 3,650 days.</value>
    public TimeSpan Retention { get; set; } = TimeSpan.FromHours(24);

    /// <summary>
    /// The most bytes of events that one queue keeps on each replica. At this limit the oldest delivered events are deleted,
    /// whatever their age. If undelivered events alone fill the queue, producers get a <c>RaftBusyException</c>.
    /// </summary>
    /// <value>1 GiB by default; 16 KiB or more.</value>
    public long MaxQueueBytes { get; set; } = 1L << 30;

    /// <summary>
    /// Whether a queue at <see cref="MaxQueueBytes"/> deletes undelivered events instead of rejecting producers. Subscribers
    /// that lose events get a <c>DataNotAvailableException</c>.
    /// </summary>
    /// <value>False by default.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool DropUndeliveredEvents { get; set; }

    /// <summary>
    /// Whether a subscriber continues with the next event when one could not be delivered for Orleans'
    /// <c>MaxEventDeliveryTime</c>. Otherwise that event is retried until it succeeds.
    /// </summary>
    /// <value>False by default.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool SkipFailedEvents { get; set; }

    /// <summary>
    /// How long the delivery of one event to one subscriber may fail or remain unanswered before it counts as stuck.
    /// The log, the health check, the cluster's status and a metric then report it. The delivery is still retried.
    /// They also report a queue that has made no progress for 10 s longer than this.
    /// </summary>
    /// <value>5 minutes by default; 1 s to 30 days.</value>
    public TimeSpan StuckAfter { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// After how many rejections by a subscriber an event is parked as a dead letter, so that the subscriber continues with
    /// the next one. A rejection is an exception of the subscriber's handler, or an event that can't be deserialized.
    /// Attempts that fail because a silo, a client or a Raft group is unavailable do not count.
    /// </summary>
    /// <value>0 by default, which parks nothing; up to 1,000,000.</value>
    public int DeadLetterAfterRejections { get; set; }

    /// <summary>
    /// The most bytes of one serialized event or batch, with its request context. A larger one is rejected with a
    /// <c>RaftException</c> before it is sent. Silos also reject one of more than half of <see cref="MaxQueueBytes"/>.
    /// </summary>
    /// <value>4 MiB by default; 1 KiB to 64 MiB.</value>
    public int MaxEventSize { get; set; } = 4 << 20;
}
