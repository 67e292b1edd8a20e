using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>A replica that is a quorum together with this one.</summary>
/// <param name="Id">Its number.</param>
/// <param name="Silo">Its silo.</param>
/// <param name="Address">The process from which this replica has last accepted a message of it.</param>
internal readonly record struct QuorumPartner(ReplicaId Id, string Silo, string Address);

/// <summary>What a replica can vouch for outside its loop.</summary>
/// <param name="Term">Its term. If it leads, it has committed an entry of that term.</param>
/// <param name="IsAlone">Whether it leads, and is a quorum by itself.</param>
/// <param name="Partners">A follower's leader, or a leader's followers.</param>
internal sealed record ReplicaStanding(long Term, bool IsAlone, QuorumPartner[] Partners);

/// <summary>
/// Shows other threads a replica's standing and commit index, so that they can confirm a read without a burst of its
/// loop (docs/safety/reads.md#direct-reads).
/// </summary>
/// <param name="context">The replica.</param>
internal sealed class StandingPublisher(ReplicaContext context)
{
    private volatile ReplicaStanding? _standing;
    private long _committed;
    private long _lastIndex;

    /// <summary>
    /// The standing and then the commit index, from any thread. Nothing that has left the replica is newer. The standing
    /// is null if it can't vouch for a read.
    /// </summary>
    public (ReplicaStanding? Standing, long Committed) Published => (_standing, Volatile.Read(ref _committed));

    /// <summary>The end of the log at the last Ready; from any thread.</summary>
    public long LastIndex => Volatile.Read(ref _lastIndex);

    private RaftNode Node => context.Node;

    /// <summary>Call it before the node's messages or committed entries leave.</summary>
    public void Publish()
    {
        Volatile.Write(ref _committed, Node.Committed);
        Volatile.Write(ref _lastIndex, Node.LastIndex);
        var hasLeader = Node.Role is RaftRole.Leader ? Node.HasCommittedInTerm : !Node.Leader.IsNone;

        // A leader with a lease confirms its reads without any message.
        if (!hasLeader || context.Loop.HasEnded || context.Settings.Node.ReadOnlyOption is not ReadOnlyOption.Safe)
        {
            _standing = null;
            return;
        }

        var isAlone = Node.Role is RaftRole.Leader && Node.IsQuorumWith(context.Id);
        if (_standing is { } known && known.Term == Node.Term && known.IsAlone == isAlone && HasPartners(known))
        {
            return;
        }

        var partners = context.Peers.All.Where(IsPartner).Select(PartnerOf);
        _standing = new ReplicaStanding(Node.Term, isAlone, [.. partners]);
    }

    /// <summary>The replica has ended.</summary>
    public void Withdraw() => _standing = null;

    // It runs with each Ready, and so allocates nothing.
    private bool HasPartners(ReplicaStanding standing)
    {
        var peers = context.Peers.All;
        var count = 0;
        for (var at = 0; at < peers.Count; at++)
        {
            if (!IsPartner(peers[at]))
            {
                continue;
            }

            if (count == standing.Partners.Length || standing.Partners[count++] != PartnerOf(peers[at]))
            {
                return false;
            }
        }

        return count == standing.Partners.Length;
    }

    private bool IsPartner(ReplicaPeer peer) =>
        peer.Id != context.Id
        && peer.Address is not null
        && (Node.Role is RaftRole.Leader || peer.Id == Node.Leader)
        && Node.IsQuorumWith(peer.Id);

    private static QuorumPartner PartnerOf(ReplicaPeer peer) => new(peer.Id, peer.Silo, peer.Address!);
}
