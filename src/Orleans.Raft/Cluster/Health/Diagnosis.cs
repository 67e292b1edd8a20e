using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The health status of a cluster, as a pure function of what its silos have reported
/// (docs/safety/liveness.md#health). A cluster without findings is healthy.
/// <para>
/// Each silo reports its replicas, and through <see cref="SiloFindings"/> what only it can see: calls that keep failing,
/// links that fail, and its own faults. The <see cref="ReplicaSurvey"/> collects the reports, and
/// <see cref="ReplicaFindings"/> reduces them to what is wrong. This class turns that into sentences and remedies, for the
/// status, the console, the health check <c>raft</c> and the gauge behind the alerts. Whether a silo is restarted or gets
/// traffic does not depend on it, so that one fault can't take all silos out.
/// </para>
/// </summary>
internal static class Diagnosis
{
    /// <summary>All that is wrong, the worst first. Among equals, what callers can't do comes before its causes.</summary>
    public static Finding[] Of(HealthInput input)
    {
        var copies = input.Copies;

        // Other remedies restart silos, which would destroy the last copy.
        var urgent = copies.Reported.Where(IsUrgent).ToArray();
        Finding[] findings =
        [
            .. urgent,
            .. input.IsShutOut ? [] : OfMajorities(input),
            .. input.Rejections.Count > 0 ? [OfRejections(input.Rejections, input.IsShutOut)] : Array.Empty<Finding>(),
            .. copies.Reported.Except(urgent),
            .. OfDamage(copies).Where(one => urgent is [] || one.Kind != Remedies.DirectoryDamaged("").Kind),
            .. input.Silos.Select(silo => OfSilo(silo, input)).OfType<Finding>(),
            .. OfGroups(input),
            .. input.Others,
            .. copies.NonHolders.Intersect(copies.Answering).Select(silo => OfNonHolder(silo, copies)),
            .. input.Precondition is null ? input.FewCopies.Where(one => !IsToldAbsent(one, input)) : [],
        ];

        // Many faults silence a link, so that is shown only if it is the only one.
        var silent = Remedies.LinkSilent().Kind;
        var causes = Array.FindAll(findings, finding => finding.Kind != silent);
        return causes is [] ? findings : [.. causes.OrderByDescending(static finding => finding.Severity)];
    }

    /// <summary>
    /// What would be unavailable by the reports that remain when a silo stops; null if nothing. What is unavailable
    /// anyway does not count, since the stop may be a part of its remedy. The exception is calls that fail only on other
    /// silos: the stop would move this silo's grains there.
    /// </summary>
    public static Finding? OfStop(Catalog catalog, Observations seen, string silo)
    {
        if (seen[silo].Report is not { Replicas.Count: > 0 } running)
        {
            return null;
        }

        // Its facts stay, so that groups which it does not register are not taken for lost.
        var stopped = new SiloReport { Silo = silo, Facts = running.Facts };
        var anyway = FindWith(running)
            .Where(one => one.Kind != Remedies.CallsFail(silo).Kind || running.FailedCalls.Count > 0)
            .Select(static one => one.Kind);
        return FindWith(stopped).ExceptBy(anyway, static one => one.Kind).FirstOrDefault();

        IEnumerable<Finding> FindWith(SiloReport own)
        {
            var copies = ReplicaFindings.Of(catalog, name => new() { Report = name == silo ? own : seen[name].Report });
            return Of(HealthInput.Of(copies, voters: null, members: []))
                .Where(static one => one.Severity is HealthLevel.Unavailable);
        }
    }

    /// <summary>Whether a finding must be read before all others.</summary>
    public static bool IsUrgent(Finding finding) => finding.Kind == Remedies.FilesGone("").Kind;

    /// <summary>The finding for a silo that is on its way into the cluster.</summary>
    public static Finding OfStart(string silo) =>
        Finding.Degraded($"The silo {silo} is starting.", Remedies.SiloStarting(silo));

    /// <summary>What gives the vote of a silo that is gone a successor, while no spare runs.</summary>
    public static Remedy AdviseSpare(string voter, IEnumerable<SiloHealthInput> silos) =>
        silos.FirstOrDefault(static silo => silo is { State: SiloState.Live, IsHolder: true, IsVoter: false })
            is { } holder
            ? Remedies.VoterNeedsSpare(voter, holder.Name)
            : Remedies.VoterNeedsNewSilo(voter);

