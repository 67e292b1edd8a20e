using System.Collections.Immutable;
using Orleans.Raft.Core;

namespace Orleans.Raft.Wire;

/// <summary>A silo of the cluster and the one store that is its own.</summary>
/// <param name="Replica">A founder's first number in the meta group; none for a later member.</param>
/// <param name="Silo">Its stable name.</param>
/// <param name="Store">Its store.</param>
/// <param name="OpenCounter">Highest opening of the store that was announced; 0 before the first.</param>
/// <param name="Process">Random number of the process that announced it, so that a repetition is not taken for
/// another process's.</param>
internal sealed record SiloBinding(ReplicaId Replica, string Silo, Guid Store, long OpenCounter, Guid Process)
{
    /// <summary>The silo was removed: it gets no replicas until it is added again.</summary>
    public bool IsRetired { get; init; }

    /// <summary>It was retired only because it was gone, and admits itself when it is back.</summary>
    public bool IsGone { get; init; }

    /// <summary>
    /// The highest feature level that the silo's binaries know, as it last reported; 0 before its first report.
    /// </summary>
    public int FeatureLevel { get; init; }
}

/// <summary>
/// The bootstrap of a cluster: written once, by the first of the initial silos, when all of them had answered that they
/// are fresh; copied and synced by the others before they vote (docs/safety.md#bootstrap).
/// </summary>
/// <param name="Incarnation">Random; data and messages with another one belong to another cluster.</param>
/// <param name="Silos">The founders, numbered from 1.</param>
internal sealed record Genesis(Guid Incarnation, ImmutableArray<SiloBinding> Silos)
{
    /// <summary>
    /// The incarnation at the bootstrap, which a recovery keeps. Versions of states are made from it: a log that is
    /// applied again after a recovery must come to the same verdicts.
    /// </summary>
    public Guid Origin { get; init; } = Incarnation;
}

/// <summary>A family of groups as it was created.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Groups">Number of groups.</param>
/// <param name="ReplicationFactor">Replicas of each.</param>
/// <param name="Incarnation">Incarnation of its groups: the index of the meta group's entry that created it.</param>
/// <param name="Silos">Silos over which the groups' first replicas are spread in turn; a silo's place is its replica
/// number in all of them.</param>
internal sealed record CatalogFamily(
    string Name,
    int Groups,
    int ReplicationFactor,
    long Incarnation,
    ImmutableArray<string> Silos
)
{
    /// <summary>How slots follow from grains, in families of grain states.</summary>
    public SlotRule SlotRule { get; init; }
}

/// <summary>A replica as the meta group has placed it.</summary>
/// <param name="Replica">Its number.</param>
/// <param name="Silo">The silo that holds it.</param>
/// <param name="Store">The store that holds it: another one under the silo's name has never seen it.</param>
/// <param name="IsLeaving">It is to be removed from the group.</param>
internal sealed record PlacedReplica(ReplicaId Replica, string Silo, Guid Store, bool IsLeaving);

/// <summary>Where a group's replicas are, once they are no longer where they were created.</summary>
/// <param name="Group">The group.</param>
/// <param name="NextReplica">The next number that no replica has had.</param>
/// <param name="Replicas">Those that are there, are coming, or are leaving.</param>
/// <param name="Removed">Tombstones: numbers that are over for good (docs/safety.md#replica-numbers).</param>
internal sealed record GroupPlacement(
    RaftGroupId Group,
    long NextReplica,
    ImmutableArray<PlacedReplica> Replicas,
    ImmutableArray<ReplicaId> Removed
)
{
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
    /// Which formats may be written: what every silo in service knows. It is raised when the last of them has reported
    /// that it knows more, and never lowered, since what is written then stays in logs and snapshots
    /// (docs/safety.md#feature-levels). 0 until all have reported.
    /// </summary>
    public int FeatureLevel { get; init; }

    /// <summary>Commands that groups pass over, and those for which it is requested and not decided.</summary>
    public ImmutableArray<SkippedCommand> Skipped { get; init; } = [];
}

/// <summary>
/// A command that its group passes over because the state machine throws on it (docs/safety.md#skipped-commands).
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

    /// <summary>All have promised: it is passed over, for good. Until then no replica goes past it.</summary>
    public bool IsDecided { get; init; }

    /// <summary>Whether the other is the same request, however far it has come.</summary>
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

/// <summary>A command of the meta group; one of them.</summary>
internal sealed record MetaCommand
{
    /// <summary>
    /// Creates a family, if there is none of the name; its incarnation and silos are the state machine's.
    /// </summary>
    public CatalogFamily? Create { get; init; }

    /// <summary>A silo reports its store and opening. A new name is bound by it.</summary>
    public SiloBinding? Announce { get; init; }

    /// <summary>
    /// The store that <see cref="Announce"/> replaces, if it is still the one that is bound
    /// (docs/safety.md#replacement).
    /// </summary>
    public Guid Former { get; init; }

    /// <summary>Moves replicas: all of it, or nothing where one of the changes is impossible.</summary>
    public ImmutableArray<PlacementChange> Changes { get; init; } = [];

    /// <summary>A silo that is retired with the changes; empty for none.</summary>
    public string Retire { get; init; } = "";

    /// <summary>
    /// The silo is retired only because it is gone; or is in service again only if that was why it was retired.
    /// </summary>
    public bool IsGone { get; init; }

    /// <summary>A silo that is in service again with the changes; empty for none.</summary>
    public string Admit { get; init; } = "";

    /// <summary>A group one of whose leaving replicas has left its configuration.</summary>
    public RaftGroupId Left { get; init; }

    /// <summary>That replica.</summary>
    public ReplicaId LeftReplica { get; init; }

    /// <summary>A command that is to be passed over; a request, unless a replica agrees or refuses.</summary>
    public SkippedCommand? Skip { get; init; }

    /// <summary>A replica that will not apply it.</summary>
    public ReplicaId SkipAgreed { get; init; }

    /// <summary>A replica that has applied it.</summary>
    public ReplicaId SkipRefused { get; init; }
}

/// <summary>What a silo keeps beside the meta group's log.</summary>
/// <param name="Genesis">The bootstrap of the cluster.</param>
/// <param name="CreatedFamilies">Families whose first replicas it has made; a log of them that is missing is lost, not
/// new.</param>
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
    /// The last opening in which this store introduced itself to the cluster, or was about to; 0 for none, null where
    /// directories of older releases don't say. If the cluster knows a later one, this is an earlier copy of the
    /// directory, however often it has been opened since (docs/safety.md#openings).
    /// </summary>
    public long? Introduced { get; init; }
}

/// <summary>What a silo keeps beside a group's log.</summary>
/// <param name="Family">The family as it was created.</param>
/// <param name="Replica">The silo's replica.</param>
/// <param name="Members">Replicas of the group as last known.</param>
internal sealed record GroupRecord(CatalogFamily Family, ReplicaId Replica, ImmutableArray<PlacedReplica> Members)
{
    /// <summary>Commands that the replica passes over, or has promised not to apply.</summary>
    public ImmutableArray<SkippedCommand> Skipped { get; init; } = [];
}
