using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>Connects a group client with the group's replicas.</summary>
internal interface IGroupRoutes
{
    /// <summary>The silo's own replica; none if it has none.</summary>
    ReplicaId Local { get; }

    /// <summary>
    /// True while the silo's own replica is a voter that keeps up: then it may answer reads
    /// (docs/safety/reads.md#lagging-reads).
    /// </summary>
    bool ReadsLocally { get; }

    /// <summary>True if single reads should go to the leader all the same, whose cache is more likely to have the row.</summary>
    bool PrefersLeader => false;

    /// <summary>The replicas that requests can be sent to, the silo's own first.</summary>
    IReadOnlyList<ReplicaId> Replicas { get; }

    /// <summary>The group's replicas with their silos.</summary>
    IReadOnlyList<GroupMember> Members { get; }

    /// <summary>How far away the other silos are.</summary>
    NetworkDelay NetworkDelay => default;

    /// <summary>Sends to a replica, here or elsewhere. False when it can't be sent now.</summary>
    bool TrySend(ReplicaId replica, ChannelItemKind kind, long request, ReadOnlyMemory<byte> body);

    /// <summary>A request has begun to wait: the client needs ticks until none does.</summary>
    void NeedTicks();
}
