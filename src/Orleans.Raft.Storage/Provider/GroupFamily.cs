using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Provider;

/// <summary>A family of groups over which keys are spread, as the catalog has it: the same on every silo.</summary>
/// <param name="Groups">All its groups.</param>
/// <param name="Rule">How slots follow from keys.</param>
internal sealed record GroupFamily(IRaftGroup[] Groups, SlotRule Rule)
{
    /// <summary>
    /// Whether reminders are placed by slots too, each slot being an equal part of the hash ring. In older families
    /// each group is an equal part of the ring.
    /// </summary>
    public bool HasSlotsOfRing => Rule is not SlotRule.State;

    /// <summary>
    /// The owner of each slot when the family was created, in a new array that the caller may change.
    /// </summary>
    public IRaftGroup[] FirstOwners() =>
        [.. Enumerable.Range(0, GrainSlot.Count).Select(slot => Groups[SlotMap.GroupOf((ushort)slot, Groups.Length)])];

    /// <summary>Waits, within the request budget, until the catalog has the family.</summary>
    /// <exception cref="RaftException">It was not there in time.</exception>
    public static async Task<GroupFamily> FindAsync(
        IRaftGroupFactory factory,
        string name,
        CancellationToken cancellationToken
    )
    {
        var count = await factory.CountGroupsAsync(name, cancellationToken);

        // A factory that a user's test supplies has no catalog.
        var rule = factory is IFamilyCatalog catalog
            ? (await catalog.FindFamilyAsync(name, cancellationToken)).SlotRule
            : SlotRule.State;
        return new GroupFamily([.. Enumerable.Range(0, count).Select(index => factory.GetGroup(name, index))], rule);
    }
}
