using System.Collections.Immutable;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>A silo of the cluster and the one store that is its own.</summary>
/// <param name="Replica">A founder's first replica number in the meta group; none for a silo that joined later.</param>
/// <param name="Silo">Its stable name.</param>
/// <param name="Store">Its store.</param>
/// <param name="OpenCounter">Highest opening of the store that was announced; 0 before the first.</param>
/// <param name="Process">Random number of the process that announced the opening. It tells a repeated announcement from
/// another process's announcement.</param>
internal sealed record SiloBinding(ReplicaId Replica, string Silo, Guid Store, long OpenCounter, Guid Process)
{
    /// <summary>The silo was removed: it gets no replicas until it is added again.</summary>
    public bool IsRetired { get; init; }

    /// <summary>The silo was retired only because it was gone, and admits itself again when it is back.</summary>
    public bool IsGone { get; init; }

    /// <summary>
    /// The highest feature level that the silo's binaries know, as it last reported; 0 before its first report.
    /// </summary>
    public int FeatureLevel { get; init; }

    /// <summary>What the silo's configuration says about holding replicas, as it last declared.</summary>
    public HolderSetting HolderSetting { get; init; }

    /// <summary>An operator has added the silo, and not removed it since.</summary>
    public bool IsAdded { get; init; }

    /// <summary>The zone that the silo last declared; empty for none.</summary>
    public string Zone { get; init; } = "";

    /// <summary>The silo has been down for so long that its replicas count as lost, and has not returned.</summary>
    public bool IsDead { get; init; }

    /// <summary>An operator has drained the silo, and has neither removed nor added it since.</summary>
    public bool AwaitsRemoval { get; init; }

    /// <summary>The silo took part in the cluster's bootstrap.</summary>
    public bool IsFounder => !Replica.IsNone;
}

/// <summary>
/// The bootstrap of a cluster: written once, by the first of the initial silos, when all of them had answered that they
/// are fresh; copied and synced by the others before they vote (docs/safety/history.md#bootstrap).
/// </summary>
/// <param name="Incarnation">Random; data and messages with another one belong to another cluster.</param>
/// <param name="Silos">The founders, numbered from 1.</param>
internal sealed record Genesis(Guid Incarnation, ImmutableArray<SiloBinding> Silos)
{
    /// <summary>
    /// The incarnation at the bootstrap, which a recovery keeps. Versions of states are derived from it, and a log that
    /// is replayed after a recovery must reach the same results.
    /// </summary>
    public Guid Origin { get; init; } = Incarnation;

    /// <summary>
    /// The feature level of the binaries that founded the cluster; 0 if it was below
    /// <see cref="FeatureLevels.Autopilot"/>.
    /// </summary>
    public int FeatureLevel { get; init; }
}

/// <summary>A family of groups as it was created, and its splits since.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Groups">Number of groups at its creation.</param>
/// <param name="ReplicationFactor">Replicas of each.</param>
/// <param name="Incarnation">Incarnation of its groups: the index of the meta group's entry that created it.</param>
/// <param name="Silos">Silos over which the groups' first replicas are spread in turn. A silo's position in the list,
/// counted from 1, is its replica number in all these groups.</param>
internal sealed partial record CatalogFamily(
    string Name,
    int Groups,
    int ReplicationFactor,
    long Incarnation,
    ImmutableArray<string> Silos
)
{
    /// <summary>How slots follow from grains, in families of grain states.</summary>
    public SlotRule SlotRule { get; init; }

    /// <summary>Its splits, the oldest first. Each has added one group.</summary>
    public ImmutableArray<GroupSplit> Splits { get; init; } = [];

    /// <summary>The highest replica number in dropped families of its name. Its own numbers are counted from there.</summary>
    public int UsedNumbers { get; init; }
}

/// <summary>What remains of the last family of a name that was dropped (docs/safety/history.md#drops).</summary>
/// <param name="Name">Its name.</param>
/// <param name="Incarnation">Its incarnation. A later family of the name has a higher one.</param>
/// <param name="UsedNumbers">The highest replica number that its groups have had.</param>
internal sealed record DroppedFamily(string Name, long Incarnation, int UsedNumbers)
{
    /// <summary>Whether a family is this one, or an earlier one of its name.</summary>
    public bool Covers(CatalogFamily family) => family.Name == Name && family.Incarnation <= Incarnation;
}

