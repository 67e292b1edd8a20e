using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>What the groups of a cluster lack, and because of which silos.</summary>
/// <param name="UnderReplicated">Groups with fewer working copies than the catalog gives them.</param>
/// <param name="WithoutMajority">Groups of whose voting replicas no majority runs.</param>
/// <param name="Silos">For each silo that lets one of these groups down, what is wrong with it.</param>
/// <param name="NonHolders">Silos that have replicas and are no holders.</param>
internal sealed record CopyFindings(
    ImmutableArray<RaftGroupId> UnderReplicated,
    ImmutableArray<RaftGroupId> WithoutMajority,
    ImmutableSortedDictionary<string, string> Silos,
    ImmutableArray<string> NonHolders
)
{
    private const int MostNamed = 5;

    /// <summary>Nothing is lacking.</summary>
    public static CopyFindings None { get; } = new([], [], ImmutableSortedDictionary<string, string>.Empty, []);

    /// <summary>Groups whose replicas differ while no majority agrees.</summary>
    public ImmutableArray<RaftGroupId> Disputed { get; init; } = [];

    /// <summary>For each silo whose data directory is damaged, what is wrong with it.</summary>
    public ImmutableArray<(string Silo, string Damage)> Directories { get; init; } = [];

    /// <summary>True when there is nothing to report.</summary>
    public bool IsWell =>
        UnderReplicated.IsEmpty
        && WithoutMajority.IsEmpty
        && NonHolders.IsEmpty
        && Disputed.IsEmpty
        && Directories.IsEmpty;

    /// <summary>Compares what silos report with the catalog.</summary>
    /// <param name="catalog">Says where replicas should be.</param>
    /// <param name="answerOf">A silo's answer to a request for reports.</param>
    /// <param name="asked">The catalog when the silos were asked, if that was an earlier one.</param>
    public static CopyFindings Of(Catalog catalog, Func<string, PeerAnswer> answerOf, Catalog? asked = null)
    {
        var placements = CatalogGroups.Placements(catalog).ToArray();
        var answers = CatalogGroups
            .Occupied(catalog)
            .ToDictionary(static silo => silo, answerOf, StringComparer.Ordinal);
        var reports = answers
            .SelectMany(static answer =>
                (answer.Value.Report?.Replicas ?? []).Select(report => (Silo: answer.Key, Report: report))
            )
            .ToLookup(
                static found => (found.Silo, found.Report.Group, found.Report.Replica),
                static found => found.Report
            );
        var (lacking, stopped) = (new List<RaftGroupId>(), new List<RaftGroupId>());
        var silos = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        foreach (var placement in placements)
        {
            var name = placement.Group.ToString();
            var copies = placement
                .Replicas.Select(replica =>
                    (Replica: replica, Report: reports[(replica.Silo, name, replica.Replica.Value)].FirstOrDefault())
                )
                .ToArray();

            // The new group of a split needs a moment to start, and has no slots until then.
            if (
                (asked ?? catalog).IsUnfinished(placement.Group)
                && copies.All(copy =>
                    answers[copy.Replica.Silo].Report is not null && copy.Report is not { Fault.Length: > 0 }
                )
            )
            {
                continue;
            }

            // A leaving replica counts until its successor has taken over, so a move is no lack.
            var isLacking = copies.Count(static copy => Works(copy.Report)) < placement.Staying().Count();
            var isStopped = !HasMajority([.. copies.Select(static copy => copy.Report).OfType<ReplicaReport>()]);
            if (isLacking)
            {
                lacking.Add(placement.Group);
            }

            if (isStopped)
            {
                stopped.Add(placement.Group);
            }

            foreach (var (replica, report) in copies.Where(copy => (isLacking || isStopped) && !Works(copy.Report)))
            {
                silos.TryAdd(replica.Silo, Explain(name, answers[replica.Silo], report));
            }
        }

        return new([.. lacking], [.. stopped], silos.ToImmutable(), FindNonHolders(catalog, placements))
        {
            Disputed = FindDisputed(catalog),
            Directories = FindDamagedDirectories(answers),
        };
    }

    /// <summary>
    /// Whether the replicas of one group that have reported are a majority of its voters. The replica that has applied
    /// most knows the newest configuration. A replica that lags or is held up still votes.
    /// </summary>
    public static bool HasMajority(ReplicaReport[] reports)
    {
        var running = reports.Where(static report => report.Fault.Length == 0).ToArray();
        return running.MaxBy(static report => report.Applied)?.Voters is { } voters
            && running.Count(report => voters.Contains(report.Replica)) > voters.Count / 2;
    }

    /// <summary>One sentence for each kind of finding.</summary>
    public IEnumerable<string> Describe()
    {
        if (!WithoutMajority.IsEmpty)
        {
            yield return $"{WithoutMajority.Length} groups of the cluster have no majority: {List(WithoutMajority)}";
        }

        if (!UnderReplicated.IsEmpty)
        {
            yield return $"{UnderReplicated.Length} groups of the cluster lack a working copy: {List(UnderReplicated)}";
        }

        if (!Disputed.IsEmpty)
        {
            yield return $"the replicas of {Disputed.Length} groups differ, and no majority agrees: {List(Disputed)}";
        }

        foreach (var (silo, damage) in Directories)
        {
            yield return $"the data directory of {silo} is damaged: {damage}";
        }

        foreach (var (silo, trouble) in Silos)
        {
            yield return $"the silo {silo} {trouble}";
        }

        if (!NonHolders.IsEmpty)
        {
            yield return $"replicas are on {string.Join(", ", NonHolders)}, which are not holders: call AddSiloAsync "
                + "for each that has a lasting volume, and RemoveSiloAsync for the others before they stop. The "
                + "commands for that are 'orleans-raft silo add' and 'orleans-raft silo drain'. While "
                + "Autopilot is On, a silo whose HoldsReplicas is false is drained without a call";
        }
    }

    /// <summary>The first of some groups, and the number of the others.</summary>
    public static string List<T>(ImmutableArray<T> groups) =>
        string.Join(", ", groups.Take(MostNamed))
        + (groups.Length > MostNamed ? $" and {groups.Length - MostNamed} more" : "");

    /// <summary>Whether a report is that of a working copy.</summary>
    public static bool Works(ReplicaReport? report) =>
        report is { Fault.Length: 0, HeldUp.Length: 0 } && report.Voters.Contains(report.Replica);

    private static ImmutableArray<RaftGroupId> FindDisputed(Catalog catalog) =>
        [
            .. catalog
                .Audits.Values.Where(static audit => audit.Outcome is AuditOutcome.Disputed)
                .Select(static audit => audit.Group)
                .Order(RaftGroupId.Order),
        ];

    private static ImmutableArray<(string, string)> FindDamagedDirectories(Dictionary<string, PeerAnswer> answers) =>
        [
            .. answers
                .Where(static answer => answer.Value.Report?.Facts is { Damage.Length: > 0 })
                .Select(static answer => (answer.Key, answer.Value.Report.Facts.Damage)),
        ];

    private static string Explain(string group, PeerAnswer answer, ReplicaReport? report) =>
        answer.Report is null ? $"is unavailable: {answer.Failure}"
        : report is null ? $"does not run its replica of {group}"
        : $"has a replica of {group} that is not working: "
            + (
                report.Fault.Length > 0 ? report.Fault
                : report.HeldUp.Length > 0 ? report.HeldUp
                : "has no vote yet"
            ).Split('\n')[0];

    // A silo with older binaries can't tell its claim. If its name may make it a holder, it is not reported.
    private static ImmutableArray<string> FindNonHolders(Catalog catalog, GroupPlacement[] placements)
    {
        var kept = placements
            .SelectMany(static placement => placement.Staying())
            .Select(static replica => replica.Silo)
            .ToHashSet(StringComparer.Ordinal);
        return
        [
            .. catalog
                .Silos.Where(silo => kept.Contains(silo.Silo) && !Holders.Includes(silo))
                .Where(silo =>
                    silo.IsRetired
                    || silo.Claim != HolderClaim.Unknown
                    || !Holders.IsNamedLikeFounder(catalog.Silos, silo.Silo)
                )
                .Select(static silo => silo.Silo),
        ];
    }
}
