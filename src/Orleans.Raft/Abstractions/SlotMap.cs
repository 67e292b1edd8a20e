namespace Orleans.Raft;

/// <summary>Consecutive slots, both ends included.</summary>
internal readonly record struct SlotRange(ushort First, ushort Last)
{
    /// <summary>The number of slots.</summary>
    public int Count => Last - First + 1;

    /// <summary>The range between two slots.</summary>
    public static SlotRange Of(int first, int last) => new((ushort)first, (ushort)last);

    /// <summary>Whether a slot is in the range.</summary>
    public bool Contains(int slot) => slot >= First && slot <= Last;

    /// <inheritdoc/>
    public override string ToString() => $"{First}..{Last}";
}

/// <summary>
/// Which group owns a slot when a family is created: the groups own equal ranges of slots, in order. The number of
/// groups comes from the catalog, never from an option: during a rolling restart with a changed option, two silos would
/// keep one state in different groups (docs/safety/history.md#bootstrap).
/// </summary>
internal static class SlotMap
{
    /// <summary>The number of slots, which never changes.</summary>
    public const int Count = 4096;

    /// <summary>All slots.</summary>
    public static SlotRange All => SlotRange.Of(0, Count - 1);

    /// <summary>The group of a slot among <paramref name="groups"/>.</summary>
    public static int GroupOf(ushort slot, int groups) => slot * groups / Count;

    /// <summary>The slots of a group among <paramref name="groups"/>.</summary>
    public static SlotRange SlotsOf(int group, int groups) =>
        SlotRange.Of(((group * Count) + groups - 1) / groups, ((((group + 1) * Count) + groups - 1) / groups) - 1);
}
