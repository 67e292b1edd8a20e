using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>
/// What an operator reads first while silos are away. The findings name every consequence and every way out, some of which
/// lose writes. This says only what callers notice, and the step that can do no harm.
/// </summary>
/// <param name="Effect">What callers notice.</param>
/// <param name="Step">What to do first.</param>
internal sealed record Headline(string Effect, string Step)
{
    private static readonly string[] OfAbsentSilo =
    [
        Remedies.StartAgain("").Kind,
        Remedies.SiloDown("").Kind,
        Remedies.VoterNeedsNewSilo("").Kind,
        Remedies.VoterNeedsSpare("", "").Kind,
    ];

    // With any other cause of an outage, starting the silos would not be enough, or might not be the first step.
    private static readonly string[] OfLostMajority =
    [
        Remedies.CatalogLost("").Kind,
        Remedies.CatalogGone("").Kind,
        Remedies.MajorityLost().Kind,
        Remedies.MembershipLost().Kind,
    ];

    // A silo takes connections for a while before it answers them.
    private static readonly string[] OfSilentProcess = [Remedies.Unanswered("").Kind, Remedies.Unreached("").Kind];

    /// <summary>Null unless the absence or the start of silos explains the worst finding.</summary>
    public static Headline? Of(Finding[] problems, GroupCounts groups, SiloView[] silos) =>
        OfAbsence(problems, groups, silos) ?? OfStart(problems, groups, silos);

    private static Headline? OfStart(Finding[] problems, GroupCounts groups, SiloView[] silos)
    {
        var kind = problems.FirstOrDefault()?.Kind;
        var away = Array.FindAll(silos, static one =>
            one.State is not SiloState.Live && (one.IsVoter || one.Replicas > 0)
        );
        var areStarting = away.All(one => problems.Any(found => found.Message == Diagnosis.OfStart(one.Name).Message));
        if (away is [] || !(OfSilentProcess.Contains(kind) || (areStarting && OfLostMajority.Contains(kind))))
        {
            return null;
        }

        var effect = DescribeOutage(groups, MessageText.List(away.Select(static one => one.Name)));
        var cause = areStarting
            ? $"{(away is [_] ? "That silo is" : "Those silos are")} starting."
            : "Connections are accepted and not answered yet, as by a silo that is starting.";
        return new(
            $"{effect} {cause}",
            "Wait, and keep all data directories. If this lasts longer than a start takes, read the findings."
        );
    }

    private static string DescribeOutage(GroupCounts groups, string names) =>
        groups.Unavailable > 0
            ? $"Reads and writes fail in {groups.Unavailable} of {MessageText.Count(groups.Total, "group")} without {names}."
            : $"No silo can join or leave without {names}.";

    private static Headline? OfAbsence(Finding[] problems, GroupCounts groups, SiloView[] silos)
    {
        var absent = problems
            .Where(static one => OfAbsentSilo.Contains(one.Kind))
            .Select(static one => one.Silo!)
            .Except(silos.Where(static one => one.State is SiloState.Joining).Select(static one => one.Name))
            .ToArray();
        if (absent is [] || !(OfAbsentSilo.Contains(problems[0].Kind) || OfLostMajority.Contains(problems[0].Kind)))
        {
            return null;
        }

        var names = MessageText.List(absent);
        var step = absent is [_]
            ? $"Start {names} again with its data directory, unless it is starting. If it runs, check its network."
            : $"Start {names} again with their data directories, unless they are starting. If they run, check the network.";
        if (problems[0].Severity is HealthLevel.Unavailable)
        {
            return new(DescribeOutage(groups, names), $"{step} That loses no write.");
        }

        var effect =
            groups.Electing > 0
                ? $"Reads and writes go on without {names}, after an election in {MessageText.Count(groups.Electing, "group")}."
                : $"Reads and writes succeed without {names}.";
        var silent = silos.Where(one => one.State is SiloState.Suspect && absent.Contains(one.Name)).ToArray();
        return new(
            silent is []
                ? effect
                : $"{effect} Calls to grains on {MessageText.List(silent.Select(static one => one.Name))} fail until Orleans moves them.",
            $"{step} Stop no other silo meanwhile."
        );
    }
}
