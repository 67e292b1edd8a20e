namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Which group owns a slot when a family is created: the groups own equal ranges of slots, in order. The number of
/// groups comes from the catalog, never from an option: during a rolling restart with a changed option, two silos would
/// keep one state in different groups (docs/safety.md#bootstrap).
/// </summary>
internal static class SlotMap
{
    /// <summary>The group of a slot among <paramref name="groups"/>.</summary>
    public static int GroupOf(ushort slot, int groups) => slot * groups / GrainSlot.Count;
}
