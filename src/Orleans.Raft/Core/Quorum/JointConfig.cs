using System;

namespace Orleans.Raft.Core;

/// <summary>
/// Two majorities, both of which must agree (Raft §6); the outgoing one is empty when no change is going on.
/// </summary>
/// <param name="Incoming">The configuration in force, or the one that is being entered.</param>
/// <param name="Outgoing">The one that is being left.</param>
internal readonly record struct JointConfig(MajorityConfig Incoming, MajorityConfig Outgoing)
{
    /// <summary>True while two majorities must agree.</summary>
    public bool IsJoint => !Outgoing.IsEmpty;

    /// <summary>Whether a replica votes in either half.</summary>
    public bool Contains(ReplicaId id) => Incoming.Contains(id) || Outgoing.Contains(id);

    /// <summary>
    /// True when <paramref name="id"/> is the only voter in both halves, so that it needs no confirmation from another
    /// replica. False if the only voter is another replica.
    /// </summary>
    public bool IsSoleVoter(ReplicaId id) =>
        Incoming.Count == 1 && Incoming.Contains(id) && (!IsJoint || (Outgoing.Count == 1 && Outgoing.Contains(id)));

    /// <summary>
    /// The highest number that both halves have reached. An entry that only the new half has could be overwritten by a
    /// leader that the old half elects (Raft §6).
    /// </summary>
    public long CommittedIndex<TIndex>(in TIndex acknowledged)
        where TIndex : struct, IReplicaIndex =>
        Math.Min(Incoming.CommittedIndex(acknowledged), Outgoing.CommittedIndex(acknowledged));

    /// <summary>
    /// Won if won in both halves, lost if lost in either. Otherwise each half could elect its own leader (Raft §6).
    /// </summary>
    public VoteResult VoteResult<TVotes>(in TVotes votes)
        where TVotes : struct, IReplicaVotes
    {
        var incoming = Incoming.VoteResult(votes);
        var outgoing = Outgoing.VoteResult(votes);
        if (incoming == outgoing)
        {
            return incoming;
        }

        if (incoming is Core.VoteResult.Lost || outgoing is Core.VoteResult.Lost)
        {
            return Core.VoteResult.Lost;
        }

        return Core.VoteResult.Pending;
    }

    public override string ToString() => IsJoint ? $"{Incoming}&&{Outgoing}" : Incoming.ToString();
}
