using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Rows;

/// <summary>A family of groups over which keys are spread, as the catalog has it: the same on every silo.</summary>
/// <param name="Groups">The groups with which it was created.</param>
/// <param name="Rule">How slots follow from keys.</param>
internal sealed record GroupFamily(IRaftGroup[] Groups, SlotRule Rule)
{
    /// <summary>Its name.</summary>
    public string Name { get; init; } = "";

    /// <summary>Has the groups that splits add.</summary>
    public IRaftGroupFactory? Factory { get; init; }

    /// <summary>Knows the splits. A factory that a user's test supplies has no catalog.</summary>
    public IFamilyCatalog? Catalog => Factory as IFamilyCatalog;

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
        var known = factory is IFamilyCatalog catalog ? await catalog.FindFamilyAsync(name, cancellationToken) : null;
        var count = known?.Groups ?? await factory.CountGroupsAsync(name, cancellationToken);
        IRaftGroup[] groups = [.. Enumerable.Range(0, count).Select(index => factory.GetGroup(name, index))];
        return new GroupFamily(groups, known?.SlotRule ?? SlotRule.State) { Name = name, Factory = factory };
    }

    /// <summary>A group, of the first ones or of those that splits have added.</summary>
    public IRaftGroup GroupAt(int index) => index < Groups.Length ? Groups[index] : Factory!.GetGroup(Name, index);

    /// <summary>The slots of a group whose answer names none, because it has not been split; null if a split made it.</summary>
    public SlotRange? FirstSlotsOf(RaftGroupId group) =>
        group.Index >= Groups.Length ? null : SlotMap.SlotsOf(group.Index, Groups.Length);
}
