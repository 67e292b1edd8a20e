using System.Collections.Concurrent;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>What one version of the history means for the stored states of one kind.</summary>
internal sealed class KindView(Release release, DeclaredKind kind, ReleaseHistory history)
{
    private readonly ConcurrentDictionary<SerializerId, LayoutFamily?> _families = new();
    private readonly ConcurrentDictionary<(SerializerId, uint Tag), LayoutFamily> _borrowed = new();

    public DeclaredKind Kind => kind;

    /// <summary>Whether the catalog has been told that states of the kind are stored.</summary>
    public bool IsInCatalog { get; set; }

    /// <summary>Whether a later release has members that this one lacks.</summary>
    public bool HasForeign => Foreign.Count > 0;

    // By the tags of the later layouts.
    private Dictionary<uint, HashSet<string>> Foreign =>
        field ??= (
            from id in history
                .Of(kind.Name)
                .AllLayouts.Select(static one => new SerializerId(one.Serializer))
                .Distinct()
            let family = FamilyOf(id)
            from other in family?.Others ?? []
            where !family.IsEarlier(other)
            let members = family.ForeignIn(other).Except(release.Options.AcceptStateLoss).ToHashSet()
            where members.Count > 0
            select (other.Tag, members)
        ).ToDictionary();

    public LayoutFamily? FamilyOf(SerializerId id)
    {
        if (!_families.TryGetValue(id, out var family))
        {
            family = release.FamilyOf(kind, id, history);
            _families[id] = family;
        }

        return family;
    }

    /// <summary>The changes by which this release would misread a state.</summary>
    public Change[] FindMisread(StoredPayload stored)
    {
        var family = FamilyFor(stored);
        var isTagged = family.Find(stored.Layout) is not null;
        return
        [
            .. (
                from other in family.WritersOf(stored.Layout)
                let comparison = family.From(other)
                where comparison.Changes is not []
                let isEarlier = family.IsEarlier(other)
                from change in release
                    .PayloadCheckOf(kind, stored.Serializer)
                    .FindAffecting(
                        comparison,
                        one =>
                            (isEarlier || !one.IsGuess)
                            && other.Accepted?.Contains(one.Id) is not true
                            && !release.Options.AcceptStateLoss.Contains(one.Id)
                            && (isTagged || other.Unneeded?.Contains(one.Id) is not true),
                        stored.Bytes
                    )
                select change
            ).DistinctBy(static one => one.Id),
        ];
    }

    /// <summary>
    /// Adds the members that only a later release knows to a payload that is to replace a stored one.
    /// </summary>
    /// <returns>
    /// The payload, with that release's tag if it has such members, and the members that have no place in it.
    /// </returns>
    public (ReadOnlyMemory<byte> Payload, uint? Layout, Change[] Lost) Keep(
        StoredPayload stored,
        SerializerId serializer,
        ReadOnlyMemory<byte> payload
    )
    {
        var family = FamilyOf(stored.Serializer);
        var later = family is null
            ? []
            : family.WritersOf(stored.Layout).Where(one => Foreign.ContainsKey(one.Tag)).ToList();
        if (later is [])
        {
            return (payload, null, []);
        }

        var contract = release.ContractOf(release.Serializers.Of(stored.Serializer))!;
        var members = new ForeignMembers(
            contract.Parse(stored.Bytes),
            later.Select(other =>
                (family!.From(other), (Func<Change, bool>)(one => Foreign[other.Tag].Contains(one.Id)))
            )
        );

        // The payload gets the later layout's tag, so that layout must be able to read all the rest.
        if (
            members.Comparison is not { } comparison
            || stored.Serializer != serializer
            || !comparison.Changes.TrueForAll(static one => one.IsOfNewValues)
        )
        {
            return (payload, null, [.. members.All]);
        }

        var next = contract.Parse(payload);
        var lost = members.CopyTo(next);
        if (lost.Count > 0)
        {
            return (payload, null, [.. lost]);
        }

        if (contract.Format.Write(next) is not { } whole)
        {
            return (payload, null, [.. members.All]);
        }

        return (whole, comparison.Written.Tag, []);
    }

    /// <summary>
    /// The family that has the layout of a state, if one has. After its class was renamed, or after its grain has begun
    /// to declare it, that layout is recorded for another kind.
    /// </summary>
    public LayoutFamily FamilyFor(StoredPayload stored)
    {
        var family = FamilyOf(stored.Serializer)!;
        if (stored.Layout == 0 || family.Find(stored.Layout) is not null)
        {
            return family;
        }

        return _borrowed.GetOrAdd((stored.Serializer, stored.Layout), _ =>
        {
            var layouts = history.Kinds.SelectMany(static one => one.AllLayouts);
            var writer = layouts.FirstOrDefault(one =>
                one.Tag == stored.Layout && one.Serializer == stored.Serializer.Value
            );
            return writer is null ? family : release.FamilyOf(kind, stored.Serializer, [writer with { Parent = 0 }])!;
        });
    }
}
