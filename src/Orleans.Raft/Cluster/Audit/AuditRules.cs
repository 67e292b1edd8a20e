using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Decides which groups are due for an audit, and what their digests mean (docs/safety/damage.md#audits).</summary>
internal static class AuditRules
{
    /// <summary>Rebuilds in a row after which a group's replicas are taken to diverge by themselves.</summary>
    public const int MaxStrikes = 3;

    // A cluster that is new, or was just upgraded, has other work.
    private static readonly TimeSpan LongestFirstDelay = TimeSpan.FromHours(1);

    /// <summary>How long a silo runs before its first scrub, and before the first audit of a group.</summary>
    public static TimeSpan FirstDelay(TimeSpan interval) => interval < LongestFirstDelay ? interval : LongestFirstDelay;

    /// <summary>The groups that are due, first the one that has waited longest.</summary>
    /// <param name="catalog">Has the last audits.</param>
    /// <param name="now">The time of day.</param>
    /// <param name="interval">The time between two audits of a group.</param>
    /// <param name="uptime">How long the auditor's silo has run.</param>
    public static IEnumerable<RaftGroupId> FindDue(
        Catalog catalog,
        DateTimeOffset now,
        TimeSpan interval,
        TimeSpan uptime
    ) =>
        CatalogGroups
            .All(catalog)
            .Where(group =>
                catalog.Audits.TryGetValue(group, out var last)
                    ? (now - last.Time).Duration() >= interval || IsWorthRepeating(catalog, last, now)
                    : uptime >= FirstDelay(interval)
            )
            .OrderBy(group => catalog.Audits.GetValueOrDefault(group)?.Time);

    /// <summary>Whether a group can be audited now.</summary>
    public static bool IsReady(PlannedGroup group) => group is { CanDecide: true, IsMoving: false };

    /// <summary>What one round of digests shows; null if it proves nothing.</summary>
    /// <param name="group">The group.</param>
    /// <param name="digests">The digests of the replicas that have answered, all at one index.</param>
    /// <param name="now">The time of day.</param>
    /// <param name="mode">What the planner may do.</param>
    public static GroupAudit? Judge(PlannedGroup group, ReplicaDigest[] digests, DateTimeOffset now, AutopilotMode mode)
    {
        if (digests.Length <= group.Voters / 2)
        {
            return null;
        }

        var audit = new GroupAudit(group.Id, AuditOutcome.Identical, now) { NextReplica = group.Placement.NextReplica };
        if (
            digests.Any(one =>
                one.Digest.Form == (int)ComparedRowFormat.None || one.Digest.Form != digests[0].Digest.Form
            )
        )
        {
            return group.Audit is { Outcome: AuditOutcome.Damaged or AuditOutcome.Disputed }
                ? null
                : audit with
                {
                    Outcome = AuditOutcome.NotComparable,
                    Detail = "its state machine has no snapshots, or only some replicas use a backing storage",
                };
        }

        if (FindParties(digests).Length > 1)
        {
            var isSnapshot = !group.IsControl && digests[0].Digest.Form == (int)ComparedRowFormat.Snapshot;
            return JudgeDifference(group, digests, audit with { MayBeHarmless = isSnapshot }, mode);
        }

        var isAnyUnheard = FindMarked(group).Except(digests.Select(static one => one.Id)).Any();
        return isAnyUnheard || (IsDisputed(group) && digests.Length < group.Voters) ? null : audit;
    }

    /// <summary>Whether a finding is new to the catalog. It is then confirmed by a second round, and reported.</summary>
    public static bool IsNews(PlannedGroup group, GroupAudit found) =>
        found.Outcome is AuditOutcome.Disputed
            ? !IsDisputed(group)
            : found.Damaged.Except(FindMarked(group)).Any()
                || (IsDisputed(group) && found.Outcome is AuditOutcome.Damaged);

    /// <summary>Whether two rounds have found the same.</summary>
    public static bool Agree(GroupAudit first, GroupAudit? second) =>
        first.Outcome == second?.Outcome && first.Damaged.SequenceEqual(second.Damaged);

    private static GroupAudit? JudgeDifference(
        PlannedGroup group,
        ReplicaDigest[] digests,
        GroupAudit audit,
        AutopilotMode mode
    )
    {
        var parties = FindParties(digests);
        var marked = FindMarked(group);
        var before = group.Audit?.Strikes ?? 0;

        // A replica that was made during a dispute is a copy of the leader, and proves nothing about the leader.
        var countedBelow = IsDisputed(group) ? group.Audit!.NextReplica : group.Placement.NextReplica;
        var majority = Array.Find(parties, party => party.Count(one => one.Id.Value < countedBelow) > group.Voters / 2);
        var outvoted = digests.Except(majority ?? digests).ToArray();
        var strikes = before + (outvoted.Any(one => !marked.Contains(one.Id)) ? 1 : 0);

        // A replica that may be intact is not put into a quarantine that no rebuild would end.
        string? obstacle = null;
        if (majority is null)
        {
            obstacle = "no majority agrees";
        }
        else if (strikes > MaxStrikes)
        {
            obstacle = $"{MaxStrikes} rebuilds have not helped, so its state machine may not be deterministic";
        }
        else if (audit.MayBeHarmless && mode is not AutopilotMode.On)
        {
            obstacle = "its snapshots may differ for equal states";
        }

        if (obstacle is null)
        {
            return audit with
            {
                Outcome = AuditOutcome.Damaged,
                Detail = $"the replica on {Name(outvoted)} differs from those on {Name(majority!)}",
                Damaged =
                [
                    .. marked
                        .Union(outvoted.Select(static one => one.Id))
                        .Except(majority!.Select(static one => one.Id))
                        .Order(),
                ],
                Strikes = strikes,
            };
        }

        return FindParties(digests.Where(one => !marked.Contains(one.Id))).Length < 2
            ? null
            : audit with
            {
                Outcome = AuditOutcome.Disputed,
                Detail = $"its replicas differ ({string.Join(" versus ", parties.Select(Name))}), and {obstacle}",
                Damaged = [.. marked],
                NextReplica = countedBelow,
                Strikes = before,
            };
    }

    private static bool IsDisputed(PlannedGroup group) => group.Audit is { Outcome: AuditOutcome.Disputed };

    private static ReplicaId[] FindMarked(PlannedGroup group) =>
        [.. group.Replicas.Where(group.IsMarked).Select(static one => one.Placed.Replica)];

    // A rebuilt group is audited again at once. A dispute may end when a silo returns, or an operator has acted.
    private static bool IsWorthRepeating(Catalog catalog, GroupAudit last, DateTimeOffset now) =>
        last.Outcome is AuditOutcome.Disputed
            ? (now - last.Time).Duration() >= Auditor.LongestRetry
            : last.Outcome is AuditOutcome.Damaged
                && catalog.PlacementOf(last.Group) is { } placement
                && placement.NextReplica > last.NextReplica
                && !last.Damaged.Any(replica => last.ShowsDamage(replica, placement));

    private static ReplicaDigest[][] FindParties(IEnumerable<ReplicaDigest> digests) =>
        [.. digests.GroupBy(static one => one.Digest.Sums).Select(static party => party.ToArray())];

    private static string Name(ReplicaDigest[] party) =>
        string.Join(" and ", party.Select(static one => one.Placed.Silo));
}
