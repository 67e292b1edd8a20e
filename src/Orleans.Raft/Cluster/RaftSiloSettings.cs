using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>What a <see cref="RaftSilo"/> is configured with.</summary>
internal sealed record RaftSiloSettings
{
    /// <summary>The silo's stable name.</summary>
    public required string Silo { get; init; }

    /// <summary>Its address, as <see cref="IClusterMembers"/> writes it.</summary>
    public required string Address { get; init; }

    /// <summary>Random number of this process; drawn again when the process renews its data directory.</summary>
    public Guid Process { get; init; } = Platform.Current.NewGuid();

    /// <summary>The feature level that the silo announces. A simulated silo of an earlier release has a lower one.</summary>
    public int FeatureLevel { get; init; } = FeatureLevels.Known;

    /// <summary>The level that its binaries know. Voters announce less, because their group needs no more.</summary>
    public int KnownLevel => HasFixedSilos ? FeatureLevels.Known : FeatureLevel;

    /// <summary>The level to which it raises a catalog before it serves (<see cref="LevelFloor"/>).</summary>
    public int FloorLevel => Math.Min(FeatureLevels.Floor, FeatureLevel);

    /// <summary>The silo announces no higher level than the cluster has (<see cref="HeldUpgradeFinisher"/>).</summary>
    public bool HoldsUpgrade { get; init; }

    /// <summary>Silos of different services never begin a cluster together.</summary>
    public required string ServiceId { get; init; }

    /// <summary>Where the silo's data is, for errors.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>The files in that directory; null where the stores have none.</summary>
    public IDataDirectory? Files { get; init; }

    /// <summary>How the silo's features answer other silos.</summary>
    public FeatureRequestHandlers Answers { get; } = new();

    /// <summary>Silos that hold the control group's first replicas; empty for this silo only.</summary>
    public IReadOnlyList<string> InitialSilos { get; init; } = [];

    /// <summary>
    /// If <see cref="InitialSilos"/> is empty, those of these silos that have Raft storage are the initial silos.
    /// </summary>
    public IReadOnlyCollection<string> Voters { get; init; } = [];

    /// <summary>How many of the initial silos, from the first on, hold the control group's first replicas.</summary>
    public int FounderCount { get; init; } = int.MaxValue;

    /// <summary>The settings that decide where replicas go, as of now.</summary>
    public Func<PlacementSettings> Placement { get; init; } = static () => PlacementSettings.Default;

    /// <summary>The silo's certificate as of now; null if it has none.</summary>
    public Func<Wire.CertificateReport?> Certificate { get; init; } = static () => null;

    /// <summary>This silo's part in the membership table; null unless the silos hold that table themselves.</summary>
    public IClusteringVote? Vote { get; init; }

    /// <summary>True when the silo keeps its data in a directory that its configuration names.</summary>
    public bool HasConfiguredDirectory { get; init; }

    /// <summary>Whether the silo has no directory, and loses its replicas when it stops.</summary>
    public bool IsInMemory { get; init; }

    /// <summary>
    /// True among the voters of the membership table, where a planner outside of this class moves the replicas. Such a
    /// cluster has no holders, forgets no silo, and does not survey its copies.
    /// </summary>
    public bool HasFixedSilos { get; init; }

    /// <summary>Families of groups, by name.</summary>
    public IReadOnlyDictionary<string, FamilySettings> Families { get; init; } =
        new Dictionary<string, FamilySettings>();

    /// <summary>
    /// Wraps the catalog in the control group's state machine, which must answer an empty query with the catalog.
    /// </summary>
    public Func<MetaMachine, IStateMachine> ControlMachine { get; init; } = static catalog => catalog;

    /// <summary>Makes the errors that callers get.</summary>
    public required IGroupErrors Errors { get; init; }

    /// <summary>
    /// Timeouts, limits and the read mode of a family's nodes. The silo overrides the switches that all groups share.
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

    /// <summary>How long the caller of a grain usually waits for its answer.</summary>
    public TimeSpan ResponseTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <inheritdoc cref="Admission.FindCaller"/>
    public Func<Caller> FindCaller { get; init; } = static () => default;

    /// <summary>How long a silo with an empty directory runs before the replicas that it lost are replaced.</summary>
    public required TimeSpan ReplacementDelay { get; init; }

    /// <summary>Replicas of a restored directory run again where their groups can't replace them.</summary>
    public bool ResumesIrreplaceableReplicas { get; init; }

