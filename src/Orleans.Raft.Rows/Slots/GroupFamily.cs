using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Rows;

/// <summary>A family of groups over which keys are spread, as the catalog has it: the same on every silo.</summary>
/// <param name="Catalog">Knows its splits, and has the groups that they add.</param>
/// <param name="Name">Its name.</param>
/// <param name="Groups">The groups with which it was created.</param>
/// <param name="Rule">How slots follow from keys.</param>
internal sealed record GroupFamily(IFamilyCatalog Catalog, string Name, IRaftGroup[] Groups, SlotRule Rule)
{
    /// <summary>
    /// Whether reminders are placed by slots too, each slot being an equal part of the hash ring. In older families
    /// each group is an equal part of the ring.
    /// </summary>
    public bool HasSlotsOfRing => Rule is not SlotRule.State;

    /// <summary>Waits, within the request budget, until the catalog has the family.</summary>
    /// <exception cref="RaftException">It was not there in time.</exception>
    public static async Task<GroupFamily> FindAsync(
        IRaftGroupFactory factory,
        string name,
        CancellationToken cancellationToken
    )
    {
        var catalog = IFamilyCatalog.Of(factory);
        var known = await catalog.FindFamilyAsync(name, cancellationToken);
        IRaftGroup[] groups = [.. Enumerable.Range(0, known.Groups).Select(index => catalog.GetGroup(name, index))];
        return new GroupFamily(catalog, name, groups, known.SlotRule);
    }

    /// <summary>A group, of the first ones or of those that splits have added.</summary>
    public IRaftGroup GroupAt(int index) => index < Groups.Length ? Groups[index] : Catalog.GetGroup(Name, index);

    /// <summary>The slots of a group whose answer names none, because it has not been split; null if a split made it.</summary>
    public SlotRange? FirstSlotsOf(RaftGroupId group) =>
        group.Index >= Groups.Length ? null : SlotMap.SlotsOf(group.Index, Groups.Length);
}