    /// <summary>The finding for voters that run, and with which this silo's handshake fails.</summary>
    /// <param name="rejections">Those voters.</param>
    /// <param name="isShutOut">Whether this silo has no majority without them.</param>
    public static Finding OfRejections(IReadOnlyList<(string Silo, string Reason)> rejections, bool isShutOut)
    {
        var cause =
            $"{MessageText.List(rejections.Select(static one => one.Silo))} {(rejections is [_] ? "runs" : "run")}, but the "
            + $"connection is rejected: {rejections[0].Reason}";
        return isShutOut
            ? Finding.Unavailable(
                $"This silo reaches no majority, so it can't serve callers. {cause}",
                AdviseRejected(rejections)
            )
            : Finding.Degraded(
                $"Not all voters of the membership table are connected. {cause}",
                AdviseRejected(rejections)
            );
    }

    /// <summary>The remedy for such voters.</summary>
    public static Remedy AdviseRejected(IEnumerable<(string Silo, string Reason)> rejections) =>
        Remedies.Rejected(MessageText.List(rejections.Select(static one => one.Silo)));

    // An absent silo with replicas or a vote has a finding of its own, whose remedy may need more steps.
    private static bool IsToldAbsent(Finding finding, HealthInput input) =>
        finding.Kind == Remedies.SiloDown("").Kind
        && input.Silos.Any(silo => silo.Name == finding.Silo && OfSilo(silo, input) is not null);

    private static IEnumerable<Finding> OfMajorities(HealthInput input)
    {
        var copies = input.Copies;
        var precondition = input.Precondition;
        var thrown = precondition is null ? copies.Thrown : [];
        var lost = input.Lost.Except(thrown.Select(static command => command.Group)).ToArray();
        if (lost.Length > 0 && input.Isolation is { } isolation)
        {
            yield return Finding.Unavailable(
                $"{Describe("Reads and writes through this silo fail in", lost)} It reaches no majority of their replicas.",
                isolation
            );
        }
        else if (lost.Length > 0)
        {
            yield return Finding.Unavailable(
                $"{Describe("Reads and writes fail in", lost)} No majority is running in {(lost is [_] ? "it" : "them")}."
                    + (copies.IsCatalogStopped ? " That includes the catalog, so the cluster can repair nothing." : ""),
                precondition
                    ?? Outages.OfStuck(copies)
                    ?? Remedies.MajorityLost() with
                    {
                        Group = lost is [var only] ? $"{only}" : null,
                    }
            );
        }

        if (input.IsTableSilent)
        {
            const string Effect = "so no silo can join, leave or be declared dead.";
            yield return input.IsTableLost
                ? Finding.Unavailable(
                    input.Voters is { IsFirstStart: true } ? $"The membership table has not been created yet, {Effect}"
                        : Outages.OfUnreached(copies, input.Voters) is not null
                            ? "This silo reaches no majority of the voters, so it can't use the membership table."
                        : $"The membership table has no majority, {Effect}",
                    precondition!
                )
                : Finding.Degraded($"The membership table does not answer, {Effect}", Remedies.Electing());
        }

        foreach (var command in thrown)
        {
            yield return Finding.Unavailable(
                $"{command.Group} has stopped, because its state machine threw on command {command.Offset} of entry {command.Index}.",
                Remedies.CommandThrows($"{command.Group}", $"{command.Index}", $"{command.Offset}")
            );
        }
    }

    private static IEnumerable<Finding> OfGroups(HealthInput input)
    {
        if (input.Copies.Leaderless is [_, ..] leaderless)
        {
            yield return Finding.Degraded(Describe("There is no leader in", leaderless), Remedies.Electing());
        }

        if (input.Lacking.Count > 0)
        {
            // Silos that are down have findings of their own.
            var causes = input.Copies.Silos.IntersectBy(input.Copies.Answering, static one => one.Key).Take(1);
            yield return Finding.Degraded(
                Describe("A working copy is missing in", input.Lacking)
                    + string.Concat(
                        causes.Select(static cause => $" The silo {cause.Key} {cause.Value.TrimEnd('.')}.")
                    ),
                Remedies.CopiesLacking()
            );
        }
    }

