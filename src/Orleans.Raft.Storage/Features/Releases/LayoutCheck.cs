using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Decides whether this release's layouts of one kind of state may follow the recorded ones, and whether it has the
/// serializers and the versions of the class that its states need (docs/safety/states.md#layouts).
/// </summary>
internal sealed class LayoutCheck(Release release, DeclaredKind kind, StateSearch search, bool isRunning)
{
    public const int MaxShown = 10;

    private const string HowToReplace =
        "  - Or keep the class as it was, and add a new one, with a durable collection of its own if it is in one. The "
        + "silo can't look for affected values of this class, so accept the loss below if you know that none is stored.";

    private ISet<string> Accepted => release.Options.AcceptStateLoss;

    public Task RunAsync(ReleaseCheck check, StateSerializer writer)
    {
        var found = check.History.Of(kind.Name);
        var versions = release.Serializers.Conversions.VersionsOf(kind.Stored).Select(writer.First.SerializerId.In);
        var recorded = found
            .AllLayouts.Select(static one => one.Serializer)
            .Concat(found.Samples.Select(static one => one.Serializer))
            .Select(static one => new SerializerId(one));
        return RunAsync(check, writer.SerializerId, [.. recorded.Union(versions)]);
    }

    /// <summary>The same for one of the <see cref="UnlistedKinds"/>.</summary>
    public Task RunAsync(ReleaseCheck check, KindSerializer writer) => RunAsync(check, writer.Id, [writer.Id]);

    private async Task RunAsync(ReleaseCheck check, SerializerId writer, SerializerId[] serializers)
    {
        var found = check.History.Of(kind.Name);
        var layouts = found.AllLayouts.ToList();
        var samples = found.Samples.ToList();
        foreach (var id in serializers)
        {
            if (release.FamilyOf(kind, id, check.History) is { } family)
            {
                check.IsKnown &= family.IsRecorded || id != writer;
                await CompareAsync(check, family, layouts);
            }
            else if (!isRunning)
            {
                await RequireUnusedAsync(check, id, layouts, samples);
            }
        }

        check.History = check.History.With(
            found with
            {
                Samples = [.. samples],
                Layouts = layouts is [] ? null : LayoutFamily.Pruned(layouts),
            }
        );
    }

    private static string[]? With(string[]? known, IEnumerable<string> more)
    {
        var all = (known ?? []).Union(more).ToArray();
        return all.Length > (known?.Length ?? 0) ? all : known;
    }

    private async Task CompareAsync(ReleaseCheck check, LayoutFamily family, List<StateLayout> layouts)
    {
        var id = new SerializerId(family.Own.Serializer);

        // The id of a release does not cover unlisted kinds, and no read would notice a rollback of one.
        var isRestart = isRunning && (kind.Serializer is null ? family.IsRecorded : family.IsLatest);
        var open = new Dictionary<uint, Dictionary<string, Change>>();
        foreach (var other in family.Others)
        {
            var isEarlier = family.IsEarlier(other);
            var isSuccessor = family.Precedes(other);
            var changes = family
                .From(other)
                .Changes.Where(one => isEarlier || !(one.IsGuess || (isSuccessor && one.IsOfNewValues)))
                .ToList();
            var accepted = family
                .From(other)
                .Changes.Concat(family.From(other).Drops)
                .Select(static one => one.Id)
                .Where(Accepted.Contains)
                .ToList();
            check.Remarks.AddRange(
                changes
                    .Where(one => accepted.Contains(one.Id) && other.Accepted?.Contains(one.Id) is not true)
                    .Select(one =>
                        $"{nameof(IReleaseOptions.AcceptStateLoss)} gives up stored values of {kind}: {one}. "
                        + "The entry may go once all silos run this release."
                    )
            );
            open[other.Tag] = changes
                .ExceptBy([.. accepted, .. other.Accepted ?? [], .. other.Unneeded ?? []], static one => one.Id)
                .Where(_ => !isRestart)
                .ToDictionary(static one => one.Id);

            // A later release may run again, and store what it has not stored so far.
            layouts[layouts.IndexOf(other)] = other with
            {
                Accepted = With(other.Accepted, accepted),
                Unneeded = With(other.Unneeded, isSuccessor ? [] : open[other.Tag].Keys),
            };
        }

        var all = open.Values.SelectMany(static one => one.Values).Reverse().DistinctBy(static one => one.Id).ToList();
        if (all.Count > 0)
        {
            var payloads = new Lazy<PayloadCheck>(() => release.PayloadCheckOf(kind, id));
            var affecting = await search.FindAsync(kind.Name, [.. all.Select(NameOf)], state =>
                from other in WritersOf(state, family)
                from change in payloads.Value.FindAffecting(
                    family.From(other),
                    one => open[other.Tag].ContainsKey(one.Id),
                    state.Bytes
                )
                select NameOf(change)
            );
            var harmful = all.Where(one => affecting.Contains(NameOf(one))).Take(MaxShown).ToList();
            if (harmful.Count > 0)
            {
                check.Refusals.Add(Explain(harmful));
            }
        }

        if (!isRestart)
        {
            // What was found of this layout's states no longer holds when it writes again.
            MakeLatest(layouts, family.Own with { Unneeded = null, Accepted = null });
        }

        string NameOf(Change change) => $"{id.Value} {change.Id}";
    }

