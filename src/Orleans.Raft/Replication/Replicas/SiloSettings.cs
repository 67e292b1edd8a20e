using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>What all replicas of a silo have in common. One for all of them: a silo has thousands.</summary>
internal sealed record SiloSettings
{
    /// <summary>This silo's name.</summary>
    public required string Name { get; init; }

    /// <summary>Makes the errors that callers get.</summary>
    public required IGroupErrors Errors { get; init; }

    /// <summary>This incarnation of the silo's store.</summary>
    public required StoreIdentity Incarnation { get; init; }

    /// <summary>Where the log is written.</summary>
    public required ILogStore Store { get; init; }

    /// <summary>The silo's state store.</summary>
    public required IStateStore StateStore { get; init; }

    /// <summary>Entries below the last saved state that are kept for followers that are a little behind.</summary>
    public long TailEntries { get; init; } = 1_000;

    /// <summary>
    /// Bytes of entries from which on a log is cut, however few entries there are: a state may have some MiB, and all
    /// silos' disks would fill at the same time. A cut keeps at most a quarter of it. All replicas share one budget, so
    /// the value falls as replicas are added.
    /// </summary>
    public long MaxLogBytes { get; set; } = 256 << 20;

    /// <summary>
    /// Entries up to which a log grows, within <see cref="MaxLogBytes"/>, to keep what a member of its group lacks.
    /// Each takes memory in the log's index. 0 keeps only <see cref="TailEntries"/>.
    /// </summary>
    public long MaxHeldEntries { get; set; }

    /// <summary>
    /// True while the logs together are far below their budget. One that keeps entries for a member may then exceed
    /// <see cref="MaxLogBytes"/>.
    /// </summary>
    public bool HasSpareLogBytes { get; set; }

    /// <summary>The limits that the silo's snapshots share.</summary>
    public SnapshotTraffic Snapshots { get; init; } = new(limit: 2, long.MaxValue);

    /// <summary>How soon the other silos acknowledge entries, by their names.</summary>
    public ConcurrentDictionary<string, FollowerPace> Paces { get; } = new(StringComparer.Ordinal);

    /// <summary>The level at which a change of role is logged now.</summary>
    public Func<LogLevel> ElectionLevel { get; set; } = static () => LogLevel.Debug;

    /// <summary>Whether leadership may be handed to the replica on a silo now.</summary>
    public Func<string, bool> MayLead { get; init; } = static _ => true;

    /// <summary>
    /// Committed entries that may wait to be applied while another store is slow; beyond it the leader hands over and
    /// refuses (docs/safety/states.md#backing-rows).
    /// </summary>
    public long MaxBacklog { get; init; } = 64;

    /// <summary>How long another store may hold up a batch before the leader hands over.</summary>
    public TimeSpan StallLimit { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Ticks after which an unanswered read round is refused.</summary>
    public int ReadTimeoutTicks { get; init; } = 10;

    /// <summary>Ticks after which every reader has timed out.</summary>
    public long LostReadTicks { get; init; } = 200;

    /// <summary>Reads held at most.</summary>
    public int MaxReads { get; init; } = 10_000;

    /// <summary>Largest answer to a read of another silo.</summary>
    public int MaxAnswerBytes { get; init; } = int.MaxValue;

    /// <summary>Largest frame that a message between silos holds.</summary>
    public int MaxFrameBytes { get; init; } = int.MaxValue;

    /// <summary>
    /// After a start any replica of a group may campaign first, in turn; else the one that was created first, and the
    /// others only when it does not.
    /// </summary>
    public bool AnyLeadsFirst { get; init; }

    /// <summary>Whether its leaders check writes for all replicas (<see cref="LeaderWriteChecks"/>).</summary>
    public bool GivesHints { get; init; } = true;

    /// <summary>Ticks without work after which a group sleeps; 0 for never.</summary>
    public int SleepAfterTicks { get; init; }

    /// <summary>Whether a silo answers on its channel.</summary>
    public Func<string, bool> IsAlive { get; init; } = static _ => true;

    /// <summary>
    /// Takes a replica whose log lacks entries that it has acknowledged, with the evidence. The replica faults next.
    /// </summary>
    public Action<RaftGroupId, Core.ReplicaId, string> OnEntriesLost { get; init; } = static (_, _, _) => { };

    /// <summary>Ends background work, also that of replicas that have ended.</summary>
    public CancellationToken Stopping { get; init; }

    /// <summary>Where latencies, changes and drops are counted.</summary>
    public RaftMetrics Metrics { get; init; } = RaftMetrics.Unobserved;
}