/// <summary>A replica as the meta group has placed it.</summary>
/// <param name="Replica">Its number.</param>
/// <param name="Silo">The silo that holds it.</param>
/// <param name="Store">The store that holds the replica. Another store under the same silo name does not have
/// it.</param>
/// <param name="IsLeaving">It is to be removed from the group.</param>
internal sealed record PlacedReplica(ReplicaId Replica, string Silo, Guid Store, bool IsLeaving);

/// <summary>Where a group's replicas are, once they are no longer where they were created.</summary>
/// <param name="Group">The group.</param>
/// <param name="NextReplica">The next number that no replica has had.</param>
/// <param name="Replicas">Those that are there, are coming, or are leaving.</param>
/// <param name="Removed">Tombstones: numbers of removed replicas, which are never used again
/// (docs/safety/history.md#replica-numbers).</param>
internal sealed record GroupPlacement(
    RaftGroupId Group,
    long NextReplica,
    ImmutableArray<PlacedReplica> Replicas,
    ImmutableArray<ReplicaId> Removed
)
{
    /// <summary>
    /// The version of the catalog at the group's last recovery; 0 if it had none (docs/safety/history.md#group-recovery).
    /// </summary>
    public long RecoveredAt { get; init; }

    /// <summary>An operator has placed a replica by hand, so the planner only repairs and drains the group.</summary>
    public bool IsPinned { get; init; }

    /// <summary>The group has lost its data, and serves only a restore (docs/safety/history.md#emptied-groups).</summary>
    public bool IsEmptied { get; init; }

    /// <summary>The replicas that are not leaving.</summary>
    public IEnumerable<PlacedReplica> Staying() => Replicas.Where(static replica => !replica.IsLeaving);

    /// <summary>The replica that a silo keeps; null for none.</summary>
    public PlacedReplica? StayingOn(string silo) => Staying().FirstOrDefault(replica => replica.Silo == silo);

    /// <summary>True when a silo has a replica, leaving or not.</summary>
    public bool IsOn(string silo) => Replicas.Any(replica => replica.Silo == silo);
}

/// <summary>State of the meta group: all that was ever created in this cluster.</summary>
/// <param name="Cluster">The cluster's incarnation.</param>
/// <param name="Version">Index of the entry that changed it last.</param>
/// <param name="Silos">Silos and their stores.</param>
/// <param name="Families">Families of groups.</param>
/// <param name="Placements">Groups whose replicas have been moved since their creation.</param>
internal sealed record Catalog(
    Guid Cluster,
    long Version,
    ImmutableArray<SiloBinding> Silos,
    ImmutableArray<CatalogFamily> Families,
    ImmutableDictionary<RaftGroupId, GroupPlacement> Placements
)
{
    /// <summary>
    /// Which formats may be written: the level that every silo in service knows. It rises when the last of these silos
    /// has reported a higher level, and never falls, since what was written stays in logs and snapshots
    /// (docs/safety/commands.md#feature-levels). 0 until all silos have reported, or a family has raised it.
    /// </summary>
    public int FeatureLevel { get; init; }

    /// <summary>What the silos' backup services share. The control group only stores it.</summary>
    public string BackupMetadata { get; init; } = "";

    /// <summary>Commands that groups skip, and requests to skip that are not decided yet.</summary>
    public ImmutableArray<SkippedCommand> Skipped { get; init; } = [];

    /// <summary>The number of replicas to which the control group was last raised automatically; 0 if never.</summary>
    public int ControlFactor { get; init; }

    /// <summary>The replication factors of the families whose configuration has changed.</summary>
    public ImmutableArray<FamilyTarget> Targets { get; init; } = [];

    /// <summary>The last steps of the planner and of operators, the oldest first.</summary>
    public ImmutableArray<PlanEvent> Events { get; init; } = [];

    /// <summary>The last audit of each group that has had one.</summary>
    public ImmutableDictionary<RaftGroupId, GroupAudit> Audits { get; init; } =
        ImmutableDictionary<RaftGroupId, GroupAudit>.Empty;

    /// <summary>The families that were dropped, one for each name.</summary>
    public ImmutableArray<DroppedFamily> Dropped { get; init; } = [];

    /// <summary>Until when an operator has paused the autopilot. A time in the past means nothing.</summary>
    public DateTimeOffset PausedUntil { get; init; }

    /// <summary>A family's replication factor; null while it is the one with which it was created.</summary>
    public FamilyTarget? TargetOf(string family) => Targets.FirstOrDefault(target => target.Family == family);
}

