using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Plans the next step from a group's configuration to the catalog's desired state. New replicas are added one at a
/// time, as learners. One that has caught up becomes a voter in the same joint change that removes a leaving voter
/// (docs/safety/history.md#replacement).
/// </summary>
internal static class MembershipPlanner
{
    /// <summary>Committed entries that a learner may lack when it is promoted.</summary>
    public const long MaxLag = 500;

    /// <summary>The next step; only a leader has one.</summary>
    /// <param name="status">Status of the replica that plans.</param>
    /// <param name="placement">The desired state: where the replicas are to be.</param>
    /// <param name="partial">Replicas that lack a part of the state although their logs have caught up; until they have
    /// fetched it no replica is replaced, since it may be the last to have that part.</param>
    public static MembershipStep Next(RaftStatus status, GroupPlacement placement, ImmutableArray<ReplicaId> partial)
    {
        if (status.SoftState.Role != RaftRole.Leader)
        {
            return MembershipStep.Wait("does not lead");
        }

        var conf = status.ConfState;
        if (conf.IsJoint)
        {
            return MembershipStep.Wait("leaves the joint configuration");
        }

        var stay = placement
            .Replicas.Where(replica => !replica.IsLeaving)
            .Select(replica => replica.Replica)
            .ToImmutableSortedSet();
        var over = placement
            .Replicas.Where(replica => replica.IsLeaving)
            .Select(replica => replica.Replica)
            .Concat(placement.Removed)
            .ToImmutableSortedSet();
        var step = GrowFromOne(status, stay, partial)
            ?? Grow(status, stay, over, partial)
            ?? Shrink(status, stay, over, partial);
        var left = placement
            .Replicas.Where(replica => replica.IsLeaving && !IsIn(conf, replica.Replica))
            .Select(replica => replica.Replica)
            .ToImmutableArray();
        if (step is not null)
        {
            // A silent learner may never answer. After a recovery, the removal of one lost silo would wait for the others.
            return
                step is { Change: null, TransferTo.IsNone: true }
                && partial.All(one => !conf.Voters.Contains(one))
                && conf.Learners.Any(learner => IsSilent(status, learner))
                ? step with
                {
                    Left = left,
                }
                : step;
        }

        return new MembershipStep(null, default, left, left.IsEmpty ? "is as desired" : "has let them go")
        {
            IsDone = left.IsEmpty,
        };
    }

    /// <summary>
    /// Replicas that lack a part of the state, by the silos' reports. A learner without a report may lack it,
    /// too.
    /// </summary>
    public static ImmutableArray<ReplicaId> FindPartial(IEnumerable<SiloReport> silos, GroupPlacement placement)
    {
        var reports = silos.SelectMany(silo => silo.Replicas).ToArray();
        if (reports.All(report => report.Role != (int)RaftRole.Leader))
        {
            // After a pause of the leader's process all reports are late, its own too. Then no replica is known to be
            // complete.
            return [.. placement.Replicas.Select(member => member.Replica)];
        }

        var partial = reports
            .Where(report => report.Fault.Length == 0 && (report.IsPartial || report.Applied == 0))
            .Select(report => report.Replica);
        var silent = reports
            .Where(report => report.Role == (int)RaftRole.Leader)
            .SelectMany(report => report.Learners)
            .Except(reports.Select(report => report.Replica));
        return [.. partial.Union(silent).Select(replica => new ReplicaId(replica))];
    }

    // Two voters need each other, so a single voter gets two more in one joint change. A learner that is silent is not
    // waited for: a second voter is then the only way to have acknowledged writes on two disks.
    private static MembershipStep? GrowFromOne(
        RaftStatus status,
        ImmutableSortedSet<ReplicaId> stay,
        ImmutableArray<ReplicaId> partial
    )
    {
        var conf = status.ConfState;
        if (conf.Voters.Length > 1 || stay.Count < 3 || !stay.IsSupersetOf(conf.Voters.Concat(conf.Learners)))
        {
            return null;
        }

        var answering = conf.Learners.Where(learner => !IsSilent(status, learner)).ToArray();
        if (answering.Length < 2)
        {
            return stay.FirstOrDefault(replica => !IsIn(conf, replica)) is { IsNone: false } missing
                ? Of($"adds {missing} as a learner", new ConfChangeSingle(ConfChangeType.AddLearnerNode, missing))
                : null;
        }

        return answering.Where(learner => HasCaughtUp(status, learner)).ToArray() is [var one, var other, ..]
            ? AwaitPayloads(partial, replica => replica == one || replica == other || replica == status.Id)
                ?? Of(
                    $"makes {one} and {other} voters",
                    new ConfChangeSingle(ConfChangeType.AddNode, one),
                    new ConfChangeSingle(ConfChangeType.AddNode, other)
                )
            : MembershipStep.Wait("waits for two learners to catch up");
    }

