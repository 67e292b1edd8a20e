using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// This silo's replica of a group, as a feature sees it. Replicas come and go, so each member looks for the present one,
/// and the value may be kept. No member sends a message or wakes the group.
/// </summary>
internal readonly struct LocalReplica(IFeatureHost host, RaftGroupId group)
{
    public RaftGroupId Group => group;

    /// <summary>Whether the silo has a replica now.</summary>
    public bool Exists => Present is not null;

    /// <inheritdoc cref="IFeatureHost.Leads"/>
    public bool IsLeader => host.Leads(group);

    /// <inheritdoc cref="Replica.Leader"/>
    public ReplicaId? Leader => Present?.Leader;

    /// <inheritdoc cref="Replica.Rows"/>
    public IStateReader? Rows => Present?.Rows;

    /// <inheritdoc cref="Replica.NextChange"/>
    public Task? NextChange => Present?.NextChange;

    private Replica? Present => host.TryFind(group, out var runtime) ? runtime.Replica : null;

    /// <inheritdoc cref="Replica.QueryAsync"/>
    public Task<ReadOnlyMemory<byte>> QueryAsync(ReadOnlyMemory<byte> query, CancellationToken cancellationToken) =>
        Present?.QueryAsync(query).WaitAsync(cancellationToken)
        ?? throw new RaftUnavailableException($"The silo {host.Silo} no longer has a replica of {group}.");
}