    /// <summary>How often a silo checks whether it should lead a group; null turns balancing off.</summary>
    public TimeSpan? LeaderBalancingInterval { get; init; }

    /// <summary>
    /// If true, any replica of a group may campaign first after a start, in turn. If false, the replica that was
    /// created first campaigns, and the others only if it does not.
    /// </summary>
    public bool AnyLeadsFirst { get; init; }

    /// <summary>The data directory as a command on this machine finds it, from any working directory.</summary>
    public string FullDirectory => DataDirectory.Length == 0 ? "" : Path.GetFullPath(DataDirectory);

    /// <summary>The advice for operators when a majority of the control group's directories is lost for good.</summary>
    public string LastResort { get; init; } = Remedies.LastResort().Clause;

    /// <inheritdoc cref="SiloSettings.GivesHints"/>
    public bool GivesHints { get; init; } = true;

    /// <inheritdoc cref="ChannelSettings.ReceiptTicks"/>
    public int ReceiptTicks { get; init; } = 1;

    /// <summary>Ticks without work after which a group sleeps; 0 for never.</summary>
    public int SleepAfterTicks { get; init; }

    /// <summary>Most commands that may wait for one group; the same limit applies to reads.</summary>
    public int MaxWaiting { get; init; } = 10_000;

    /// <summary>Whether <see cref="MaxWaiting"/> is the user's choice.</summary>
    public bool HasConfiguredWaiting { get; init; } = true;

    /// <summary>The same for a family. One that may have a single group takes as large a burst as one with many.</summary>
    public int MaxWaitingOf(string family) =>
        !HasConfiguredWaiting && Families.GetValueOrDefault(family) is { Groups: FamilySettings.AutomaticGroups }
            ? MaxWaiting * FamilySettings.GroupsWithoutSplits
            : MaxWaiting;

    /// <summary>Bytes that a command, a query or an answer may have.</summary>
    public required int MaxRequestBytes { get; init; }

    /// <summary>Bytes that a frame on a channel may have.</summary>
    public required int MaxFrameBytes { get; init; }

    /// <summary>Bytes gathered into one entry or one batch.</summary>
    public required int MaxEntryBytes { get; init; }

    /// <summary>Bytes of entries on their way to one silo.</summary>
    public required int WindowBytes { get; init; }

    /// <summary>
    /// Whether states are saved and logs are cut. False if states are kept in memory and logs on disk, since every
    /// start then rebuilds the states from the logs.
    /// </summary>
    public bool Compacts { get; init; } = true;

    /// <summary>A log is due to be cut once a cut would drop this many entries.</summary>
    public long CompactionEntries { get; init; } = 10_000;

    /// <summary>Entries that a cut keeps although the saved state covers them.</summary>
    public long TailEntries { get; init; } = 1_000;

    /// <summary>True when the user has asked for a longer tail, which idle logs then keep, too.</summary>
    public bool HasConfiguredTail { get; init; }

    /// <summary>Bytes that all logs may take together before they are cut.</summary>
    public long CompactionBytes { get; init; } = 4L << 30;

    /// <summary>False while <see cref="CompactionBytes"/> is a default, which a small volume lowers further.</summary>
    public bool HasConfiguredCompactionBytes { get; init; }

    /// <summary>Bytes that logs without a volume may take together, whatever their number.</summary>
    public long LogMemoryBytes { get; init; } = long.MaxValue;

    /// <summary>Entries that all logs together may keep for members that lack them.</summary>
    public long HeldEntries { get; init; }

    /// <summary>Bytes that each log may take, however many logs share <see cref="CompactionBytes"/>.</summary>
    public long LeastCompactionBytes { get; init; } = 16 << 20;

    /// <summary>Snapshots that are sent at once, and as many that are received.</summary>
    public int MaxSnapshots { get; init; } = 2;

    /// <summary>Rate of all snapshots together while the silo serves writes.</summary>
    public long SnapshotBytesPerSecond { get; init; } = 72 << 20;

    /// <summary>The size up to which the pages of a split grow.</summary>
    public int MaxSplitPageBytes { get; init; } = 4 << 20;

    /// <summary>Measures time.</summary>
    public required TimeProvider Time { get; init; }

    /// <summary>The silo's monotonic clock. All parts share it, since they compare their readings.</summary>
    public IReplicaClock Clock => field ??= new SystemClock(Time);

    /// <summary>Takes figures.</summary>
    public required RaftMetrics Metrics { get; init; }

    /// <summary>Takes log lines.</summary>
    public required ILogger Logger { get; init; }
}
