using System.Collections.Concurrent;

namespace Orleans.Raft.Storage.Releases;

/// <summary>
/// This release's layout of one kind of state and serializer, among those that the cluster has recorded.
/// </summary>
/// <remarks>
/// Each layout names the one that ran before it, so they form a tree, in which a rollback followed by another change is
/// a branch. The layouts on the way from this one to the root are <em>earlier</em>, and a member that only they have
/// was removed on purpose. All others are <em>later</em>, and their members must be kept.
/// </remarks>
internal sealed class LayoutFamily
{
    // So many layouts stay in any case. An older one goes if the next only adds to it.
    private const int RecentLayouts = 8;

    private readonly StateLayout[] _recorded;
    private readonly Func<TypeLayout, TypeLayout, SampleReading> _compareSamples;
    private readonly ConcurrentDictionary<uint, LayoutComparison> _comparisons = new();

    /// <summary>Places a layout.</summary>
    /// <param name="own">This release's layout.</param>
    /// <param name="recorded">The recorded ones of its serializer. The last has started last.</param>
    /// <param name="compareSamples">See <see cref="LayoutComparison"/>.</param>
    public LayoutFamily(
        StateLayout own,
        StateLayout[] recorded,
        Func<TypeLayout, TypeLayout, SampleReading> compareSamples
    )
    {
        _recorded = recorded;
        _compareSamples = compareSamples;
        var known = Find(own.Tag);
        IsRecorded = known is not null;
        Own = own with
        {
            Parent = known?.Parent ?? recorded.LastOrDefault()?.Tag ?? 0,
            Unneeded = known?.Unneeded,
            Accepted = known?.Accepted,
        };
        Others = [.. recorded.Where(one => one.Tag != own.Tag)];
    }

    public StateLayout Own { get; }

    public bool IsRecorded { get; }

    /// <summary>Whether no other layout has started since this one.</summary>
    public bool IsLatest => _recorded.LastOrDefault()?.Tag == Own.Tag;

    public StateLayout[] Others { get; }

    public StateLayout? Find(uint tag) => Array.Find(_recorded, one => one.Tag == tag);

    /// <summary>The other layouts that may have written a state. Without a known tag, that is any.</summary>
    public IEnumerable<StateLayout> WritersOf(uint tag) =>
        Find(tag) is null ? Others : Others.Where(one => one.Tag == tag);

    public bool IsEarlier(StateLayout other) => AncestryOf(Own).Exists(one => one.Tag == other.Tag);

    /// <summary>Whether this release is a rollback from another.</summary>
    public bool Precedes(StateLayout other) => AncestryOf(other).Exists(one => one.Tag == Own.Tag);

    /// <summary>What becomes of another layout's values in this release.</summary>
    public LayoutComparison From(StateLayout other) => _comparisons.GetOrAdd(other.Tag, _ =>
        {
            var direct = new LayoutComparison(other, Own, compareSamples: _compareSamples);
            var before = direct.OnlyAdds
                ? null
                : Between(other)
                    .Aggregate(default(MemberHistory), (history, next) =>
                        new LayoutComparison(other, next, history).After
                    );
            return before is null ? direct : new(other, Own, before, _compareSamples);
        });

    /// <summary>The members of a later layout that this release must not drop.</summary>
    public HashSet<string> ForeignIn(StateLayout other)
    {
        var removed =
            AncestryOf(other).Find(IsEarlier) is { } common && common.Tag != Own.Tag ? From(common).Drops : [];
        var comparison = From(other);
        var givenUp = comparison
            .Changes.Concat(comparison.Drops)
            .Where(one => other.Accepted?.Contains(one.Id) is true);
        return
        [
            .. comparison
                .Drops.ExceptBy(givenUp.Concat(removed).Select(static one => one.Place), static one => one.Place)
                .Select(static one => one.Id),
        ];
    }

    /// <summary>The layouts as they are to be recorded, this release's last.</summary>
    public static StateLayout[] Pruned(List<StateLayout> layouts)
    {
        foreach (var old in layouts.SkipLast(RecentLayouts).ToList())
        {
            var current = layouts.Find(one => one.Tag == old.Tag)!;
            if (
                layouts.FindAll(one => one.Parent == old.Tag) is [var next]
                && current is { Unneeded: null, Accepted: null }
                && new LayoutComparison(current, next).OnlyAdds
                && (
                    layouts.Find(one => one.Tag == current.Parent) is not { } parent
                    || new LayoutComparison(parent, current).OnlyAdds
                )
            )
            {
                layouts[layouts.IndexOf(next)] = next with { Parent = current.Parent };
                layouts.Remove(current);
            }
        }

        return [.. layouts];
    }

    private List<StateLayout> AncestryOf(StateLayout layout)
    {
        List<StateLayout> ancestry = [layout];
        while (Find(ancestry[^1].Parent) is { } parent && !ancestry.Exists(one => one.Tag == parent.Tag))
        {
            ancestry.Add(parent);
        }

        return ancestry;
    }

    // The way through the tree, without its ends.
    private IEnumerable<StateLayout> Between(StateLayout other)
    {
        var up = AncestryOf(other);
        var down = AncestryOf(Own);
        var common = up.FindIndex(one => down.Exists(own => own.Tag == one.Tag));
        return (common < 0 ? up : up[..(common + 1)])
            .Concat(down.TakeWhile(one => common < 0 || one.Tag != up[common].Tag).Reverse())
            .Skip(1)
            .SkipLast(1);
    }
}
