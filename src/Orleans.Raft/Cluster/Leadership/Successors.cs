using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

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
        && channels.To(peer) is { PeerIncarnation.IsDefault: false, PeerPhase: SiloShutdownPhase.Running };

    /// <summary>
    /// Whether this silo leads a group that another silo could lead. Asks the replica, not the client: a client forgets
    /// the leader when an answer is late, and finds it again only with the next call.
    /// </summary>
    public bool Has(GroupRuntime group) =>
        group.Replica is { IsLeader: true } && group.Descriptor.Members.Any(member => CanLead(member.Silo));

    /// <summary>True if there are peers that could take leadership, and the load of none of them is better.</summary>
    public bool AreAllAsLoaded(Func<SiloLoad, bool> isBetter)
    {
        var loads = channels.Senders.Where(pair => CanLead(pair.Key)).Select(pair => pair.Value.PeerLoad).ToArray();
        return loads.Length > 0 && !loads.Any(load => load is { } known && isBetter(known));
    }

    /// <summary>
    /// Makes this silo's leaders hand over to silos with a better load. Returns how many have such a successor.
    /// </summary>
    public int HandOverByLoad(GroupRegistry groups, Func<SiloLoad, bool> isBetter, string reason) =>
        HandOverAll(groups, peer => channels.Find(peer)?.PeerLoad is { } load && isBetter(load), reason);

    /// <summary>Makes this silo's leaders hand over to some silos. Returns how many have such a successor.</summary>
    public int HandOverAll(GroupRegistry groups, Func<string, bool> isChosen, string reason)
    {
        var leaders = groups
            .All.Where(group => group.Descriptor.Members.Any(member => IsEligible(member.Silo)))
            .Select(static group => group.Replica)
            .OfType<Replica>()
            .Where(static replica => replica.IsLeader)
            .ToList();
        leaders.ForEach(replica => replica.PostHandOver(IsEligible, reason));
        return leaders.Count;

        bool IsEligible(string peer) => CanLead(peer) && isChosen(peer);
    }
}
