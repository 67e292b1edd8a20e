using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>What a <see cref="RaftSilo"/> is configured with.</summary>
internal sealed record RaftSiloSettings
{
    /// <summary>The silo's stable name.</summary>
    public required string Silo { get; init; }

    /// <summary>Its address, as <see cref="IClusterMembers"/> writes it.</summary>
    public required string Address { get; init; }

    /// <summary>Random number of this process.</summary>
    public Guid Process { get; } = Guid.NewGuid();

    /// <summary>Silos of different services never begin a cluster together.</summary>
    public required string ServiceId { get; init; }

    /// <summary>Where the silo's data is, for errors.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>Silos that hold the control group's first replicas; empty for this silo only.</summary>
    public IReadOnlyList<string> InitialSilos { get; init; } = [];

    /// <summary>
    /// Silos of which those with Raft storage are the initial ones where <see cref="InitialSilos"/> is empty.
    /// </summary>
    public IReadOnlyCollection<string> Voters { get; init; } = [];

    /// <summary>Families of groups, by name.</summary>
    public IReadOnlyDictionary<string, FamilySettings> Families { get; init; } =
        new Dictionary<string, FamilySettings>();

    /// <summary>
    /// Makes the control group's state machine around the catalog, which it has to answer an empty query with.
    /// </summary>
    public Func<MetaMachine, IStateMachine> ControlMachine { get; init; } = static catalog => catalog;

    /// <summary>Makes the errors that callers get.</summary>
    public required IGroupErrors Errors { get; init; }

    /// <summary>
    /// Timeouts, limits and the read mode of a family's nodes. The rest is alike for all groups, whatever is set here.
    /// </summary>
    public required Func<string, RaftConfig> Node { get; init; }

    /// <summary>Length of a tick.</summary>
    public required TimeSpan TickInterval { get; init; }

    /// <summary>Ticks of an election timeout.</summary>
    public required int ElectionTicks { get; init; }

    /// <summary>An election timeout.</summary>
    public TimeSpan ElectionTimeout => TickInterval * ElectionTicks;

    /// <summary>How long a request may take unless its family sets a timeout.</summary>
    public required TimeSpan RequestTimeout { get; init; }

    /// <summary>How long a request to a family's groups may take.</summary>
    public TimeSpan TimeoutOf(string family) => Families.GetValueOrDefault(family)?.RequestTimeout ?? RequestTimeout;

    /// <summary>How long a silo with an empty directory runs before the replicas that it lost are replaced.</summary>
    public required TimeSpan ReplacementDelay { get; init; }

    /// <summary>
    /// How often a silo looks whether it should lead a group; null where leaders stay where they are.
    /// </summary>
    public TimeSpan? LeaderBalancingInterval { get; init; }

    /// <summary>
    /// After a start any replica of a group may campaign first, in turn; else the one that was created first, and the
    /// others only when it does not.
    /// </summary>
    public bool AnyLeadsFirst { get; init; }

    /// <summary>What helps where a majority of the control group's directories is lost for good.</summary>
    public string LastResort { get; init; } = "recover from one survivor (docs/operations.md, recover --from-survivor)";

    /// <summary>Ticks without work after which a group sleeps; 0 for never.</summary>
    public int SleepAfterTicks { get; init; }

    /// <summary>Commands, and likewise reads, to one group that may wait.</summary>
    public int MaxWaiting { get; init; } = 10_000;

    /// <summary>Bytes that a command, a query or an answer may have.</summary>
    public required int MaxRequestBytes { get; init; }

    /// <summary>Bytes that a frame on a channel may have.</summary>
    public required int MaxFrameBytes { get; init; }

    /// <summary>Bytes gathered into one entry or one batch.</summary>
    public required int MaxEntryBytes { get; init; }

    /// <summary>Bytes of entries on their way to one silo.</summary>
    public required int WindowBytes { get; init; }

    /// <summary>
    /// Whether states are saved and logs cut: not where states are kept in memory and logs on disk, since the states
    /// are then rebuilt from their logs at every start.
    /// </summary>
    public bool Compacts { get; init; } = true;

    /// <summary>Saved entries from which on a log is cut.</summary>
    public long CompactionEntries { get; init; } = 10_000;

    /// <summary>Saved entries that are kept all the same.</summary>
    public long TailEntries { get; init; } = 1_000;

    /// <summary>Bytes that all logs may take together before they are cut.</summary>
    public long CompactionBytes { get; init; } = 4L << 30;

    /// <summary>Bytes that each log may take however many there are.</summary>
    public long LeastCompactionBytes { get; init; } = 16 << 20;

    /// <summary>Measures time.</summary>
    public required TimeProvider Time { get; init; }

    /// <summary>The silo's monotonic time; one for all parts, which compare what they measure.</summary>
    public IReplicaClock Clock => field ??= new SystemClock(Time);

    /// <summary>Takes figures.</summary>
    public required RaftMetrics Metrics { get; init; }

    /// <summary>Takes log lines.</summary>
    public required ILogger Logger { get; init; }
}
