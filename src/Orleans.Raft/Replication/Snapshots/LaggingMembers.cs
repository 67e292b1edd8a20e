using Orleans.Raft.Core;

namespace Orleans.Raft.Replication;

/// <summary>
/// Finds the entries that other members of a group still need from this replica's log. A member that gets them from the
/// log needs no snapshot, which costs as much as the whole state.
/// </summary>
internal struct LaggingMembers
{
    // How long a member that was absent is taken to be catching up.
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(75);

    private TimeSpan? _absentAt;

    /// <summary>A member's silo was lost. It may be back before the next cut is due.</summary>
    public void OnAbsence(TimeSpan now) => _absentAt = now;

    /// <summary>The last index that may be cut without making a member need a snapshot.</summary>
    /// <param name="context">The replica.</param>
    /// <param name="members">The group's configuration.</param>
    public long FindCutLimit(ReplicaContext context, ConfState members)
    {
        var compacted = context.Settings.Log.Reader.FirstIndex - 1;
        var isOneAbsent = members
            .Voters.Concat(members.VotersOutgoing)
            .Concat(members.Learners)
            .Any(id => id != context.Id && context.Peers.TryFind(id, out var peer) && !context.Silo.IsAlive(peer.Silo));
        if (isOneAbsent)
        {
            _absentAt = context.Now;
        }

        if (context.Node.Role != RaftRole.Leader)
        {
            // A follower does not know what an absent member has, and may become the leader before that member has
            // caught up: in a rolling restart, the leader's silo stops as soon as the member is back.
            return context.Now - _absentAt < CatchUpTime ? compacted : long.MaxValue;
        }

        // A member that is probed within the log may have more than its match shows: the leader is new, or a snapshot
        // has just arrived. One that is probed below the log's start needs a snapshot in any case.
        return context
            .Node.Status()
            .Peers.Where(peer => peer.Id != context.Id && peer.State != ProgressState.Snapshot && peer.Next > compacted)
            .Select(peer => Math.Max(peer.Match, compacted))
            .Append(long.MaxValue)
            .Min();
    }
}
