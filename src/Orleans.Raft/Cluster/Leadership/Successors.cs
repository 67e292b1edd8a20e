using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>Hands this silo's leadership to replicas on other silos that can lead.</summary>
/// <param name="settings">This silo.</param>
/// <param name="members">Knows which silos are in service.</param>
/// <param name="channels">Knows which answer, and which stop.</param>
internal sealed class Successors(RaftSiloSettings settings, IClusterMembers members, ChannelHub channels)
{
    /// <summary>Whether a peer can take leadership: it is active, answers, and is not stopping.</summary>
    public bool CanLead(string peer) =>
        peer != settings.Silo
        && members.IsActive(peer)
        && channels.To(peer) is { PeerIncarnation.IsDefault: false, PeerPhase: SiloPhase.Running };

    /// <summary>
    /// Whether this silo leads a group that another silo could lead. Asks the replica, not the client: a client forgets
    /// the leader when an answer is late, and finds it again only with the next call.
    /// </summary>
    public bool Has(GroupRuntime group) =>
        group.Replica is { IsLeader: true } && group.Descriptor.Members.Any(member => CanLead(member.Silo));

    /// <summary>Makes this silo's replica hand leadership over.</summary>
    public void HandOver(GroupRuntime group, string reason) => group.Replica?.PostHandOver(CanLead, reason);
}
