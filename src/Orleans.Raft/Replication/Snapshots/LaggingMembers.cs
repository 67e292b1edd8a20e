using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>
/// Finds the entries that other members of a group still need from this replica's log. A member that gets them from the
/// log needs no snapshot, which costs as much as the whole state.
/// </summary>
internal static class LaggingMembers
{
    /// <summary>The last index that may be cut without making a member need a snapshot.</summary>
    /// <param name="context">The replica.</param>
    /// <param name="members">The group's configuration.</param>
    public static long FindCutLimit(ReplicaContext context, ConfState members)
    {
        var compacted = context.Settings.Log.Reader.FirstIndex - 1;
        if (context.Node.Role != RaftRole.Leader)
        {
            // A follower does not know what an absent member has, and may be the leader when that member returns.
            var isOneAbsent = members
                .Voters.Concat(members.VotersOutgoing)
                .Concat(members.Learners)
                .Any(id =>
                    id != context.Id && context.Peers.TryFind(id, out var peer) && !context.Silo.IsAlive(peer.Silo)
                );
            return isOneAbsent ? compacted : long.MaxValue;
        }

        // A match of 0 is unknown. One below the log's start needs a snapshot in any case.
        return context
            .Node.Status()
            .Peers.Where(peer => peer.Id != context.Id && (peer.Match == 0 || peer.Match >= compacted))
            .Select(peer => Math.Max(peer.Match, compacted))
            .Append(long.MaxValue)
            .Min();
    }
}
