using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>A replica that is a quorum together with this one.</summary>
/// <param name="Id">Its number.</param>
/// <param name="Silo">Its silo.</param>
/// <param name="Address">The process from which this replica has last accepted a message of it.</param>
internal readonly record struct QuorumPartner(ReplicaId Id, string Silo, string Address);

/// <summary>What a replica can vouch for outside its loop (docs/safety/reads.md#direct-reads).</summary>
/// <param name="Term">Its term. If it leads, it has committed an entry of that term.</param>
/// <param name="IsAlone">Whether it leads, and is a quorum by itself.</param>
/// <param name="Partners">A follower's leader, or a leader's followers.</param>
internal sealed record ReplicaStanding(long Term, bool IsAlone, QuorumPartner[] Partners);

/// <content>What other threads need to confirm and answer a read without a burst of the loop.</content>
internal sealed partial class Replica
{
    private volatile ReplicaStanding? _standing;
    private long _publishedCommit;

    /// <summary>
    /// Its standing and then its commit index, from any thread. Nothing that has left the replica is newer. The
    /// standing is null if it can't vouch for a read.
    /// </summary>
    public (ReplicaStanding? Standing, long Committed) Published => (_standing, Volatile.Read(ref _publishedCommit));

    /// <summary>The incarnation of its group.</summary>
    public long GroupIncarnation => _context.Settings.Group.Incarnation;

    /// <summary>Whether it has applied its whole log; roughly, from any thread.</summary>
    public bool IsQuiet => Node.LastIndex <= Applied;

    /// <summary>Whether a query is short, and may run on any thread.</summary>
    public bool MayQueryDirectly(ReadOnlyMemory<byte> query) =>
        _state is StoredReplicaState stored && stored.MayQueryDirectly(query);

    /// <summary>Answers such a query on this thread, from what is applied. False if only the loop can answer it.</summary>
    public bool TryQueryDirectly(ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> answer)
    {
        answer = default;

        // Rows are deleted only after they have ceased to be current. So the check comes after the reads.
        return WholeRows is { } rows
            && ((StoredReplicaState)_state).TryQueryCached(rows, query, out answer)
            && WholeRows == rows;
    }

    // Call it before the node's messages or committed entries leave.
    private void Publish()
    {
        Volatile.Write(ref _publishedCommit, Node.Committed);
        var hasLeader = Node.Role is RaftRole.Leader ? Node.HasCommittedInTerm : !Node.Leader.IsNone;

        // A leader with a lease confirms its reads without any message.
        if (!hasLeader || HasEnded || _context.Settings.Node.ReadOnlyOption is not ReadOnlyOption.Safe)
        {
            _standing = null;
            return;
        }

        var isAlone = Node.Role is RaftRole.Leader && Node.IsQuorumWith(Id);
        if (_standing is { } known && known.Term == Node.Term && known.IsAlone == isAlone && HasPartners(known))
        {
            return;
        }

        var partners = _context.Peers.All.Where(IsPartner).Select(PartnerOf);
        _standing = new ReplicaStanding(Node.Term, isAlone, [.. partners]);
    }

    // It runs with each Ready, and so allocates nothing.
    private bool HasPartners(ReplicaStanding standing)
    {
        var peers = _context.Peers.All;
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
        peer.Id != Id
        && peer.Address is not null
        && (Node.Role is RaftRole.Leader || peer.Id == Node.Leader)
        && Node.IsQuorumWith(peer.Id);

    private static QuorumPartner PartnerOf(ReplicaPeer peer) => new(peer.Id, peer.Silo, peer.Address!);
}
