using System.ComponentModel;
using Microsoft.Extensions.Configuration;

namespace Orleans.Configuration;

/// <summary>Settings of Raft groups in a silo.</summary>
public sealed class RaftOptions
{
    /// <summary>The name of a silo that was given none, if there is at most one voter.</summary>
    internal const string UnnamedSilo = "silo";

    /// <summary>Default of <see cref="TickInterval"/>.</summary>
    public static readonly TimeSpan DefaultTickInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Default of <see cref="ElectionTicks"/>.</summary>
    public const int DefaultElectionTicks = 20;

    /// <summary>Default of <see cref="HeartbeatTicks"/>.</summary>
    public const int DefaultHeartbeatTicks = 2;

    /// <summary>Default of <see cref="RequestTimeout"/>.</summary>
    public static readonly TimeSpan DefaultRequestTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Default of <see cref="MaxEntryBytes"/>.</summary>
    public const int DefaultMaxEntryBytes = 1 << 20;

    /// <summary>Default of <see cref="LaneWindowBytes"/>.</summary>
    public const int DefaultLaneWindowBytes = 16 << 20;

    /// <summary>Default of <see cref="CompactionEntries"/>.</summary>
    public const long DefaultCompactionEntries = 10_000;

    /// <summary>Default of <see cref="CompactionTailEntries"/>.</summary>
    public const long DefaultCompactionTailEntries = 1_000;

    /// <summary>Default of <see cref="ReplacementDelay"/>.</summary>
    public static readonly TimeSpan DefaultReplacementDelay = TimeSpan.FromSeconds(30);

    /// <summary>Default of <see cref="LeaderBalancingInterval"/>.</summary>
    public static readonly TimeSpan DefaultLeaderBalancingInterval = TimeSpan.FromSeconds(5);

    /// <summary>Default of <see cref="MaxInflightAppends"/>.</summary>
    public const int DefaultMaxInflightAppends = 256;

    /// <summary>Default of <see cref="MaxInflightBytes"/>.</summary>
    public const int DefaultMaxInflightBytes = 4 << 20;

    /// <summary>Default of <see cref="MaxWaitingRequests"/>.</summary>
    public const int DefaultMaxWaitingRequests = 100_000;

    /// <summary>
    /// Stable names of the silos that hold the first replicas. Used once, at the bootstrap of the cluster; all of them
    /// must be given the same list.
    /// </summary>
    /// <value>Empty, which means the voters of <c>UseRaftClustering</c> that have Raft storage; with another
    /// clustering, only this silo.</value>
    public IList<string> InitialSilos { get; set; } = [];

    /// <summary>
    /// <see cref="InitialSilos"/> as one text, such as <c>s1,s2,s3</c>: what one environment variable can hold. Its
    /// configuration key is <c>InitialSilos</c>, too.
    /// </summary>
    /// <value>The names with commas between them. Commas, semicolons, blanks, quotes and brackets separate names; a
    /// text without a name changes nothing.</value>
    [ConfigurationKeyName(nameof(InitialSilos))]
    [EditorBrowsable(EditorBrowsableState.Never)]
    public string InitialSilosText
    {
        get => string.Join(',', InitialSilos);
        set
        {
            // Binding a list writes back the text that it has read here, which must not split names that contain
            // blanks.
            if (
                value != InitialSilosText
                && value?.Split([.. ",; \t\r\n\"'[]"], StringSplitOptions.RemoveEmptyEntries) is { Length: > 0 } names
            )
            {
                InitialSilos = [.. names];
            }
        }
    }

    /// <summary>Directory of this silo's data. Danger: it belongs to one silo; never copy it, never share it.</summary>
    /// <value>Null, which means <c>raft-data/{silo}</c>. Outside the environment <c>Development</c>, a silo that holds
    /// replicas or votes does not create that directory.</value>
    public string? DataDirectory { get; set; }

    /// <summary>
    /// Whether this silo is a holder: a silo that may be given replicas. Set it to true on silos with a lasting volume,
    /// and to false on silos that come and go. A silo that is no holder still runs grains and uses all providers.
    /// While <see cref="Autopilot"/> is <c>On</c>, false also drains the silo: its replicas move to the holders.
    /// Reloaded with the configuration.
    /// </summary>
    /// <value>Null: the silo is a holder if it founded the cluster, if <c>AddSiloAsync</c> was called for it, or if
    /// the <c>Voters</c> of <c>UseRaftClustering</c> name it and <see cref="InitialSilos"/> is empty.</value>
    public bool? HoldsReplicas { get; set; }

