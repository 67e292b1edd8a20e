namespace Orleans.Raft.Storage.Releases;

/// <summary>An earlier sample that this release does not read as it was written.</summary>
/// <param name="Sample">The sample.</param>
/// <param name="Problems">What happens to its values.</param>
/// <param name="Rest">What is still read as it was written, if all problems are exceptions; otherwise null.</param>
internal sealed record SampleConflict(ClassSample Sample, IReadOnlyList<string> Problems, ClassSample? Rest)
{
    /// <summary>Whether reading a stored state shows if it is affected.</summary>
    public bool FailsLoudly => Rest is not null;

    /// <summary>The members of which no value could be read, and so none compared. A subclass may never have been stored.</summary>
    public IEnumerable<string> Uncompared =>
        from member in Sample.Members
        where member.Within is [] && Rest?.Names.Contains(member.Path) is false
        select member.Name;
}

/// <summary>How this release relates to the earlier samples of one kind of state.</summary>
/// <param name="Conflicts">It may run only if no stored state needs these samples, or their loss is accepted.</param>
/// <param name="Samples">The samples once it runs: of those only what it reads, and its own.</param>
/// <param name="IsKnown">Whether it has run before.</param>
/// <param name="MaybeRenamed">Members that it has removed or renamed, which can't be told apart.</param>
internal sealed record SampleComparison(
    IReadOnlyList<SampleConflict> Conflicts,
    ClassSample[] Samples,
    bool IsKnown,
    IReadOnlyList<string> MaybeRenamed
);

/// <summary>Decides whether a release may follow the earlier ones (docs/safety/states.md#state-samples).</summary>
internal static class SampleRules
{
    // So many releases are recognized in a rollback. Older samples stay only if they have something of their own.
    private const int RecentSamples = 8;

    // A class whose bytes differ in every process, as with a computed time in JSON, must not add a sample at each start.
    private const int MaxOfSameMembers = 3;

    /// <summary>Compares this release's sample with the earlier ones.</summary>
    /// <param name="earlier">The samples of the kind, oldest first.</param>
    /// <param name="own">This release's.</param>
    /// <param name="read">Reads a sample, leniently or not.</param>
    public static SampleComparison Compare(
        ClassSample[] earlier,
        ClassSample own,
        Func<ClassSample, bool, SampleReading> read
    )
    {
        var same = earlier
            .Where(one => one.IsSameAs(own) || (one.Covers(own) && own.Covers(one) && read(one, false).Problems is []))
            .ToList();
        var place = same is [.., var newest] ? Array.IndexOf(earlier, newest) : earlier.Length;
        var isKnown = place < earlier.Length;

        // The releases after this one are being rolled back.
        var samples = earlier
            .Select((one, at) => Flagged(one, isRolledBack: at > place || (at < place && one.IsRolledBack)))
            .ToArray();
        var readings = Array.ConvertAll(samples, one => read(one, one.IsRolledBack));
        var conflicts = new List<SampleConflict>();
        var kept = new List<ClassSample>();
        foreach (var (at, reading) in readings.Index())
        {
            string[] reuses = isKnown ? [] : [.. FindReuses(samples, readings, at)];
            if (reading.Problems.Count + reuses.Length == 0)
            {
                kept.Add(samples[at]);
                continue;
            }

            // The release may start while states of this sample remain, if none of them fails. They need the rest.
            var rest = reading.FailsLoudly && reuses is [] ? samples[at].Without(reading.Unreadable) : null;
            conflicts.Add(new(samples[at], [.. reading.Problems, .. reuses], rest));
            if (rest is { Members: not [] })
            {
                kept.Add(rest);
            }
        }

        if (own.Members is not [] && !same.Exists(own.IsSameAs) && same.Count < MaxOfSameMembers)
        {
            kept.Add(own);
        }

        var latest = Array.FindLastIndex(samples, static one => !one.IsRolledBack);
        return new(
            conflicts,
            Pruned(kept),
            isKnown,
            isKnown || latest < 0 ? [] : [.. readings[latest].MaybeRenamed.Distinct()]
        );
    }

    private static ClassSample Flagged(ClassSample sample, bool isRolledBack) =>
        sample.IsRolledBack == isRolledBack ? sample : sample with { IsRolledBack = isRolledBack };

    // A value that goes into a member of another name is a renaming, unless a later release has had neither of the two.
    // After a rollback, the release that it went back to is the later one.
    private static IEnumerable<string> FindReuses(ClassSample[] samples, SampleReading[] readings, int at)
    {
        var latest = Array.FindLastIndex(samples, static one => !one.IsRolledBack);
        var later = Enumerable
            .Range(0, samples.Length)
            .Where(other =>
                other != at
                && (other > at || other == latest)
                && samples[other] is { IsRolledBack: false, IsPartial: false }
            )
            .ToList();
        return from renaming in readings[at].Renamings
            where
                later.Exists(other =>
                    readings[other].Problems is []
                    && !samples[other].Has(renaming.From, renaming.Member.Within)
                    && !samples[other].Has(renaming.To, renaming.Member.Within)
                    && !readings[other].Renamings.Exists(one => one.To == renaming.To)
                )
            select $"{renaming.To.TrimStart('.')} would get what is stored for {renaming.Name}, which an earlier release has removed";
    }

    private static ClassSample[] Pruned(List<ClassSample> samples) =>
        [
            .. samples.Where(
                (one, at) =>
                    at >= samples.Count - RecentSamples || samples[at + 1].IsRolledBack || !samples[at + 1].Covers(one)
            ),
        ];
}