    private static MembershipStep? Grow(
        RaftStatus status,
        ImmutableSortedSet<ReplicaId> stay,
        ImmutableSortedSet<ReplicaId> over,
        ImmutableArray<ReplicaId> partial
    )
    {
        var conf = status.ConfState;
        foreach (var learner in conf.Learners)
        {
            if (over.Contains(learner))
            {
                return Of($"removes the learner {learner}", new ConfChangeSingle(ConfChangeType.RemoveNode, learner));
            }
        }

        var silent = ReplicaId.None;
        foreach (var learner in conf.Learners.Where(stay.Contains))
        {
            if (IsSilent(status, learner))
            {
                // The learner's silo may never return. Other learners must not wait for it: the group may be down to
                // one copy.
                silent = learner;
                continue;
            }

            if (!HasCaughtUp(status, learner))
            {
                return MembershipStep.Wait($"waits for the learner {learner} to catch up");
            }

            if (
                AwaitPayloads(partial, replica =>
                    replica == learner || (stay.Contains(replica) && conf.Voters.Contains(replica))
                ) is
                { } waits
            )
            {
                return waits;
            }

            // Removes a silent voter first, since one that answers still counts towards the majority.
            var goes = conf
                .Voters.Where(voter => over.Contains(voter) && voter != status.Id)
                .OrderByDescending(voter => IsSilent(status, voter))
                .FirstOrDefault();
            return goes.IsNone
                ? Of($"makes {learner} a voter", new ConfChangeSingle(ConfChangeType.AddNode, learner))
                : Of(
                    $"makes {learner} a voter in place of {goes}",
                    new ConfChangeSingle(ConfChangeType.AddNode, learner),
                    new ConfChangeSingle(ConfChangeType.RemoveNode, goes)
                );
        }

        var missing = stay.FirstOrDefault(replica => !IsIn(conf, replica));
        if (!missing.IsNone)
        {
            return Of($"adds {missing} as a learner", new ConfChangeSingle(ConfChangeType.AddLearnerNode, missing));
        }

        return !silent.IsNone ? MembershipStep.Wait($"waits for the learner {silent} to catch up") : null;
    }

    private static MembershipStep? Shrink(
        RaftStatus status,
        ImmutableSortedSet<ReplicaId> stay,
        ImmutableSortedSet<ReplicaId> over,
        ImmutableArray<ReplicaId> partial
    )
    {
        var voters = status.ConfState.Voters;
        var going = voters.Where(over.Contains).ToImmutableArray();
        if (going.IsEmpty)
        {
            return null;
        }

        if (AwaitPayloads(partial, replica => stay.Contains(replica) && voters.Contains(replica)) is { } waits)
        {
            return waits;
        }

        var others = going.Remove(status.Id);
        if (others.IsEmpty)
        {
            // A leader that leaves hands over first, which saves an election timeout.
            var successor = status
                .Peers.Where(peer =>
                    peer.Id != status.Id && stay.Contains(peer.Id) && voters.Contains(peer.Id) && peer.IsRecentlyActive
                )
                .DefaultIfEmpty()
                .MaxBy(peer => peer.Match);
            return successor.Id.IsNone
                ? MembershipStep.Wait("leaves, and no other voter can lead")
                : new MembershipStep(null, successor.Id, [], "it leaves the group");
        }

        var rest = voters.RemoveRange(others);
        var alive = rest.Count(voter =>
            voter == status.Id || status.Peers.Any(peer => peer.Id == voter && peer.IsRecentlyActive)
        );
        return alive <= rest.Length / 2
            ? MembershipStep.Wait(
                $"can't let {string.Join(", ", others)} go: of the others only {alive} of {rest.Length} answer"
            )
            : Of(
                $"removes {string.Join(", ", others)}",
                [.. others.Select(voter => new ConfChangeSingle(ConfChangeType.RemoveNode, voter))]
            );
    }

    private static MembershipStep? AwaitPayloads(ImmutableArray<ReplicaId> partial, Func<ReplicaId, bool> counts) =>
        partial.FirstOrDefault(counts) is { IsNone: false } lacking
            ? MembershipStep.Wait($"waits for {lacking} to fetch what its snapshot did not bring")
            : null;

    // Inactivity alone is not enough: waking and each quorum check mark all peers inactive for a moment. An unreachable
    // peer is also in state Probe.
    private static bool IsSilent(RaftStatus status, ReplicaId replica) =>
        status.Peers.FirstOrDefault(peer => peer.Id == replica)
            is { IsRecentlyActive: false, State: ProgressState.Probe };

    private static bool HasCaughtUp(RaftStatus status, ReplicaId learner)
    {
        var peer = status.Peers.FirstOrDefault(peer => peer.Id == learner);
        return peer.State == ProgressState.Replicate
            && peer.IsRecentlyActive
            && peer.Match + MaxLag >= status.HardState.Commit;
    }

    private static bool IsIn(ConfState conf, ReplicaId replica) =>
        conf.Voters.Contains(replica) || conf.Learners.Contains(replica);

    private static MembershipStep Of(string description, params ImmutableArray<ConfChangeSingle> changes) =>
        new(new ConfChangeV2 { Changes = changes }, default, [], description);
}

/// <summary>A step of a change of membership.</summary>
/// <param name="Change">What to propose, or null.</param>
/// <param name="TransferTo">The replica that leadership goes to, or none.</param>
/// <param name="Left">Leaving replicas that are out of the configuration.</param>
/// <param name="Description">What it is, for logs and progress.</param>
internal sealed record MembershipStep(
    ConfChangeV2? Change,
    ReplicaId TransferTo,
    ImmutableArray<ReplicaId> Left,
    string Description
)
{
    /// <summary>True when nothing is left to do.</summary>
    public bool IsDone { get; init; }

    /// <summary>Nothing can be done now.</summary>
    public static MembershipStep Wait(string reason) => new(null, default, [], reason);
}
