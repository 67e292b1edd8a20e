using System.Collections.Immutable;

namespace Orleans.Raft.Wire;

/// <summary>A split as the catalog has it. Its place in the family's list gives the new group's index.</summary>
/// <param name="Source">The index of the group that is split.</param>
/// <param name="Slots">The slots that move: the upper part of the source's.</param>
/// <param name="Silos">The silos of the new group's first replicas, which are numbered from 1 in this order.</param>
internal sealed record GroupSplit(int Source, SlotRange Slots, ImmutableArray<string> Silos)
{
    /// <summary>The new group owns the slots, and the source has deleted their rows.</summary>
    public bool IsDone { get; init; }

    /// <summary>The configured number of groups, if that was the reason; else 0.</summary>
    public int Configured { get; init; }
}

/// <content>
/// What follows from a family's splits. Each group has one range of slots. Its first slot never changes, since a split
/// takes the upper part away, and a slot never returns to a group.
/// </content>
internal sealed partial record CatalogFamily
{
    /// <summary>The number of groups, including those whose splits are under way.</summary>
    public int Count => Groups + Splits.Length;

    /// <summary>The highest configured number of groups that the family has followed.</summary>
    public int Configured => Splits.Select(static split => split.Configured).Append(Groups).Max();

    /// <summary>The splits that are under way, each with the index of its new group.</summary>
    public IEnumerable<(GroupSplit Split, int Target)> Unfinished =>
        Splits.Select((split, i) => (Split: split, Target: Groups + i)).Where(static one => !one.Split.IsDone);

    /// <summary>The split that made a group; null for a group that was created with the family.</summary>
    public GroupSplit? OriginOf(int index) => index < Groups ? null : Splits[index - Groups];

    /// <summary>The highest number that a first replica of a group can have.</summary>
    public int FirstNumbersOf(int index) => UsedNumbers + (OriginOf(index)?.Silos ?? Silos).Length;

    /// <summary>Whether a group is the source or the target of a split that is under way.</summary>
    public bool IsSplitting(int index) => Unfinished.Any(one => one.Split.Source == index || one.Target == index);

    /// <summary>The slots of each group, once all splits are done.</summary>
    public SlotRange[] Slots()
    {
        var slots = new SlotRange[Count];
        for (var index = 0; index < slots.Length; index++)
        {
            slots[index] = OriginOf(index)?.Slots ?? SlotMap.SlotsOf(index, Groups);
            if (OriginOf(index) is { } split)
            {
                slots[split.Source] = SlotRange.Of(slots[split.Source].First, split.Slots.First - 1);
            }
        }

        return slots;
    }

    /// <summary>
    /// The later of two versions of the family. Splits are only appended and ended, so any two versions are in order.
    /// </summary>
    public CatalogFamily OrLater(CatalogFamily other) =>
        other.Count > Count
        || (other.Count == Count && !Splits.IsEmpty && other.Unfinished.Count() < Unfinished.Count())
            ? other
            : this;
}
