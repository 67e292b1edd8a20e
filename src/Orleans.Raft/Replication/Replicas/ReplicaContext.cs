using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>The replica's loop, as its parts see it.</summary>
internal interface IReplicaLoop
{
    /// <summary>Posts to the replica; from any thread.</summary>
    void Post(in ReplicaWork work);

    /// <summary>Runs a burst when a task that is still running has ended.</summary>
    void WakeAfter(Task task);

    /// <summary>Takes what the node has ready. Only within a burst.</summary>
    void ProcessReady();

    /// <summary>True when the replica has stopped or faulted.</summary>
    bool HasEnded { get; }
}

/// <summary>
/// What the parts of a replica have in common: which replica it is, its node and its peers, the time of the burst, and
/// the ways to other silos. Changed within bursts only; members that other threads may read are marked.
/// </summary>
internal sealed class ReplicaContext(
    ReplicaSettings settings,
    IReplicaLoop loop,
    IFrameSender outlet,
    IReplicaClock clock,
    IGroupClientPort client,
    ILogger logger
)
{
    // Names this incarnation of the replica in everything that it sends.
    private readonly ReplicaIncarnation _incarnation = new(
        settings.Silo.Incarnation.StoreId,
        settings.Silo.Incarnation.OpenCounter,
        settings.Log.Owner
    );

    /// <summary>Set once the replica knows that its files are gone.</summary>
    public MissingFiles? MissingFiles { get; set; }

    /// <summary>What made the replica.</summary>
    public ReplicaSettings Settings { get; } = settings;

    /// <summary>The replica's loop.</summary>
    public IReplicaLoop Loop { get; } = loop;

    /// <summary>Takes frames for other silos.</summary>
    public IFrameSender Outlet { get; } = outlet;

    /// <summary>Time of the process.</summary>
    public IReplicaClock Clock { get; } = clock;

    /// <summary>This silo's client of the group.</summary>
    public IGroupClientPort Client { get; } = client;

    /// <summary>Measures the loop; null unless a split may depend on that. Set by any thread.</summary>
    public LoopMeter? Meter { get; set; }

    /// <summary>Where events go.</summary>
    public ILogger Logger { get; } = logger;

    /// <summary>The node; set once, before the first burst.</summary>
    public RaftNode Node { get; set; } = null!;

    /// <summary>The group's replicas as known here.</summary>
    public ReplicaPeers Peers { get; } = new(settings.Group.Members);

    /// <summary>Time of the work that is being done.</summary>
    public TimeSpan Now { get; set; }

    /// <summary>Ticks so far. Read from any thread.</summary>
    public long Ticks { get; set; }

    /// <summary>
    /// Number of the next question for a read index. No other incarnation of the replica has used it
    /// (docs/safety/history.md#incarnations).
    /// </summary>
    public long NextReadContext { get; set; } = settings.FirstReadContext;

    /// <summary>How many reads of other silos the replica has answered. Read from any thread.</summary>
    public long RemoteReads { get; set; }

    /// <summary>Readys taken so far.</summary>
    public long Readies { get; set; }

    /// <summary>Role and leader as of the last change. Read from any thread, roughly.</summary>
    public SoftState Soft { get; set; }

    /// <summary>The term of <see cref="Soft"/>.</summary>
    public long SoftTerm { get; set; }

    /// <summary>The last term in which the replica has led; -1 if it has not since its start.</summary>
    public long LedTerm { get; set; } = -1;

    /// <summary>The hold of a backup that this replica takes part in, and the term in which it led then.</summary>
    public PausedLeader? Held { get; set; }

    /// <summary>The backup's barrier entry that was just applied. Later entries wait until it has its view.</summary>
    public AppliedBarrier? PassedBarrier { get; set; }

    /// <summary>Which group.</summary>
    public RaftGroupId Group => Settings.Group.Id;

    /// <summary>Which replica of it.</summary>
    public ReplicaId Id => Settings.Node.Id;

    /// <summary>What all replicas of the silo have in common.</summary>
    public SiloSettings Silo => Settings.Silo;

    /// <summary>Whether something is meant for this incarnation of the replica, or for any.</summary>
    public bool IsAddressee(in ReplicaIncarnation incarnation) => incarnation == default || incarnation == _incarnation;

    /// <summary>
    /// Sender and addressee of an item for another replica, or for a client where no replica is named.
    /// </summary>
    public ChannelItem Addresses(ReplicaId to, in ReplicaIncarnation toIncarnation) =>
        new(Group.Name, Group.Index, Settings.Group.Incarnation, Id, to, _incarnation, toIncarnation);

    /// <summary>Sends something that is no message of the protocol. False when the channel refuses it.</summary>
    public bool TrySend(
        string silo,
        ReplicaId to,
        ChannelItemKind kind,
        ReadOnlyMemory<byte> body,
        in ReplicaIncarnation toIncarnation = default
    ) => Outlet.TrySend(silo, ChannelFrame.Of(Addresses(to, toIncarnation), kind, body));

    /// <summary>Counts and logs something that is not taken.</summary>
    public void Drop(DropReason reason, string silo, string detail)
    {
        Silo.Metrics.Dropped(reason);
        ReplicaEvents.LogDropped(Logger, Group, Id, SoftTerm, silo, detail);
    }
}