/// <summary>
/// A command that its group passes over because the state machine throws on it (docs/safety/commands.md#skipped-commands).
/// </summary>
/// <param name="Group">The group.</param>
/// <param name="Index">Index of the entry.</param>
/// <param name="Offset">Number of the command within it.</param>
internal sealed record SkippedCommand(RaftGroupId Group, long Index, int Offset)
{
    /// <summary>
    /// Index of the meta group's entry that requested it: promises for an earlier request don't count. An
    /// entry may hold requests for several groups.
    /// </summary>
    public long RequestIndex { get; init; }

    /// <summary>Replicas that have promised not to apply it.</summary>
    public ImmutableArray<ReplicaId> Agreed { get; init; } = [];

    /// <summary>
    /// All replicas have promised, and the command is skipped for good. Until then they wait before it.
    /// </summary>
    public bool IsDecided { get; init; }

    /// <summary>True when both are the same request, whatever promises each has.</summary>
    public bool IsSameRequest(SkippedCommand other) => RequestIndex == other.RequestIndex && Group == other.Group;

    /// <summary>True when both name the same command, by any request.</summary>
    public bool IsSameCommand(SkippedCommand other) =>
        (Group, Index, Offset) == (other.Group, other.Index, other.Offset);

    /// <inheritdoc/>
    public override string ToString() => $"command {Offset} of entry {Index} of {Group}";
}

/// <summary>A request to move replicas of one group.</summary>
/// <param name="Group">The group.</param>
/// <param name="Add">Silos that get a replica.</param>
/// <param name="Leave">Silos whose replica goes.</param>
internal sealed record PlacementChange(RaftGroupId Group, ImmutableArray<string> Add, ImmutableArray<string> Leave);

/// <summary>What a silo keeps beside the meta group's log.</summary>
/// <param name="Genesis">The bootstrap of the cluster.</param>
/// <param name="CreatedFamilies">Families, and groups made by splits, whose first replicas the silo has created. A
/// missing log of such a replica was lost, and must not be created again.</param>
/// <param name="Replica">Its replica of the meta group; none if it holds none.</param>
/// <param name="Members">Replicas of the meta group as last known.</param>
internal sealed record MetaRecord(
    Genesis Genesis,
    ImmutableArray<string> CreatedFamilies,
    ReplicaId Replica,
    ImmutableArray<PlacedReplica> Members
)
{
    /// <summary>A recovery of this directory has begun and not ended.</summary>
    public bool IsRecovering { get; init; }

    /// <summary>
    /// The last opening in which this store registered with the cluster, or was about to. 0 for none; null if
    /// unknown, as in directories of older releases. If the cluster knows a later opening, this directory is an earlier
    /// copy, however often it has been opened since (docs/safety/history.md#openings).
    /// </summary>
    public long? Registered { get; init; }

    /// <summary>What is recorded about restored copies, of this directory and of others.</summary>
    public RestoredCopyState Copies { get; init; } = RestoredCopyState.None;

    /// <summary>The drops that the silo has carried out.</summary>
    public ImmutableArray<DroppedFamily> Dropped { get; init; } = [];

    /// <summary>Families that the silo has run without, and that may therefore have been dropped.</summary>
    public ImmutableArray<string> Unregistered { get; init; } = [];

    /// <summary>The silo's replica while it is in quarantine; else none, or an earlier replica.</summary>
    public ReplicaId Damaged { get; init; }
}

/// <summary>What a silo keeps beside a group's log.</summary>
/// <param name="Family">The family as it was when this was written.</param>
/// <param name="Replica">The silo's replica.</param>
/// <param name="Members">Replicas of the group as last known.</param>
internal sealed record GroupRecord(CatalogFamily Family, ReplicaId Replica, ImmutableArray<PlacedReplica> Members)
{
    /// <summary>Commands that the replica passes over, or has promised not to apply.</summary>
    public ImmutableArray<SkippedCommand> Skipped { get; init; } = [];

    /// <summary>The <see cref="GroupPlacement.RecoveredAt"/> that this replica's log is in accord with.</summary>
    public long RecoveredAt { get; init; }

    /// <summary>The silo's replica while it is in quarantine; else none, or an earlier replica.</summary>
    public ReplicaId Damaged { get; init; }
}
