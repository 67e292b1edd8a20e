using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The findings that follow from what silos say of their callers, their links and themselves. A silo of an earlier release
/// says none of that, which is not held against it.
/// </summary>
internal static class ReportedFindings
{
    // The limit in bytes keeps a large volume from being reported while it still has plenty of room.
    private const double LowDiskShare = 0.1;
    private const long LowDiskBytes = 10L << 30;

    /// <summary>The findings.</summary>
    /// <param name="reports">The reports of all silos that have answered, in the order of their names.</param>
    /// <param name="explained">Groups of which another finding says that their calls fail.</param>
    /// <param name="unwritable">Groups that have a majority, of which too few replicas can write.</param>
    public static ImmutableArray<Finding> Of(
        IReadOnlyDictionary<string, SiloReport> reports,
        IEnumerable<RaftGroupId> explained,
        GroupPlacement[] unwritable
    ) =>
        [
            .. OfDisks(reports, unwritable),
            .. OfCalls(reports, [.. explained, .. unwritable.Select(static one => one.Group)]),
            .. new SlowLinks(reports.Values).Find(),
            .. OfCuts(reports),
            .. OfSilentLinks(reports).Take(1),
            .. CertificateFindings.Of(reports.Select(static one => (one.Key, (SiloReport?)one.Value))),
            .. reports
                .SelectMany(
                    static one => one.Value.Findings,
                    static (one, found) => FindingsCodec.Read(found) with { Source = one.Key }
                )
                .DistinctBy(static one => (one.Kind, one.WithoutKeys ?? one.Message)),
            .. from one in reports
            where
                one.Value.Facts is { FreeBytes: < LowDiskBytes } disk && disk.FreeBytes < disk.DiskBytes * LowDiskShare
            select Finding.Degraded(
                $"The volume of {one.Key} is nearly full: {one.Value.Facts.FreeBytes >> 20} MiB are free.",
                Remedies.DiskFull(one.Key)
            ),
        ];

    /// <summary>The voters of the membership table, by the report of a working one if possible.</summary>
    /// <param name="reports">The reports of all silos that have answered.</param>
    /// <param name="catalog">Spells the names of the others, since those of voters are case-insensitive.</param>
    /// <param name="isSilent">Whether a silo is active in membership, and was asked in vain.</param>
    public static FoundVoters OfVoters(
        IReadOnlyDictionary<string, SiloReport> reports,
        Catalog catalog,
        Func<string, bool>? isSilent
    )
    {
        var votes = reports
            .Where(static one => one.Value.Facts?.Vote is not null)
            .Select(static one => (Silo: one.Key, one.Value.Facts.Vote))
            .ToArray();
        var best = votes.Select(static one => one.Vote).MaxBy(static vote => (vote.IsWorking, vote.Voters.Count));
        var silos = votes
            .Select(static one => (one.Vote.Name, one.Silo))
            .Concat(catalog.Silos.Select(static one => (Name: one.Silo, one.Silo)))
            .ToLookup(static one => one.Name, static one => one.Silo, StringComparer.OrdinalIgnoreCase);
        var names = (best?.Voters ?? []).Select(name => silos[name].FirstOrDefault(name)).Distinct().ToArray();
        return new()
        {
            Names = { names },
            Idle = { names.Where(name => votes.Any(one => one.Silo == name && !one.Vote.IsWorking)) },
            Silent = { names.Where(name => isSilent?.Invoke(name) is true) },
            HasLeader = best is { IsWorking: true },
            LacksSpare = votes.Any(static one => one.Vote.LacksSpare),
        };
    }

    /// <summary>The finding for a silo without replicas that should run, and has sent no report.</summary>
    public static Finding OfSilentWorker(string silo) =>
        Finding.Degraded(
            $"The silo {silo} does not answer, so calls to its grains fail, and its storage calls may fail too.",
            Remedies.WorkerSilent(silo)
        );

    /// <summary>Whether one of two silos reports that the link between them is cut.</summary>
    public static bool IsCut(string one, string other, Func<string, SiloReport?> reportOf) =>
        CutsOf(reportOf(one)).Any(link => link.Peer == other) || CutsOf(reportOf(other)).Any(link => link.Peer == one);

    /// <summary>The links that a silo reports as cut.</summary>
    public static IEnumerable<LinkReport> CutsOf(SiloReport? report) =>
        report?.Links.Where(static link => link.Intermediary.Length > 0) ?? [];

