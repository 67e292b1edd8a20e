using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>A replica's place.</summary>
/// <param name="Replica">Its number, never used twice in the group.</param>
/// <param name="Silo">Stable name of the silo that holds it.</param>
internal readonly record struct GroupMember(ReplicaId Replica, string Silo)
{
    /// <summary>The store that holds it; default while that is not known.</summary>
    public Guid Store { get; init; }

    /// <summary>It is to be removed from the group.</summary>
    public bool IsLeaving { get; init; }
}

/// <summary>A group as known on a silo: its incarnation and the places of its replicas.</summary>
/// <param name="Id">Name.</param>
/// <param name="Incarnation">Distinguishes groups of the same name, and a group before and after a recovery; items for
/// another incarnation are dropped.</param>
/// <param name="Members">Its replicas.</param>
internal sealed record GroupDescriptor(RaftGroupId Id, long Incarnation, IReadOnlyList<GroupMember> Members)
{
    /// <summary>Numbers of removed replicas, which are never used again.</summary>
    public IReadOnlyCollection<ReplicaId> Removed { get; init; } = [];

    /// <summary>
    /// Whether the members on some silos may be a majority at some stage of a change of members: a leaving replica may
    /// still vote, and its replacement not yet.
    /// </summary>
    public bool MayDecide(Func<string, bool> isThere) =>
        Members.Count(member => isThere(member.Silo)) > Members.Count(static member => !member.IsLeaving) / 2;

    /// <summary>The replica that a silo holds, preferring one that is not leaving; none if it holds none.</summary>
    public ReplicaId ReplicaOn(string silo)
    {
        var leaving = ReplicaId.None;
        foreach (var member in Members)
        {
            if (string.Equals(member.Silo, silo, StringComparison.Ordinal))
            {
                if (!member.IsLeaving)
                {
                    return member.Replica;
                }

                leaving = member.Replica;
            }
        }

        return leaving;
    }

    /// <summary>The silo that holds a replica; null if the replica is not known.</summary>
    public string? SiloOf(ReplicaId replica) => TryFind(replica, out var member) ? member.Silo : null;

    /// <summary>Finds a replica by its number.</summary>
    public bool TryFind(ReplicaId replica, out GroupMember found)
    {
        foreach (var member in Members)
        {
            if (member.Replica == replica)
            {
                found = member;
                return true;
            }
        }

        found = default;
        return false;
    }
}