    /// <summary>
    /// Whether the cluster moves replicas by itself: to new holders, off dead, drained and nearly full silos, across
    /// zones, and to a changed replication factor. If silos differ, the most cautious value applies. Reloaded with the
    /// configuration.
    /// </summary>
    /// <value>Null, which is <see cref="RaftAutopilotMode.On"/>, or <see cref="RaftAutopilotMode.Advise"/> in a cluster
    /// that was founded by a release without this option.</value>
    public RaftAutopilotMode? Autopilot { get; set; }

    /// <summary>
    /// The failure domain of this silo, such as an availability zone or a rack. The replicas of a group are placed in
    /// different zones. Names are case-sensitive. Reloaded with the configuration.
    /// </summary>
    /// <value>Null or empty, which makes the silo a zone of its own; up to 100 characters.</value>
    public string? Zone { get; set; }

    /// <summary>
    /// How long a silo must be down before its replicas are made again on other holders. Choose it longer than any
    /// restart takes. If silos differ, the longest applies. Reloaded with the configuration.
    /// </summary>
    /// <value>10 min; 1 s to 365 days.</value>
    public TimeSpan DeadAfter { get; set; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// How long a holder must have run before the autopilot gives it replicas. Choose it longer than the pause between
    /// two silos of a rolling restart. If silos differ, the longest applies. Reloaded with the configuration.
    /// </summary>
    /// <value>1 min; 0 to 1 day.</value>
    public TimeSpan SettleTime { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// How many replicas the autopilot moves to or from one silo at once. Moves for balance and zones get half of them,
    /// and at least one. If silos differ, the lowest applies. Reloaded with the configuration.
    /// </summary>
    /// <value>2; 1 to 64.</value>
    public int MovesPerSilo { get; set; } = 2;

    /// <summary>
    /// The autopilot splits a group of grain states, reminders or journals whose keys and values take more bytes than
    /// this. Groups never merge again. If silos differ, the highest applies. Reloaded with the configuration.
    /// </summary>
    /// <value>4 GiB; at least 64 KiB.</value>
    public long MaxGroupBytes { get; set; } = 4L << 30;

    /// <summary>
    /// How often the replicas of each group are compared, and each silo checks its files. A silo reads at most 16 MiB
    /// per second for both. The value of the silo that leads <c>$meta/0</c> applies to the comparisons. Nothing is
    /// checked while <see cref="Autopilot"/> is <c>Off</c>, and damage is repaired only while it is <c>On</c>. Reloaded
    /// with the configuration.
    /// </summary>
    /// <value>1 day; 1 s to 365 days.</value>
    public TimeSpan AuditInterval { get; set; } = TimeSpan.FromDays(1);

    /// <summary>
    /// Keeps the replicas in memory, but not a voter's table. Danger: a silo that stops has lost its replicas.
    /// </summary>
    /// <value>False.</value>
    public bool InMemory { get; set; }

    /// <summary>
    /// Whether external clients may call <c>IRaftManagementGrain</c>, which shows the cluster and moves or removes
    /// replicas, and may change or stop Orleans' own services. If false, each such call fails with a
    /// <c>RaftException</c>; grains and services in silos can still make it. The silo that runs a call decides, so give
    /// all silos the same value.
    /// </summary>
    /// <value>False.</value>
    public bool AllowClientManagement { get; set; }

    /// <summary>
    /// Closes a connection to another silo on which nothing has arrived for this long. Without it, calls to a silo that
    /// is paused or cut off can wait for their whole response timeout, even after that silo has been declared dead.
    /// Choose a little less than the time in which a silo is declared dead, and more than twice
    /// <c>ClusterMembershipOptions.ProbeTimeout</c>. An idle connection is closed too, and opened again when needed.
    /// </summary>
    /// <value>Null, which closes no connection; 1 s to 1 hour.</value>
    public TimeSpan? SilentConnectionTimeout { get; set; }

    /// <summary>Length of a tick, in which election timeouts and heartbeats are counted.</summary>
    /// <value>50 ms; 10 ms to 10 s.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TimeSpan TickInterval { get; set; } = DefaultTickInterval;

    /// <summary>
    /// Ticks without a leader after which a follower campaigns; the actual number is drawn from this to twice this.
    /// </summary>
    /// <value>20, which is 1 s; more than twice <see cref="HeartbeatTicks"/>.</value>
    public int ElectionTicks { get; set; } = DefaultElectionTicks;

    /// <summary>Ticks between heartbeats of a leader.</summary>
    /// <value>2; at least 1.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int HeartbeatTicks { get; set; } = DefaultHeartbeatTicks;

    /// <summary>A replica checks with a pre-vote that it can win before it campaigns in a new term.</summary>
    /// <value>True.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool PreVote { get; set; } = true;

    /// <summary>A leader without contact to a majority for an election timeout steps down.</summary>
    /// <value>True.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool CheckQuorum { get; set; } = true;

    /// <summary>How linearizable reads are confirmed; may be chosen for a family of groups as well.</summary>
    /// <value><see cref="RaftReadMode.Safe"/>. <see cref="RaftReadMode.Lease"/> needs
    /// <see cref="CheckQuorum"/>.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public RaftReadMode ReadMode { get; set; } = RaftReadMode.Safe;

    /// <summary>
    /// Groups without work for two election timeouts hibernate: they neither send heartbeats nor tick, until a request
    /// arrives or a silo stops answering.
    /// </summary>
    /// <value>True.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool Hibernation { get; set; } = true;

    /// <summary>
    /// The leaders on this silo compare the ETag of a write for all replicas, which then need not read the stored
    /// state. If false, each replica compares it. The results are the same, and silos may differ in this option.
    /// </summary>
    /// <value>True.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool CheckWritesOnce { get; set; } = true;

    /// <summary>
    /// Whether silos move leaders: so that each leads its share again after a failure, and onto one silo while the
    /// cluster is busy and that silo has room. Leadership that was moved by hand is requested back after a while, too:
    /// turn this off to place leaders by hand.
    /// </summary>
    /// <value>True.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool LeaderBalancing { get; set; } = true;

    /// <summary>
    /// How often a silo looks whether it should lead a group that it does not lead; it must have been healthy for as
    /// long before it requests one.
    /// </summary>
    /// <value>5 s; 100 ms to 1 h.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TimeSpan LeaderBalancingInterval { get; set; } = DefaultLeaderBalancingInterval;

    /// <summary>
    /// How long a write or a read may take, elections included, before its caller gets an error. In a burst, it may
    /// take as long as its caller waits, provided that a majority of its group runs.
    /// </summary>
    /// <value>10 s; 1 s to 5 min. Keep it below the caller's own response timeout.</value>
    public TimeSpan RequestTimeout { get; set; } = DefaultRequestTimeout;

    /// <summary>Bytes of commands gathered into one entry; a single command may be larger.</summary>
    /// <value>1 MiB; 1 KiB to 16 MiB.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int MaxEntryBytes { get; set; } = DefaultMaxEntryBytes;

    /// <summary>Bytes of entries on their way to one silo, over all groups.</summary>
    /// <value>16 MiB; at least twice <see cref="MaxEntryBytes"/>. The default grows to fit the largest state or event
    /// that the silo's providers allow.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int LaneWindowBytes { get; set; } = DefaultLaneWindowBytes;

    /// <summary>Messages with entries that a leader has on their way to one follower without an answer.</summary>
    /// <value>256; 1 to 65,536.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int MaxInflightAppends { get; set; } = DefaultMaxInflightAppends;

    /// <summary>Bytes of entries that a leader has on their way to one follower without an answer.</summary>
    /// <value>4 MiB, less than a channel has for one group while others are busy; at least
    /// <see cref="MaxEntryBytes"/>, at most <see cref="LaneWindowBytes"/>.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int MaxInflightBytes { get; set; } = DefaultMaxInflightBytes;

    /// <summary>
    /// Commands, and likewise reads, of one silo to one group that may wait for an answer. What comes beyond it fails
    /// at once with <c>RaftBusyException</c>: nothing was done.
    /// </summary>
    /// <value>100,000, and 16 times that where the cluster chooses the number of groups; 1 to 10,000,000.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public int MaxWaitingRequests { get; set; } = DefaultMaxWaitingRequests;

    /// <summary>
    /// The log of a replica is cut when this many entries in it are applied and saved, or when it takes its share of
    /// <see cref="CompactionBytes"/>. While this option and <see cref="CompactionTailEntries"/> have their defaults,
    /// entries that an absent or slow replica lacks are kept, so that it needs no snapshot: up to that share, or until
    /// all logs together take half of <see cref="CompactionBytes"/>.
    /// </summary>
    /// <value>10,000; 10 to 10,000,000.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public long CompactionEntries { get; set; } = DefaultCompactionEntries;

    /// <summary>
    /// Bytes that the logs of all replicas of this silo may take together before they are cut. Each has an equal share
    /// of it, a sixteenth at most, and 16 MiB at least (<see cref="InMemory"/> 4 MiB): with more replicas than that
    /// leaves room for, they take more. Whatever is set, logs are cut before they take half of the space that is left
    /// for them on the volume.
    /// </summary>
    /// <value>Null, which is 4 GiB and at most a sixth of that space; <see cref="InMemory"/>, 512 MiB and at most an
    /// eighth of the memory that is available to .NET. 64 MiB to 16 TiB.</value>
    public long? CompactionBytes { get; set; }

    /// <summary>
    /// Saved entries that are kept in the log all the same, for followers that are a little behind; fewer where they
    /// would take a quarter of the bytes at which it is cut.
    /// </summary>
    /// <value>1,000; 0 to 10,000,000.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public long CompactionTailEntries { get; set; } = DefaultCompactionTailEntries;

    /// <summary>
    /// Snapshots that this silo sends at once, and as many that it receives. Others wait, and those of groups that lack
    /// a working replica go first. One more may run if it is more urgent than one that is running. Snapshots of up to
    /// 256 KiB don't wait.
    /// </summary>
    /// <value>2; 1 to 64.</value>
    public int MaxConcurrentSnapshots { get; set; } = 2;

    /// <summary>
    /// Bytes of snapshots that this silo sends and receives per second, together, while it serves writes; a quarter of
    /// it while its log is slow. An idle silo has no limit, and neither has a group without a majority.
    /// </summary>
    /// <value>72 MiB; 1 MiB to 16 GiB.</value>
    public long SnapshotBytesPerSecond { get; set; } = 72 << 20;

    /// <summary>
    /// Accepts the loss of writes in groups of one or two replicas after this silo's directory was restored from a
    /// copy. The replicas of such a directory are stopped and replaced, but these groups have no majority that could
    /// replace them. With this option they run from the copy after the silo's next start. Set it for that start only,
    /// when the check <c>raft</c> asks for it. First recover the groups of two from their other replica, which loses
    /// nothing (<c>IRaftManagementGrain.RecoverGroupAsync</c>).
    /// </summary>
    /// <value>False.</value>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool ResumeIrreplaceableReplicas { get; set; }

    /// <summary>
    /// Keeps the cluster at the data formats that it has, so that all silos can go back to the previous release of
    /// Orleans.Raft. Set it together with the new release. Features that need a new format wait for
    /// <c>orleans-raft upgrade finish</c>, or <c>IRaftManagementGrain.FinishUpgradeAsync</c>. The option does not keep
    /// the formats of a release before 0.7.0.
    /// </summary>
    /// <value>False: the formats change when the last silo has been upgraded.</value>
    public bool HoldUpgrade { get; set; }

    /// <summary>
    /// How long a silo that came back with an empty directory runs before the replicas that it lost are replaced by new
    /// ones. Long enough for an operator to notice a directory that was mounted wrongly.
    /// </summary>
    /// <value>30 s; 0 to 1 day.</value>
    public TimeSpan ReplacementDelay { get; set; } = DefaultReplacementDelay;

    /// <summary>The window of a silo whose largest command has so many bytes. Only the default grows.</summary>
    internal int WindowFor(int commandBytes) =>
        LaneWindowBytes == DefaultLaneWindowBytes ? Math.Max(LaneWindowBytes, commandBytes) : LaneWindowBytes;
}
