using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// Finds the states that would be left behind under a former name (docs/safety/states.md#renamed-states).
/// </summary>
/// <remarks>
/// A state is stored under its provider, its grain's type and its name. If one of them changes, each grain begins
/// empty, and no serializer is involved. A release that drops one kind of state and brings a new one like it has
/// probably renamed it.
/// </remarks>
internal sealed class RenameCheck(Release release)
{
    /// <summary>Looks for the kinds that another Raft provider has states of.</summary>
    /// <param name="check">Gets the refusals.</param>
    /// <param name="history">What this provider has recorded.</param>
    /// <param name="others">The kinds with stored states in the other providers that the cluster has.</param>
    public void CheckProviders(
        ReleaseCheck check,
        ReleaseHistory history,
        IEnumerable<(string Provider, KindName Kind)> others
    )
    {
        var fresh = release.Kinds.Where(one => !history.Has(one.Name)).ToLookup(static one => one.Name);
        foreach (
            var (provider, name) in others.Where(one =>
                !release.AllKinds.Any(shown => shown.Provider == one.Provider && shown.Kind.Name == one.Kind)
            )
        )
        {
            Refuse(
                check,
                fresh[name].FirstOrDefault(),
                provider,
                name,
                $"Name the provider '{provider}' again, and keep the state there."
            );
        }
    }

    /// <summary>Looks for the kinds that have got another grain type or name, or a storage that is not Raft.</summary>
    /// <param name="check">Gets the refusals.</param>
    /// <param name="history">What this provider has recorded.</param>
    /// <param name="previous">The kinds of the release that this one replaces.</param>
    /// <param name="search">The stored states.</param>
    public async Task CheckKindsAsync(
        ReleaseCheck check,
        ReleaseHistory history,
        IEnumerable<KindName> previous,
        StateSearch search
    )
    {
        var fresh = release.Kinds.Where(one => !history.Has(one.Name)).ToList();
        var declared = previous.Where(static one => !OpenedKinds.Includes(one));
        foreach (var name in declared.Except(release.Kinds.Select(static one => one.Name)))
        {
            var lost = history.Of(name);
            var moved = release.AllKinds.FirstOrDefault(one => one.Kind.Name == name);
            var heir = moved.Kind;
            if (heir is null)
            {
                var alike = fresh.Where(one => IsAlike(lost, one));
                heir = alike.MaxBy(one => (one.Name.GrainType == name.GrainType, one.StateName == name.StateName));
            }

            if (
                heir is not null
                && !release.Options.AcceptStateLoss.Contains(IdOf(release.Provider, name, heir))
                && await search.AnyAsync(name, "any", static _ => true)
            )
            {
                Refuse(
                    check,
                    heir,
                    release.Provider,
                    name,
                    moved.Kind is null
                        ? HowToKeep(name, heir)
                        : $"Keep the state in '{release.Provider}', instead of '{moved.Provider}'."
                );
            }
        }
    }

    private static string IdOf(string provider, KindName former, DeclaredKind heir) =>
        Release.IdOf($"{provider}/{former}", [$"{heir.Name}"]);

    private static string HowToKeep(KindName former, DeclaredKind heir)
    {
        var steps = new List<string>();
        if (former.GrainType != heir.Name.GrainType)
        {
            steps.Add($"give {heir.GrainClass!.Name} the attribute [GrainType(\"{former.GrainType}\")]");
        }

        if (former.StateName != heir.StateName)
        {
            var attribute = heir.Wrapper is "" ? "PersistentState" : "TransactionalState";
            steps.Add(
                heir.Wrapper is "" or "TransactionalStateRecord"
                    ? $"name the state in its constructor, as in [{attribute}(\"{former.StateName}\")]"
                    : $"give {heir.GrainClass!.Name} the attribute [RaftStoredName(\"{former.StateName}\")]"
            );
        }

        return $"If it was renamed, {string.Join(", and ", steps)}.";
    }

    // The same class, or one that reads all members of the other under their names.
    private bool IsAlike(KindHistory lost, DeclaredKind kind)
    {
        var name = StateShapes.NameOf(kind.Class);
        if (lost.AllLayouts is not [.., var last])
        {
            return lost.Samples is [.., var sample]
                && sample.Wrapper == kind.Wrapper
                && (sample.Class == name || release.Samples.ReadsWhole(kind, sample));
        }

        return last.Wrapper == kind.Wrapper
            && (
                last.Class == name
                || (
                    release.LayoutOf(kind, new SerializerId(last.Serializer)) is { } own
                    && new LayoutComparison(last, own) is { After.Names.Count: 0 } comparison
                    && comparison.Changes.TrueForAll(static one => one.Evidence is Evidence.Reading)
                )
            );
    }

    private void Refuse(ReleaseCheck check, DeclaredKind? heir, string provider, KindName former, string remedy)
    {
        if (heir is null)
        {
            return;
        }

        var id = IdOf(provider, former, heir);
        if (!release.Options.AcceptStateLoss.Contains(id))
        {
            check.Refusals.Add(
                $"{heir} would begin empty. '{provider}' has such states as '{former.StateName}' of the grain "
                    + $"type '{former.GrainType}', which this release no longer reads."
                    + $"{Environment.NewLine}  - {remedy}{Environment.NewLine}  - If the former state was "
                    + $"removed, and this one is new, {Release.HowToAccept([id])}."
            );
        }
    }
}
