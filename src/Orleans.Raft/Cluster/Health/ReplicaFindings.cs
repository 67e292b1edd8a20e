using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>What the groups of a cluster lack, and because of which silos.</summary>
/// <param name="UnderReplicated">Groups with fewer working copies than the catalog gives them.</param>
/// <param name="WithoutMajority">Groups of whose voting replicas no majority runs.</param>
/// <param name="Silos">What is wrong with each silo that lets such a group down, or has replicas and is silent.</param>
/// <param name="NonHolders">Silos that have replicas and are no holders.</param>
internal sealed record ReplicaFindings(
    ImmutableArray<RaftGroupId> UnderReplicated,
    ImmutableArray<RaftGroupId> WithoutMajority,
    ImmutableSortedDictionary<string, string> Silos,
    ImmutableArray<string> NonHolders
)
{
    /// <summary>Stands for a silo that has entered the catalog since the last round. It may well run.</summary>
    public static readonly PeerAnswer NotAsked = new() { Failure = "it has not answered yet" };

    /// <summary>Nothing is lacking.</summary>
    public static ReplicaFindings None { get; } = new([], [], ImmutableSortedDictionary<string, string>.Empty, []);

    /// <summary>Groups that have a majority, of which too few replicas can write.</summary>
    public ImmutableArray<RaftGroupId> Unwritable { get; init; } = [];

    /// <summary>Groups that have a majority and no leader.</summary>
    public ImmutableArray<RaftGroupId> Leaderless { get; init; } = [];

    /// <summary>The voters of the membership table; none without Raft clustering.</summary>
    public FoundVoters Voters { get; init; } = new();

    /// <summary>Groups that lack a majority because of <see cref="UnregisteredGroups"/>. They are in no other list.</summary>
    public ImmutableArray<RaftGroupId> Unregistered { get; init; } = [];

    /// <summary>Groups whose replicas differ while no majority agrees.</summary>
    public ImmutableArray<RaftGroupId> Disputed { get; init; } = [];

    /// <summary>For each silo whose data directory is damaged, what is wrong with it.</summary>
    public ImmutableArray<(string Silo, string Damage)> Directories { get; init; } = [];

    /// <summary>The silos that have replicas by the catalog, and have answered.</summary>
    public ImmutableArray<string> Answering { get; init; } = [];

    /// <summary>Those of them that do have replicas, each with its data directory.</summary>
    public ImmutableArray<(string Silo, string Directory)> Survivors { get; init; } = [];

    /// <summary>The replicas of the control group; empty if this silo knows no catalog.</summary>
    public ImmutableArray<(string Silo, bool IsRunning)> CatalogCopies { get; init; } = [];

    /// <summary>Whether the control group is among <see cref="WithoutMajority"/>.</summary>
    public bool IsCatalogStopped => WithoutMajority.Contains(CatalogGroups.MetaId);

    /// <summary>Whether some group has no replica on any silo that has answered.</summary>
    public bool HasVanishedGroups { get; init; }

    /// <summary>Silos that run, and whose replicas of groups without a majority hang, or have stopped with their store.</summary>
    public ImmutableArray<string> Stuck { get; init; } = [];

    /// <summary>The commands that have stopped groups of <see cref="WithoutMajority"/>.</summary>
    public ImmutableArray<SkippedCommand> Thrown { get; init; } = [];

    /// <summary>Replicas that have stopped or are damaged, on silos that are otherwise well and in groups that have a majority.</summary>
    public ImmutableArray<(RaftGroupId Group, string Silo, bool Hangs)> Faulted { get; init; } = [];

    /// <summary>Replicas that an audit has found to differ from a majority.</summary>
    public ImmutableArray<(RaftGroupId Group, string Silo)> Damaged { get; init; } = [];

    /// <summary>The silos that have replicas and are not ready, each with what it waits for.</summary>
    public ImmutableArray<(string Silo, string Reason)> Waiting { get; init; } = [];

    /// <summary>What the reports say beyond the replicas (<see cref="ReportedFindings"/>).</summary>
    public ImmutableArray<Finding> Reported { get; init; } = [];

    /// <summary>The silos that are to give all their replicas away.</summary>
    public ImmutableArray<string> Draining { get; init; } = [];

    /// <summary>No silo is a holder, so draining could move nothing.</summary>
    public bool HasNoHolder { get; init; }

    /// <summary>Compares what silos report with the catalog.</summary>
    /// <param name="catalog">Says where replicas should be.</param>
    /// <param name="answerOf">A silo's answer to a request for reports.</param>
    /// <param name="asked">The catalog when the silos were asked, if that was an earlier one.</param>
    /// <param name="unlisted">Groups that the silo knows although its catalog lacks them.</param>
    /// <param name="isEarly">Whether it is too early to conclude from missing reports that a group has no majority.</param>
    /// <param name="isSilent">Whether a silo is active in membership, and was asked in vain.</param>
    public static ReplicaFindings Of(
        Catalog catalog,
        Func<string, PeerAnswer> answerOf,
        Catalog? asked = null,
        IEnumerable<GroupPlacement>? unlisted = null,
        Func<GroupPlacement, bool>? isEarly = null,
        Func<string, bool>? isSilent = null
    )
    {
        GroupPlacement[] placements = [.. CatalogGroups.Placements(catalog), .. unlisted ?? []];
        var answers = placements
            .SelectMany(static placement => placement.Replicas.Select(static replica => replica.Silo))
            .Distinct(StringComparer.Ordinal)
            .ToDictionary(static silo => silo, answerOf, StringComparer.Ordinal);

        var all = Join(placements, answers).ToArray();
        var unregistered = Array.FindAll(all, group =>
            !HasMajority([.. group.Reports])
            && UnregisteredGroups.FindIdle(group.Placement, group.Reports, ReportOf) is not []
        );
        var groups = all.Except(unregistered).Where(group => !IsStarting(group, asked ?? catalog, answers)).ToArray();

        // A leaving replica counts until its successor has taken over, so a move is no lack.
        var lacking = Array.FindAll(groups, group =>
            group.Copies.Count(copy => IsWorking(copy, answers)) < group.Placement.Staying().Count()
        );
        var stopped = Array.FindAll(groups, group =>
            !HasMajority([.. group.Reports]) && (group.HasFault || isEarly?.Invoke(group.Placement) is not true)
        );
        var reports = ReportsOf(catalog.Silos.Select(static one => one.Silo).Union(answers.Keys), silo =>
            answers.GetValueOrDefault(silo) ?? answerOf(silo)
        );
        var silent = catalog
            .Silos.Where(one => !one.IsRetired && !answers.ContainsKey(one.Silo) && isSilent?.Invoke(one.Silo) is true)
            .Select(static one => ReportedFindings.OfSilentWorker(one.Silo));
        var unwritable = lacking
            .Where(group => IsUnwritable(group, answers))
            .Select(static one => one.Placement)
            .ToArray();
        var used = all.Except(unregistered).Select(static group => group.Placement).ToArray();
        return OfSilos(catalog, used, [.. reports.Where(one => answers.ContainsKey(one.Key))]) with
        {
            UnderReplicated = IdsOf(lacking),
            WithoutMajority = IdsOf(stopped),
            Unwritable = [.. unwritable.Select(static placement => placement.Group)],
            Leaderless = IdsOf([.. lacking.Except(stopped).Where(static group => group.IsElecting)]),
            Voters = ReportedFindings.OfVoters(reports, catalog, isSilent),
            Unregistered = IdsOf(unregistered),
            Silos = FindCauses(groups, lacking.Union(stopped), answers),
            Reported =
            [
                .. OfMissingFiles(groups, answers),
                .. EmptiedGroups.Diagnose(catalog),
                .. ReportedFindings.Of(reports, IdsOf([.. stopped, .. unregistered]), unwritable),
                .. silent,
                .. UnregisteredGroups.Diagnose(placements, ReportOf),
            ],
            CatalogCopies =
            [
                .. groups
                    .Single(static group => group.Id == CatalogGroups.MetaId)
                    .Copies.Select(static copy => (copy.Silo, copy.Report is { Fault.Length: 0 })),
            ],
            HasVanishedGroups = stopped.Any(static group => !group.Reports.Any()),
            Stuck = FindStuck(stopped, answers),
            Thrown = [.. stopped.SelectMany(FindThrown)],
            Faulted = FindFaulted(lacking.Except(stopped), answers),
        };

        SiloReport? ReportOf(string silo) => answers[silo].Report;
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

    /// <summary>Whether a report is that of a working copy.</summary>
    public static bool Works(ReplicaReport? report) =>
        report is { Fault.Length: 0, HeldUp.Length: 0 } && report.Voters.Contains(report.Replica);

    /// <summary>Why no replica of a silo can write; null if they can, or if that is unknown.</summary>
    public static string? WhyNotWriting(SiloFacts? facts)
    {
        if (facts is { LacksFiles: true })
        {
            return $"can't be used, since {WireTexts.NoFiles}";
        }

        if (facts is { IsShort: true })
        {
            return "is full";
        }

        return facts is { IsHanging: true } ? "hangs" : null;
    }

    private static bool IsWorking((string Silo, ReplicaReport? Report) copy, Dictionary<string, PeerAnswer> answers) =>
        Works(copy.Report) && WhyNotWriting(answers[copy.Silo].Report?.Facts) is null;

    private static bool IsUnwritable(ReportedGroup group, Dictionary<string, PeerAnswer> answers)
    {
        var writing = group.Copies.Where(copy => WhyNotWriting(answers[copy.Silo].Report?.Facts) is null);
        return HasMajority([.. group.Reports])
            && !HasMajority([.. writing.Select(static copy => copy.Report).OfType<ReplicaReport>()]);
    }

    // Where the other replicas are a majority, the silo renews its directory by itself.
    private static IEnumerable<Finding> OfMissingFiles(ReportedGroup[] groups, Dictionary<string, PeerAnswer> answers)
    {
        var endangered = Array.FindAll(groups, group =>
            group.Id != CatalogGroups.MetaId
            && group.Copies.Any(IsOnDeletedFiles)
            && !HasMajority([
                .. group
                    .Copies.Where(copy => !IsOnDeletedFiles(copy))
                    .Select(static copy => copy.Report)
                    .OfType<ReplicaReport>(),
            ])
        );
        if (endangered.Length > 0)
        {
            var copies = endangered.SelectMany(static group => group.Copies).Where(IsOnDeletedFiles);
            var silos = MessageText.List(
                copies.Select(static copy => copy.Silo).Distinct().Order(StringComparer.Ordinal)
            );
            yield return Finding.Unavailable(
                $"Do not restart {silos}, and take a backup: files in the data directory were deleted, and the open ones may "
                    + $"be the last copy. Writes fail in {MessageText.Count(endangered.Length, "group")}: {MessageText.List(IdsOf(endangered))}.",
                Remedies.FilesGone(silos)
            );
        }

        bool IsOnDeletedFiles((string Silo, ReplicaReport? Report) copy) =>
            copy.Report is { Fault.Length: 0 } && answers[copy.Silo].Report.Facts is { AreFilesGone: true };
    }

    private static ImmutableSortedDictionary<string, string> FindCauses(
        ReportedGroup[] groups,
        IEnumerable<ReportedGroup> affected,
        Dictionary<string, PeerAnswer> answers
    )
    {
        var silos = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);

        // A moving group has a copy to spare, so a silo that does not answer may leave no group lacking.
        var unanswered = groups.Select(group =>
            group with
            {
                Copies = Array.FindAll(group.Copies, copy => answers[copy.Silo].Report is null),
            }
        );
        foreach (var group in affected.Concat(unanswered))
        {
            foreach (var (silo, report) in group.Copies.Where(copy => !IsWorking(copy, answers)))
            {
                if (!ReferenceEquals(answers[silo], NotAsked))
                {
                    silos.TryAdd(silo, Explain(group.Id.ToString(), answers[silo], report));
                }
            }
        }

        return silos.ToImmutable();
    }

    // The new group of a split needs a moment to start, and has no slots until then.
    private static bool IsStarting(ReportedGroup group, Catalog asked, Dictionary<string, PeerAnswer> answers) =>
        asked.IsUnfinished(group.Id)
        && !group.HasFault
        && group.Copies.All(copy => answers[copy.Silo].Report is not null);

    private static SortedDictionary<string, SiloReport> ReportsOf(
        IEnumerable<string> silos,
        Func<string, PeerAnswer> answerOf
    )
    {
        var reports = new SortedDictionary<string, SiloReport>(StringComparer.Ordinal);
        foreach (var silo in silos)
        {
            if (answerOf(silo).Report is { } report)
            {
                reports[silo] = report;
            }
        }

        return reports;
    }

    // What follows from the catalog, and from the reports of the silos that have replicas, without a look at groups.
    private static ReplicaFindings OfSilos(
        Catalog catalog,
        GroupPlacement[] placements,
        KeyValuePair<string, SiloReport>[] reports
    )
    {
        return None with
        {
            NonHolders = FindNonHolders(catalog, placements),
            Disputed = FindDisputed(catalog),
            Damaged =
            [
                .. from placement in placements
                let audit = catalog.Audits.GetValueOrDefault(placement.Group)
                where audit is not null
                from replica in placement.Replicas
                where audit.ShowsDamage(replica.Replica, placement)
                select (placement.Group, replica.Silo),
            ],
            Answering = [.. reports.Select(static one => one.Key)],
            Directories = Texts(static report => report.Facts is { Damage.Length: > 0 } ? report.Facts.Damage : null),
            Waiting = Texts(static report => report.Waits.Length > 0 ? report.Waits : null),
            Survivors = Texts(static report => report.Replicas.Count > 0 ? report.Facts?.Directory ?? "" : null),
            Draining = [.. catalog.Silos.Where(Holders.IsDrained).Select(static silo => silo.Silo)],
            HasNoHolder = !Holders.Of(catalog).Any(),
        };

        ImmutableArray<(string, string)> Texts(Func<SiloReport, string?> textOf) =>
            [.. from one in reports let text = textOf(one.Value) where text is not null select (one.Key, text)];
    }

    private static IEnumerable<ReportedGroup> Join(GroupPlacement[] placements, Dictionary<string, PeerAnswer> answers)
    {
        var reports = answers
            .SelectMany(static answer =>
                (answer.Value.Report?.Replicas ?? []).Select(report => (Silo: answer.Key, Report: report))
            )
            .ToLookup(
                static found => (found.Silo, found.Report.Group, found.Report.Replica),
                static found => found.Report
            );
        return from placement in placements
            let name = placement.Group.ToString()
            select new ReportedGroup(
                placement,
                [
                    .. placement.Replicas.Select(one =>
                        (one.Silo, reports[(one.Silo, name, one.Replica.Value)].FirstOrDefault())
                    ),
                ]
            );
    }

    private static ImmutableArray<RaftGroupId> IdsOf(ReportedGroup[] groups) =>
        [.. groups.Select(static group => group.Id)];

    // A command that some replica has applied can't be skipped. The replicas that threw on it are damaged.
    private static IEnumerable<SkippedCommand> FindThrown(ReportedGroup group) =>
        group
            .Reports.Where(report => report.StoppedEntry > group.Reports.Max(static other => other.Applied))
            .Take(1)
            .Select(report => new SkippedCommand(group.Id, report.StoppedEntry, report.StoppedOffset));

    private static ImmutableArray<(RaftGroupId, string, bool)> FindFaulted(
        IEnumerable<ReportedGroup> groups,
        Dictionary<string, PeerAnswer> answers
    ) =>
        [
            .. from reported in groups
            from copy in reported.Copies
            where copy.Report is { Fault.Length: > 0 } or { Damage.Length: > 0 }
            where copy.Report.Fault != WireTexts.Hangs || answers[copy.Silo].Report.Stall.Length == 0
            where answers[copy.Silo].Report is { Waits.Length: 0, Facts: null or { Failure.Length: 0 } }
            select (reported.Id, copy.Silo, copy.Report.Fault == WireTexts.Hangs),
        ];

    private static ImmutableArray<string> FindStuck(ReportedGroup[] stopped, Dictionary<string, PeerAnswer> answers) =>
        [
            .. stopped
                .SelectMany(static group => group.Copies)
                .Where(copy =>
                    copy.Report?.Fault is WireTexts.Hangs
                    || answers[copy.Silo].Report?.Facts?.Failure is WireTexts.StoreFailed
                )
                .Select(static copy => copy.Silo)
                .Distinct()
                .Order(StringComparer.Ordinal),
        ];

    private static ImmutableArray<RaftGroupId> FindDisputed(Catalog catalog) =>
        [
            .. catalog
                .Audits.Values.Where(static audit => audit.Outcome is AuditOutcome.Disputed)
                .Select(static audit => audit.Group)
                .Order(RaftGroupId.Order),
        ];

    private static string Explain(string group, PeerAnswer answer, ReplicaReport? report)
    {
        if (answer.Report is null)
        {
            return $"is unavailable: {answer.Failure}";
        }

        if (WhyNotWriting(answer.Report.Facts) is { } disk)
        {
            return $"can't write, because its disk {disk}";
        }

        if (answer.Report.Stall.Length > 0 && report?.Fault is "" or WireTexts.Hangs)
        {
            return answer.Report.Stall;
        }

        if (report is null)
        {
            return $"does not run its replica of {group}";
        }

        var cause = report.Fault.Length > 0 ? report.Fault : report.HeldUp;
        if (cause.Length == 0)
        {
            cause = "has no vote yet";
        }

        return $"has a replica of {group} that is not working: {cause.Split('\n')[0]}";
    }

    // A silo that was lost with release 0.1.0 has no holder setting. If its name may make it a holder, it is not reported.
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
                    || silo.HolderSetting != HolderSetting.Unknown
                    || !Holders.IsNamedLikeFounder(catalog.Silos, silo.Silo)
                )
                .Select(static silo => silo.Silo),
        ];
    }

    private sealed record ReportedGroup(GroupPlacement Placement, (string Silo, ReplicaReport? Report)[] Copies)
    {
        public RaftGroupId Id => Placement.Group;

        public IEnumerable<ReplicaReport> Reports => Copies.Select(static copy => copy.Report).OfType<ReplicaReport>();

        public bool IsElecting =>
            Reports.Any(static report => report.HeldUp == WireTexts.KnowsNoLeader)
            && Reports.All(static report => report.Role != (int)RaftRole.Leader);

        public bool HasFault => Reports.Any(static report => report.Fault.Length > 0);
    }
}
