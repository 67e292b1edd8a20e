using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Groups that continue without their data after a recovery (docs/safety/history.md#emptied-groups).
/// <para>
/// Such a group works, and would answer that no state exists. Grains would start empty, and their writes would take
/// the place of the states in the backup. So the change of the catalog that recovers it also records it as
/// <b>emptied</b>. Every silo then refuses its requests, except those of a restore, until the restore has ended or an
/// operator has given the data up.
/// </para>
/// </summary>
internal static class EmptiedGroups
{
    private static readonly AsyncLocal<bool> IsRestore = new();

    /// <summary>Whether the current code may use emptied groups.</summary>
    public static bool IsInRestore => IsRestore.Value;

    /// <summary>The emptied groups, in order.</summary>
    public static RaftGroupId[] Of(Catalog catalog) =>
        [
            .. catalog
                .Placements.Values.Where(static placement => placement.IsEmptied)
                .Select(static placement => placement.Group)
                .Order(RaftGroupId.Order),
        ];

    /// <summary>
    /// Whether a recovery from a replica with this last index empties a group. The source of an unfinished split usually
    /// still has the rows of its new group, so that is left to the <see cref="SplitDriver"/>.
    /// </summary>
    public static bool IsEmptiedBy(Catalog catalog, RaftGroupId group, long lastIndex) =>
        lastIndex == 0 && !catalog.IsUnfinished(group);

    /// <summary>Lets the calling async method, and all that it calls, use emptied groups.</summary>
    public static void EnterRestore() => IsRestore.Value = true;

    /// <summary>Whether a group is emptied.</summary>
    public static bool Contains(Catalog? catalog, RaftGroupId group) =>
        catalog is not null && catalog.Placements.TryGetValue(group, out var placement) && placement.IsEmptied;

    /// <summary>The text by which an operator lets an emptied group serve without a restore.</summary>
    public static string ConfirmationOf(RaftGroupId group) => $"give up the data of {group}";

    /// <summary>The finding for the status; none if no group is emptied.</summary>
    public static IEnumerable<Finding> Diagnose(Catalog catalog) =>
        Of(catalog) is [var first, ..] groups
            ?
            [
                Finding.Unavailable(
                    $"Reads and writes fail in {MessageText.Count(groups.Length, "group")} whose data was lost: {MessageText.List(groups)}.",
                    Remedies.GroupEmptied($"{first}")
                ),
            ]
            : [];
}