    private static IEnumerable<Finding> OfDisks(
        IReadOnlyDictionary<string, SiloReport> reports,
        GroupPlacement[] unwritable
    )
    {
        var disks = (
            from one in reports
            let cause = ReplicaFindings.WhyNotWriting(one.Value.Facts)
            where cause is not null && unwritable.Any(placement => placement.IsOn(one.Key))
            select (Silo: one.Key, one.Value.Facts, Text: $"the disk of {one.Key} {cause}")
        ).ToArray();
        if (disks is [var first, ..])
        {
            yield return Finding.Unavailable(
                $"Writes fail in {MessageText.Count(unwritable.Length, "group")}: {MessageText.List(unwritable.Select(static one => one.Group))}. "
                    + $"Too few of their replicas can write: {MessageText.List(disks.Select(static one => one.Text))}.",
                AdviseDisk(first.Silo, first.Facts)
            );
        }
    }

    private static Remedy AdviseDisk(string silo, SiloFacts facts)
    {
        if (facts.LacksFiles)
        {
            return Remedies.OpenFiles(silo);
        }

        return facts.IsShort ? Remedies.DiskFull(silo) : Remedies.DiskHangs(silo);
    }

    // A silo that stops fails its own calls on purpose.
    private static IEnumerable<Finding> OfCalls(
        IReadOnlyDictionary<string, SiloReport> reports,
        HashSet<RaftGroupId> explained
    )
    {
        var failing =
            from one in reports
            where one.Value.Facts is { IsInService: true }
            from calls in one.Value.FailedCalls
            let groups = calls.Indexes.Select(index => new RaftGroupId(calls.Family, index)).Except(explained).ToArray()
            where groups.Length > 0
            select (Silo: one.Key, Calls: calls, Groups: groups);
        foreach (var same in failing.GroupBy(static one => one.Calls.IsWrite).OrderByDescending(static one => one.Key))
        {
            var silos = same.Select(static one => one.Silo).Distinct().ToArray();
            var groups = same.SelectMany(static one => one.Groups).Distinct().Order(RaftGroupId.Order);
            var worst = same.MinBy(static one => one.Calls.HasSuccesses);
            var message =
                $"{(same.Key ? "Writes to" : "Reads from")} {MessageText.List(groups)} keep failing on {MessageText.List(silos)}"
                + $"{(worst.Calls.HasSuccesses ? ", although some succeed" : "")}. "
                + $"The last error on {worst.Silo}: {worst.Calls.Error}";

            // The silo whose calls fail is often only the victim of a sick one.
            var remedy = Remedies.CallsFail(new SlowLinks(reports.Values).Sick.FirstOrDefault(worst.Silo));
            yield return worst.Calls.HasSuccesses
                ? Finding.Degraded(message, remedy)
                : Finding.Unavailable(message, remedy);
        }
    }

    // A report may have come through an intermediary, so it does not show that the links of its silo work. And a link counts
    // as cut only some seconds after an intermediary was found.
    private static IEnumerable<Finding> OfSilentLinks(IReadOnlyDictionary<string, SiloReport> reports) =>
        from one in reports
        from link in one.Value.Links
        where link is { HasRoundTripTicks: false, Intermediary.Length: 0 } && reports.ContainsKey(link.Peer)
        select Finding.Degraded(
            $"{one.Key} has no working link to {link.Peer}, although both have reported. "
                + $"The last error of {one.Key}: {link.Error.TrimEnd('.')}.",
            Remedies.LinkSilent()
        );

    // Every silo must give the same advice, or operators would stop both ends of a link. So the silo with the most cut
    // links is chosen, and of equal ones the last by name.
    private static IEnumerable<Finding> OfCuts(IReadOnlyDictionary<string, SiloReport> reports)
    {
        var cuts = reports
            .SelectMany(static one => CutsOf(one.Value).Select(link => (From: one.Key, Link: link)))
            .Where(cut => reports.ContainsKey(cut.Link.Peer))
            .Select(static cut =>
                (Ends: new[] { cut.From, cut.Link.Peer }.Order(StringComparer.Ordinal).ToArray(), cut.From, cut.Link)
            )
            .DistinctBy(static cut => (cut.Ends[0], cut.Ends[1]))
            .ToList();
        while (cuts.Count > 0)
        {
            var silo = cuts.SelectMany(static cut => cut.Ends)
                .CountBy(static name => name)
                .OrderBy(static count => count.Value)
                .ThenBy(static count => count.Key, StringComparer.Ordinal)
                .Last()
                .Key;
            var own = cuts.FindAll(cut => cut.Ends.Contains(silo));
            var others = own.SelectMany(static cut => cut.Ends).Except([silo]).Order(StringComparer.Ordinal).ToArray();
            var (_, from, link) = own[0];
            yield return Finding.Degraded(
                $"{MessageText.List(others)} and {silo} can't reach each other, so Orleans' own calls between them fail, such "
                    + $"as those to grains and to the grain directory. They all run: {link.Intermediary} reaches {from} and "
                    + $"{link.Peer}. The last error of {from}: {link.Error.TrimEnd('.')}.",
                Remedies.LinkCut(silo)
            );
            cuts.RemoveAll(cut => cut.Ends.Contains(silo));
        }
    }
}