    // It keeps its place if no later layout has its serializer.
    private static void MakeLatest(List<StateLayout> layouts, StateLayout own)
    {
        var place = layouts.FindIndex(IsOwn);
        layouts.RemoveAll(IsOwn);
        var isLatest = place >= 0 && !layouts.Skip(place).Any(one => one.Serializer == own.Serializer);
        layouts.Insert(isLatest ? place : layouts.Count, own);

        bool IsOwn(StateLayout one) => one.Tag == own.Tag && one.Serializer == own.Serializer;
    }

    // The search for an opened kind also brings the grain's states of other classes, which have other tags.
    private IEnumerable<StateLayout> WritersOf(StoredPayload state, LayoutFamily family)
    {
        var isOfOtherClass = kind.IsOpened && state.Layout != 0 && family.Find(state.Layout) is null;
        return state.Serializer.Value != family.Own.Serializer || isOfOtherClass ? [] : family.WritersOf(state.Layout);
    }

    // The release may lack the serializer, or that version of the class. Then no state must need it.
    private async Task RequireUnusedAsync(
        ReleaseCheck check,
        SerializerId id,
        List<StateLayout> layouts,
        List<ClassSample> samples
    )
    {
        var name = SerializerCheck.IdOf($"{kind.GrainType}", id);
        var former = layouts.FindAll(one => one.Serializer == id.Value && one.Unneeded?.Contains(name) is not true);
        var sample = samples.FindLast(one => one.Serializer == id.Value && release.VersionOf(kind, id) is null);
        if ((former.LastOrDefault()?.Class ?? sample?.Class) is not { } formerClass)
        {
            return;
        }

        var serializer = release.Serializers.Find(id);
        if (!Accepted.Contains(name) && await search.AnyAsync(kind.Name, name, one => one.Serializer == id))
        {
            check.Refusals.Add(serializer is null ? ExplainMissing(id) : ExplainVersion(serializer, formerClass));
            return;
        }

        samples.RemoveAll(one => one.Serializer == id.Value);
        if (serializer is null || serializer.Version < StateVersions.Of(kind.Stored))
        {
            former.ForEach(one => layouts[layouts.IndexOf(one)] = one with { Unneeded = With(one.Unneeded, [name]) });
        }
    }

    private string ExplainMissing(SerializerId id) =>
        $"{kind}: states were written by {id}, which this silo does not have.{Environment.NewLine}"
        + "  - Register that serializer again as IGrainStorageSerializer, under any key. To get rid of it "
        + $"afterwards, run {release.RewriteCommand(kind)}.{Environment.NewLine}"
        + $"  - Or give such states up: {Release.HowToAccept([SerializerCheck.IdOf($"{kind.GrainType}", id)])}.";

    private string ExplainVersion(StateSerializer serializer, string former) =>
        $"{kind}: states are stored as {former} of version {serializer.Version}, which this release has no "
        + $"conversion from.{Environment.NewLine}"
        + (
            serializer.Version < StateVersions.Of(kind.Stored)
                ? "  - Declare it with RaftGrainStorageOptions.AddConversion. It can go after "
                    + $"{release.RewriteCommand(kind)}."
                : $"  - Keep [RaftStateVersion({serializer.Version})] on the class. To go back to an earlier "
                    + "version, first deploy the conversion with its way back, and run "
                    + $"{release.RewriteCommand(kind)}."
        )
        + $"{Environment.NewLine}  - Or give such states up: "
        + $"{Release.HowToAccept([SerializerCheck.IdOf($"{kind.GrainType}", serializer.SerializerId)])}.";

    public static string HowToConvert(DeclaredKind kind) =>
        "  - Or convert the states: keep the previous class, give the new one "
        + $"[RaftStateVersion({StateVersions.Of(kind.Stored) + 1})], and declare a function "
        + "with RaftGrainStorageOptions.AddConversion. See 'Converting states' in the manual.";

    private string Explain(List<Change> changes)
    {
        var removal = changes.Exists(static one => one.IsGuess) ? "say that the member was removed, and " : "";
        var howToAccept = Release.HowToAccept(changes.Select(static one => one.Id));
        string[] lines =
        [
            $"{kind}:",
            .. changes.Select(static one => $"  - {one}. {one.Remedy}"),
            kind.Serializer is null ? HowToConvert(kind) : HowToReplace,
            $"  - Or {removal}give the stored values up: {howToAccept}.",
        ];
        return string.Join(Environment.NewLine, lines);
    }
}
