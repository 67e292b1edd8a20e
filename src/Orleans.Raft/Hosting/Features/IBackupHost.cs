using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// What backups and restores need of their silo besides the <see cref="IFeatureHost"/>. They are the only feature that
/// acts on the groups of all others: they hold their writes, wait for them to end, and split groups.
/// </summary>
internal interface IBackupHost
{
    /// <summary>Whether this silo belongs to a cluster yet.</summary>
    bool HasJoined { get; }

    /// <summary>The groups from which callers on this silo await an answer.</summary>
    IEnumerable<RaftGroupId> AwaitedGroups { get; }

    /// <inheritdoc cref="LogStoreStatus.Shortage"/>
    string? Shortage { get; }

    /// <summary>Whether a family's rows are in slots, which splits move.</summary>
    bool HasSlots(string family);

    /// <summary>
    /// If this silo has a replica of the control group, waits a while until that has applied a version of the catalog,
    /// and then lets it store its commit index.
    /// </summary>
    Task StoreCatalogAsync(long version, TimeSpan limit, CancellationToken cancellationToken);

    /// <summary>Makes the barrier for one backup.</summary>
    BackupBarrier NewBarrier();

    /// <inheritdoc cref="ReplicaSurvey.ObserveAsync"/>
    Task<(Catalog Catalog, Observations Seen)?> ObserveAsync(CancellationToken cancellationToken);

    /// <summary>Requests the split of a group, and returns the new group.</summary>
    Task<RaftGroupId> SplitAsync(RaftGroupId group, CancellationToken cancellationToken);
}