    // Replicas that have stopped, and what audits and the silos' checks of their files have found.
    private static IEnumerable<Finding> OfDamage(ReplicaFindings copies)
    {
        if (copies.Disputed is [var first, ..])
        {
            yield return Finding.Degraded(
                Describe("The replicas differ, and no majority agrees, in", copies.Disputed),
                Remedies.Disputed($"{first}")
            );
        }

        var faulted = copies
            .Faulted.Where(static one => !one.Hangs)
            .Select(static one => (one.Group, one.Silo))
            .Except(copies.Damaged);
        foreach (var (kind, replicas) in new[] { ("damaged", copies.Damaged.AsEnumerable()), ("faulted", faulted) })
        {
            foreach (var silo in replicas.GroupBy(static one => one.Silo, static one => one.Group))
            {
                yield return Finding.Degraded(
                    $"The silo {silo.Key} has a {kind} replica of {MessageText.List(silo)}.",
                    Remedies.ReplicaDamaged($"{silo.First()}", silo.Key)
                );
            }
        }

        var hanging = copies.Faulted.Where(static one => one.Hangs);
        foreach (var silo in hanging.GroupBy(static one => one.Silo, static one => one.Group))
        {
            yield return Finding.Degraded(
                $"The silo {silo.Key} has a replica of {MessageText.List(silo)} that hangs.",
                Remedies.Faulted(silo.Key)
            );
        }

        foreach (var (silo, damage) in copies.Directories)
        {
            yield return Finding.Degraded(
                $"The data directory of {silo} is damaged: {damage}.",
                Remedies.DirectoryDamaged(silo)
            );
        }
    }

    private static Finding OfNonHolder(string silo, ReplicaFindings copies)
    {
        if (copies.HasNoHolder)
        {
            return Finding.Degraded($"The silo {silo} has replicas, and no silo is a holder.", Remedies.NoHolder());
        }

        if (copies.Draining.Contains(silo))
        {
            return Finding.Degraded(
                $"The silo {silo} is being drained, and still has replicas.",
                Remedies.Draining(silo)
            );
        }

        return Finding.Degraded($"The silo {silo} has replicas and is not a holder.", Remedies.NotHolder(silo));
    }

    private static Finding? OfSilo(SiloHealthInput silo, HealthInput input)
    {
        // The cluster does not depend on a silo without replicas and without a vote. One
        // that rejects this silo runs, and has a finding of its own.
        if (
            silo is { HasReplicas: false, IsVoter: false }
            || input.Rejections.Any(one => one.Silo.Equals(silo.Name, StringComparison.OrdinalIgnoreCase))
        )
        {
            return null;
        }

        // Neither an empty directory nor a removal helps while a majority is missing.
        var name = silo.Name;
        var copies = input.Copies;
        var isIrreplaceable = input.Precondition is not null || input.Lost.Count > 0;
        var isEmpty =
            input.Voters?.Find(name) is { IsEmpty: true }
            || (copies.Answering.Contains(name) && !copies.Survivors.Any(one => one.Silo == name));
        return silo.State switch
        {
            SiloState.Live
            or SiloState.Joining when isEmpty && isIrreplaceable && input.Voters is not { IsFirstStart: true } =>
                Finding.Degraded($"The silo {name} runs with an empty data directory.", Remedies.DirectoryLost(name)),
            SiloState.Live when silo.Waits.Length == 0 => null,
            SiloState.Live => Finding.Degraded($"The silo {name} is not ready: {silo.Waits}", Remedies.NotReady(name)),
            SiloState.Joining => OfStart(name),
            SiloState.Stopping => Finding.Degraded($"The silo {name} is stopping.", Remedies.StartAgain(name)),
            SiloState.Suspect when silo.IsConnected => Finding.Degraded(
                $"The silo {name} does not answer, although its clustering port is connected.",
                Remedies.SiloSlow(name)
            ),
            _ => Finding.Degraded(
                $"The silo {name} {(silo.State is SiloState.Dead ? "is down" : "does not answer")}.",
                isIrreplaceable ? Remedies.StartAgain(name) : AdviseReplacement()
            ),
        };

        Remedy AdviseReplacement() =>
            silo.IsVoter && copies.Voters.LacksSpare ? AdviseSpare(name, input.Silos) : Remedies.SiloDown(name);
    }

    private static string Describe(string start, IReadOnlyList<RaftGroupId> groups) =>
        $"{start} {MessageText.Count(groups.Count, "group")}: {MessageText.List(groups)}.";
}
