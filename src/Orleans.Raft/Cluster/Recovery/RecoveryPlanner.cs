using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides how a group that has lost its majority for good is recovered (docs/safety/history.md#group-recovery).
/// <para>
/// Raft can't help such a group: every change of its members needs a majority of the present ones. So an operator
/// overrules it, through the catalog. One change lists all replicas but the best survivor as removed, and adds new ones.
/// The survivor's silo then appends the removals to its log as if they were committed, and restarts the replica, which
/// elects itself. From there on it is an ordinary group that has too few replicas. The price is every write that only
/// the lost replicas had.
/// </para>
/// </summary>
internal static class RecoveryPlanner
{
    /// <summary>
    /// The best of a group's copies; null if there is none. Logs are compared as in an election. A copy that lacks
    /// payloads comes last among those with entries: it may lack any state, not only the latest.
    /// </summary>
    public static SurvivingCopy? Best(IEnumerable<SurvivingCopy> copies) =>
        copies
            .OrderByDescending(static copy =>
                (copy.Last.Index > 0, copy.RecoveredAt, !copy.LacksPayloads, copy.Last.Term, copy.Last.Index)
            )
            .ThenBy(static copy => copy.IsDamaged)
            .ThenBy(static copy => copy.Replica)
            .FirstOrDefault();

    /// <summary>The move that gives a recovered group as many replicas as it had, as far as there are silos.</summary>
    /// <param name="catalog">The catalog before the recovery.</param>
    /// <param name="group">The group.</param>
    /// <param name="survivor">The silo of the replica that stays.</param>
    /// <param name="targets">Silos that can take replicas.</param>
    public static PlacementChange Refill(
        Catalog catalog,
        RaftGroupId group,
        string survivor,
        IEnumerable<string> targets
    )
    {
        var load = CatalogGroups
            .Placements(catalog)
            .SelectMany(static placement => placement.Staying())
            .ToLookup(static replica => replica.Silo, StringComparer.Ordinal);
        var missing = catalog.PlacementOf(group)!.Staying().Count() - 1;
        return new(
            group,
            [.. targets.Where(silo => silo != survivor).OrderBy(silo => load[silo].Count()).Take(missing)],
            []
        );
    }

    /// <summary>Plans the recovery of a group of a running cluster; null if the group needs none.</summary>
    /// <param name="catalog">The catalog, with the holder settings of all running silos.</param>
    /// <param name="placement">The group.</param>
    /// <param name="reports">The reports of the silos that have answered, by silo.</param>
    /// <param name="isGone">Whether membership has given a silo up.</param>
    public static RecoveryPlan? Plan(
        Catalog catalog,
        GroupPlacement placement,
        IReadOnlyDictionary<string, SiloReport> reports,
        Func<string, bool> isGone
    )
    {
        var group = placement.Group;
        var name = placement.Group.ToString();
        var found = placement
            .Replicas.SelectMany(placed =>
                (reports.GetValueOrDefault(placed.Silo)?.Replicas ?? [])
                    .Where(report => report.Group == name && report.Replica == placed.Replica.Value)
                    .Select(report => (Placed: placed, Report: report))
            )
            .ToArray();
        var running = found.Where(static copy => copy.Report.Fault.Length == 0).ToArray();
        if (Serves([.. running.Select(static copy => copy.Report)]))
        {
            return null;
        }

        if (
            UnregisteredGroups.FindIdle(
                placement,
                running.Select(static copy => copy.Report),
                reports.GetValueOrDefault
            )
            is [_, ..] unaware
        )
        {
            var text =
                $"{group} needs no recovery, and nothing is lost: {group.Name} is not registered on {MessageText.List(unaware)}. "
                + $"Its replicas run again once those silos call {FamilySettings.RegistrationOf(group.Name)}.";
            return new RecoveryPlan(group, null, text, []) { IsUnregistered = true };
        }

        var best = Best(
            running.Select(static copy => new SurvivingCopy(
                copy.Placed.Silo,
                copy.Placed.Replica,
                new EntryId(copy.Report.LastTerm, copy.Report.LastIndex),
                copy.Report.IsPartial
            )
            {
                IsDamaged = copy.Report.Damage.Length > 0,
            })
        );
        var idle = catalog
            .MayRun(group)
            .Except(running.Select(static copy => copy.Placed))
            .Select(static placed => placed.Silo)
            .Where(reports.ContainsKey)
            .ToArray();
        var obstacle = FindObstacle(placement, found, silo => !reports.ContainsKey(silo) && !isGone(silo))
            ?? WhyNoSurvivor(best, idle);
        return obstacle is null
            ? PlanFrom(catalog, placement, best!, idle, reports.ContainsKey)
            : new RecoveryPlan(group, null, $"{group} can't be recovered now: {obstacle}.", []);
    }

    private static RecoveryPlan PlanFrom(
        Catalog catalog,
        GroupPlacement placement,
        SurvivingCopy best,
        string[] idle,
        Func<string, bool> answers
    )
    {
        var group = placement.Group;
        var refill = Refill(catalog, group, best.Silo, Holders.Of(catalog).Where(answers));
        var others = placement
            .Replicas.Where(placed => placed.Replica != best.Replica)
            .Select(static placed => placed.Silo)
            .Distinct();
        return new RecoveryPlan(
            group,
            best,
            $"{group} {best.DescribeLoss()}{CatalogSplits.DescribeRecovery(catalog, group)} Its other replicas, on "
                + $"{string.Join(", ", others)}, are deleted, also on silos that return later. "
                + (
                    refill.Add.IsEmpty
                        ? "No running holder can take a new replica."
                        : $"New ones are made on {string.Join(", ", refill.Add)}."
                )
                + string.Concat(
                    idle.Select(static silo =>
                        $" {silo} runs, but its replica does not and may have more. Unless it is a restored copy, try a restart of {silo} first."
                    )
                ),
            [
                new CatalogStep.Recover(group, best.Replica, best.Last.Index),
                new CatalogStep.Move(refill),
                .. EmptiedGroups.IsEmptiedBy(catalog, group, best.Last.Index)
                    ? [new CatalogStep.SetEmptied(group, true)]
                    : (CatalogStep[])[],
            ]
        );
    }

    // A replica that does not run may have the only data that is left, and a recovery would delete it.
    private static string? WhyNoSurvivor(SurvivingCopy? best, string[] idle)
    {
        if (best is { Last.Index: > 0 })
        {
            return null;
        }

        if (idle.Length > 0)
        {
            return $"no running replica has data, and the one on {idle[0]} does not run. Restart that silo. If that does not help, "
                + "orleans-raft recover can use its directory; to give the data up, empty the directory";
        }

        if (best is null)
        {
            return "none of its replicas runs. To continue without its data, start one of its silos with an empty directory";
        }

        return null;
    }

    // A replica that may come back in a moment may be the best one, so no other is chosen in its place.
    private static string? FindObstacle(
        GroupPlacement placement,
        (PlacedReplica Placed, ReplicaReport Report)[] found,
        Func<string, bool> isSilent
    )
    {
        if (placement.Replicas.FirstOrDefault(placed => isSilent(placed.Silo)) is { } silent)
        {
            return $"{silent.Silo} is in membership and does not answer. Wait until it answers or is declared dead";
        }

        if (found.FirstOrDefault(static copy => copy.Report.IsPaused).Placed is { } paused)
        {
            return $"its replica on {paused.Silo} is being restarted or hangs. Ask again, and restart that silo if it lasts";
        }

        if (found.Any(static copy => copy.Report.StoppedEntry > 0))
        {
            return "its state machine threw on a command, which a recovery does not cure. See "
                + "'orleans-raft group skip --help' or SkipCommandAsync";
        }

        return null;
    }

    // A leader in quarantine serves no request, and may be the only replica that can be elected.
    private static bool Serves(ReplicaReport[] running)
    {
        var intact = Array.FindAll(running, static report => report.Damage.Length == 0);
        return intact.Any(Leads) || ReplicaFindings.HasMajority(running.Any(Leads) ? intact : running);

        static bool Leads(ReplicaReport report) => report.Role == (int)RaftRole.Leader;
    }
}

/// <summary>A replica from which a group could be recovered.</summary>
/// <param name="Silo">Its silo.</param>
/// <param name="Replica">Its number.</param>
/// <param name="Last">The last entry of its log.</param>
/// <param name="LacksPayloads">Its backing storage does not have all of its states.</param>
internal sealed record SurvivingCopy(string Silo, ReplicaId Replica, EntryId Last, bool LacksPayloads)
{
    /// <summary>The last recovery that its log has taken part in. Terms from before and after it can't be compared.</summary>
    public long RecoveredAt { get; init; }

    /// <summary>An audit has found that its state differs from that of a majority.</summary>
    public bool IsDamaged { get; init; }

    /// <summary>What a recovery from it loses, as the rest of a sentence about the group.</summary>
    public string DescribeLoss() =>
        Last.Index == 0
            ? $"continues from the replica on {Silo}, which is EMPTY: all data of the group is lost. It serves nothing "
                + "until you restore a backup, or give the data up."
            : $"continues from the replica on {Silo}, whose log ends at {Last}. Acknowledged writes that it had not "
                + $"received are lost{(LacksPayloads ? ", and so are the states that its backing storage lacks" : "")}."
                + (IsDamaged ? " An audit has found this replica DAMAGED, so some of its rows are wrong." : "");
}

/// <summary>The recovery of one group.</summary>
/// <param name="Group">The group.</param>
/// <param name="Survivor">The replica from which it continues; null if it can't be recovered now.</param>
/// <param name="Description">What would happen, or why nothing can.</param>
/// <param name="Steps">The change of the catalog.</param>
internal sealed record RecoveryPlan(
    RaftGroupId Group,
    SurvivingCopy? Survivor,
    string Description,
    ImmutableArray<CatalogStep> Steps
)
{
    /// <summary>The group only lacks its registration (<see cref="UnregisteredGroups"/>).</summary>
    public bool IsUnregistered { get; init; }

    /// <summary>What the operator passes back. It changes when the loss would be another.</summary>
    public string? Confirmation =>
        Survivor is null
            ? null
            : $"recover {Group} from {Survivor.Silo} at {Survivor.Last}{(Survivor.LacksPayloads ? " without what is missing" : "")}";
}
