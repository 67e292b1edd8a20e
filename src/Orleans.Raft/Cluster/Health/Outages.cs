namespace Orleans.Raft.Cluster;

/// <summary>
/// Chooses among the <see cref="Remedies"/> for what concerns the whole cluster.
/// <para>
/// The order matters. A group is recovered through the catalog, and only from silos that membership has given up. So
/// advice for groups is wrong while the catalog or the membership table has no majority. And a recovery of the catalog,
/// which can lose writes, is wrong while the silos that it lacks only wait for the membership table.
/// </para>
/// </summary>
internal static class Outages
{
    /// <summary>
    /// Whether a silo lacks a majority while voters reject it. It then knows nothing of their replicas, and the cluster
    /// may be working without it.
    /// </summary>
    public static bool IsShutOut(ReplicaFindings findings, VoterSurvey? voters, int rejections) =>
        rejections > 0 && (voters is { HasMajority: false } || findings.IsCatalogStopped);

    /// <summary>Whether most replicas of the catalog have reported. A silo without a catalog knows of none.</summary>
    public static bool ReachesCatalog(ReplicaFindings findings) =>
        findings.CatalogCopies.Count(static copy => copy.IsRunning) > findings.CatalogCopies.Length / 2;

    /// <summary>The remedy for groups without a majority whose replicas a restart may bring back; otherwise null.</summary>
    public static Remedy? OfStuck(ReplicaFindings findings) =>
        findings.Stuck.IsEmpty ? null : Remedies.RestartFirst(string.Join(", ", findings.Stuck));

    /// <summary>What brings the catalog and the membership table back; null if both have a majority.</summary>
    /// <param name="findings">Empty if this silo knows no catalog.</param>
    /// <param name="voters">Null if nothing is known to be wrong with the voters.</param>
    public static Remedy? OfControl(ReplicaFindings findings, VoterSurvey? voters)
    {
        if (voters is { IsFirstStart: true })
        {
            var absent = voters.Candidates.Where(static one => !one.IsRunning).Select(static one => one.Name).ToArray();
            return absent.Length > 0 ? Remedies.StartSilos(string.Join(", ", absent)) : Remedies.Electing();
        }

        if ((OfUnreached(findings, voters) ?? OfCatalog(findings, voters)) is { } remedy)
        {
            return remedy;
        }

        if (voters is { HasMajority: false })
        {
            return Remedies.MembershipLost();
        }

        return findings.IsCatalogStopped ? OfStuck(findings) ?? Remedies.Electing() : null;
    }

    /// <summary>The remedy for a catalog of whose silos no majority runs with its data; otherwise null.</summary>
    public static Remedy? OfCatalog(ReplicaFindings findings, VoterSurvey? voters)
    {
        var isKnown = !findings.CatalogCopies.IsEmpty;
        if (
            voters is { IsFirstStart: true }
            || !findings.Stuck.IsEmpty
            || (isKnown ? !findings.IsCatalogStopped : voters is not { HasMajority: false })
        )
        {
            return null;
        }

        var waiting = (voters?.Candidates ?? [])
            .Where(one => one is { IsRunning: true, IsEmpty: false } && !findings.Answering.Contains(one.Name))
            .ToArray();

        // The voters have founded the cluster, which is the best guess of a silo without a catalog.
        var copies = isKnown ? findings.CatalogCopies : [.. voters!.Voters.Select(static one => (one.Name, false))];
        if (copies.Count(copy => copy.IsRunning || waiting.Any(one => IsSame(one.Name, copy.Silo))) > copies.Length / 2)
        {
            return null;
        }

        var survivors = findings
            .Survivors.Concat(
                waiting
                    .Where(static one => one.Directory.Length > 0)
                    .Select(static one => (Silo: one.Name, one.Directory))
            )
            .ToArray();

        // A recovery needs a survivor, and a silo without a catalog knows that there is none only if all run empty.
        var isGone = isKnown
            ? !copies.Any(copy => survivors.Any(one => IsSame(one.Silo, copy.Silo)))
            : voters!.Candidates.All(static one => one.IsEmpty || one is { IsVoter: false, IsRunning: false });
        return isGone
            ? Remedies.CatalogGone(string.Join(", ", copies.Select(static copy => copy.Silo)))
            : Remedies.CatalogLost(
                Name(survivors) + (survivors.Length == 1 && findings.HasVanishedGroups ? " --allow-missing-groups" : "")
            );
    }

    /// <summary>
    /// The remedy for a silo that lacks a majority while voters run that it does not reach; otherwise null. They may
    /// have all data, and even serve callers without this silo.
    /// </summary>
    public static Remedy? OfUnreached(ReplicaFindings findings, VoterSurvey? voters)
    {
        var isLacking = voters is { HasMajority: false } || findings.IsCatalogStopped;
        if (!isLacking)
        {
            return null;
        }

        if (Find(static one => one.MayRun) is { } silent)
        {
            return Remedies.Unanswered(silent);
        }

        if (
            voters is { HasMajority: false }
            && Find(one => !one.IsRunning && findings.Answering.Any(silo => IsSame(silo, one.Name))) is { } cut
        )
        {
            return Remedies.VotersUnreachable(cut);
        }

        return null;

        string? Find(Func<SurveyedSilo, bool> isMeant) =>
            voters?.Voters.Where(isMeant).Select(static one => one.Name).ToArray() is [_, ..] names
                ? string.Join(", ", names)
                : null;
    }

    private static bool IsSame(string one, string other) => one.Equals(other, StringComparison.OrdinalIgnoreCase);

    // The command runs on one machine, so a path that several silos use can't be printed. Nor is one that a shell would
    // change.
    private static string Name((string Silo, string Directory)[] survivors) =>
        survivors.Length == 0
            ? "DIRECTORY"
            : string.Join(
                " --from-survivor ",
                survivors.Select(one =>
                    one.Directory.Length > 0
                    && one.Directory.All(static letter =>
                        char.IsLetterOrDigit(letter) || @"/\:._-".Contains(letter, StringComparison.Ordinal)
                    )
                    && survivors.Count(other => other.Directory == one.Directory) == 1
                        ? one.Directory
                        : $"DIRECTORY_OF_{one.Silo}"
                )
            );
}
