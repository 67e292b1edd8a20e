using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>Merges the reports of a group's replicas into its status.</summary>
internal static class StatusMerge
{
    /// <summary>Puts reports together.</summary>
    /// <param name="group">The group as the asking silo knows it.</param>
    /// <param name="replicas">Reports of its replicas; those of other groups are passed over.</param>
    public static RaftGroupStatus Of(GroupDescriptor group, IEnumerable<ReplicaReport> replicas)
    {
        var name = group.Id.ToString();
        var reports = new Dictionary<long, ReplicaReport>();
        foreach (var report in replicas.Where(report => report.Group == name))
        {
            reports[report.Replica] = report;
        }

        // Of two replicas that report to lead, the one of the lower term has been deposed.
        var leader = reports
            .Values.Where(report => report.Fault.Length == 0 && report.Role == (int)RaftRole.Leader)
            .MaxBy(report => report.Term);
        var committed = reports.Values.Select(report => report.Committed).DefaultIfEmpty().Max();
        return new RaftGroupStatus(
            group.Id.Name,
            group.Id.Index,
            leader is null ? null : group.SiloOf(new ReplicaId(leader.Replica)),
            reports.Values.Select(report => report.Term).DefaultIfEmpty().Max(),
            committed,
            leader?.Applied ?? reports.Values.Select(report => report.Applied).DefaultIfEmpty().Max(),
            [
                .. group
                    .Members.OrderBy(member => member.Replica)
                    .Select(member => Of(member, reports.GetValueOrDefault(member.Replica.Value), leader, committed)),
            ]
        )
        {
            Bytes = reports.Values.Select(report => report.Bytes).DefaultIfEmpty().Max(),
        };
    }

    private static RaftReplicaStatus Of(
        GroupMember member,
        ReplicaReport? report,
        ReplicaReport? leader,
        long committed
    )
    {
        var id = member.Replica.Value;
        var peer = leader?.Peers.FirstOrDefault(peer => peer.Replica == id);
        var applied = report?.Applied ?? 0;
        var state = report switch
        {
            null => "unreachable",
            { Fault.Length: > 0 } => FirstLine(report.Fault),
            _ when member.IsLeaving => "leaving",
            { HeldUp.Length: > 0 } => FirstLine(report.HeldUp),
            _ => peer?.State ?? "-",
        };
        return new RaftReplicaStatus(
            member.Silo,
            id,
            RoleOf(id, report, leader),
            state,
            peer?.Match ?? 0,
            applied,
            Math.Max(0, committed - applied),
            report is { Fault.Length: 0, HeldUp.Length: 0, IsPartial: false }
                && committed - applied <= GroupRuntime.ReadyLag
        );
    }

    private static RaftReplicaRole RoleOf(long id, ReplicaReport? report, ReplicaReport? leader)
    {
        if (report is null)
        {
            return RaftReplicaRole.Unknown;
        }

        if (report.Fault.Length > 0)
        {
            return RaftReplicaRole.Faulted;
        }

        // Prefers the leader's configuration, which is the newest; without a leader, uses the replica's own.
        var configuration = leader ?? report;
        if (!configuration.Voters.Contains(id))
        {
            return configuration.Learners.Contains(id) ? RaftReplicaRole.Learner : RaftReplicaRole.Outside;
        }

        return (RaftRole)report.Role switch
        {
            RaftRole.Leader => id == leader?.Replica ? RaftReplicaRole.Leader : RaftReplicaRole.Follower,
            RaftRole.Candidate or RaftRole.PreCandidate => RaftReplicaRole.Candidate,
            RaftRole.Follower => RaftReplicaRole.Follower,
        };
    }

    private static string FirstLine(string text) => text.Split('\r', '\n')[0];
}
