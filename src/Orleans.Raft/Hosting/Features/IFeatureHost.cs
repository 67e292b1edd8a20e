using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft;

/// <summary>
/// All that a feature sees of the silo that it runs in. A feature is whatever is built on Raft groups: the grain
/// storage, indexes, streams, reminders and so on. It gets the catalog, the groups, the other silos, the pacer and the
/// time, and none of the parts that run the cluster, so those can change without it.
/// <para>
/// A host lives as long as its silo, and may be kept. What its members return must not be kept, except for
/// <see cref="Groups"/>, <see cref="Peers"/>, <see cref="Work"/> and <see cref="Time"/>: a silo that renews a damaged
/// data directory replaces its replicas, catalog and pacer. Until <see cref="IsOpen"/>, whatever needs the catalog, the
/// pacer or a connection to another silo throws <see cref="RaftUnavailableException"/>.
/// </para>
/// </summary>
internal interface IFeatureHost
{
    /// <summary>This silo's stable name.</summary>
    string Silo { get; }

    /// <summary>Where this silo keeps its replicas.</summary>
    string DataDirectory { get; }

    /// <summary>The silo's time.</summary>
    TimeProvider Time { get; }

    /// <summary>False until the stores are open.</summary>
    bool IsOpen { get; }

    /// <summary>The newest catalog that this silo knows; null before it has one.</summary>
    Catalog? Catalog { get; }

    /// <summary>
    /// Whether this silo leads the control group, and so does the work that the cluster needs only once.
    /// </summary>
    bool LeadsControlGroup { get; }

    /// <summary>Handles of groups, for commands and queries.</summary>
    RaftGroupFactory Groups { get; }

    /// <summary>The groups that this silo leads now. A <see cref="WorkQueue"/> follows them.</summary>
    IEnumerable<RaftGroupId> Leaders { get; }

    /// <summary>Reports on the silo's background work.</summary>
    WorkMonitor Work { get; }

    /// <summary>The other silos.</summary>
    FeaturePeers Peers { get; }

    /// <summary>Slows background work down while callers suffer.</summary>
    Pacer Pacer { get; }

    /// <summary>Takes what was deleted out of the silo's files.</summary>
    FileRewriter Files { get; }

    /// <summary>Whether this silo leads a group now, roughly.</summary>
    bool Leads(RaftGroupId group);

    /// <inheritdoc cref="LeaderGathering.PlaceGrain" path="/summary"/>
    string? PlaceGrain(RaftGroupId group);

    /// <summary>
    /// What this silo knows of a group, if anything. For its replica, use a <see cref="LocalReplica"/>.
    /// </summary>
    bool TryFind(RaftGroupId id, out GroupRuntime runtime);

    /// <summary>
    /// Whether this silo or an active one belongs to a cluster, so that a catalog is about to be known.
    /// </summary>
    Task<bool> FindsClusterAsync();

    /// <summary>The catalog as decided by now. Afterwards, <see cref="Catalog"/> is at least as new.</summary>
    Task<Catalog> ReadCatalogAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="ControlGroup.TryChangeAsync"/>
    /// <remarks>When the plan is called, <see cref="Catalog"/> is at least as new as its argument.</remarks>
    Task<(T Result, bool IsOutdated)> TryChangeCatalogAsync<T>(
        Func<Catalog, ValueTask<CatalogPlan<T>>> plan,
        CancellationToken cancellationToken
    );
}

/// <summary>
/// Gives clustering the Raft storage of its silo; null until that has been opened. Clustering can't take the host
/// itself, because it starts before the storage, which depends on it.
/// </summary>
internal delegate IFeatureHost? OpenedHost();
