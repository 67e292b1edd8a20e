using System.Collections.Immutable;
using Orleans.Raft.Core;

namespace Orleans.Raft.Cluster;

/// <summary>How far a silo is on its way into the cluster, for health checks, errors and other silos.</summary>
internal sealed class SiloJoinProgress
{
    /// <summary>
    /// What the silo waits for, as last recorded. Once this silo has joined, the record is about other silos.
    /// </summary>
    public string WaitsFor { get; set; } = "its endpoint is not open yet";

    /// <summary>Why the silo's store no longer belongs to the cluster; null while it belongs.</summary>
    public string? Refusal { get; set; }

    /// <summary>The replicas that must not run, because the silo's directory is a restored copy.</summary>
    public VoidReplicas Void { get; set; } = VoidReplicas.None;

    /// <summary>What is being done about those replicas; null while there are none.</summary>
    public string? Restoring { get; set; }

    /// <summary>Why the silo has stopped creating and erasing replicas until its restart; null if it has not.</summary>
    public string? Failure { get; set; }

    /// <summary>What is wrong with the files of the data directory; null while nothing is known to be.</summary>
    public string? Damage { get; set; }

    /// <summary>Describes a file of the open stores that is gone; null while none is known to be.</summary>
    public string? MissingFile { get; set; }

    /// <summary>Describes the damaged directory that this process has emptied for these stores; else null.</summary>
    public string? Renewal { get; set; }

    /// <summary>The last entry of each group of which the silo has data, although it does not register its family.</summary>
    public ImmutableDictionary<RaftGroupId, EntryId> IdleGroups { get; set; } = [];

    /// <summary>The silo has registered with a catalog at the floor, and has made all its replicas.</summary>
    public bool IsSettled { get; set; }

    /// <summary>
    /// The control group has been reached since this silo's start. Until then, a family may exist although the known
    /// catalog lacks it.
    /// </summary>
    public bool HasCatalog { get; set; }

    /// <summary>Requests may go to the groups, since no silo below the floor takes part (<see cref="LevelFloor"/>).</summary>
    public bool IsAtFloor { get; set; }

    /// <summary>What keeps the cluster's level from being raised to the floor; null if nothing is known to.</summary>
    public string? OlderSilos { get; set; }

    /// <summary>
    /// What keeps the silo from being ready; null if nothing does. A silo that lost its directory knows the catalog
    /// long before it has replicas again. If it counted as ready, a rolling restart would stop the next silo, and
    /// groups would lose their majority.
    /// </summary>
    public string? Waiting => Refusal ?? Failure ?? Restoring ?? (IsSettled ? null : OlderSilos ?? WaitsFor);
}
