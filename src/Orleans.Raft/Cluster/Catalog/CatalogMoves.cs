using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Writes moves of replicas into a catalog as desired state; the groups' leaders carry them out. Logs are replayed
/// through these functions, so their results must never change.
/// </summary>
internal static class CatalogMoves
{
    /// <summary>The refusal for a silo that the catalog does not have.</summary>
    public static string DescribeUnknown(string silo) =>
        $"the silo {silo} has not introduced itself yet; start it first";

    /// <summary>Writes a move and returns null, or returns why it is impossible.</summary>
    public static string? TryMove(ref Catalog catalog, PlacementChange change)
    {
        if (catalog.PlacementOf(change.Group) is not { } placement)
        {
            return $"there is no group {change.Group}";
        }

        foreach (var silo in change.Add)
        {
            if (catalog.BindingOf(silo) is not { Store: var store })
            {
                return DescribeUnknown(silo);
            }

            if (
                placement.Replicas.Any(replica =>
                    replica.Silo == silo && (!replica.IsLeaving || replica.Store == store)
                )
            )
            {
                return $"{change.Group} has a replica on {silo} already, or one that is still leaving";
            }

            placement = Add(placement, silo, store);
        }

        foreach (var silo in change.Leave)
        {
            if (placement.StayingOn(silo) is not { } leaving)
            {
                return $"{change.Group} has no replica on {silo}";
            }

            placement = MarkLeaving(placement, leaving);
        }

        if (!placement.Staying().Any())
        {
            return $"{change.Group} would have no replica left";
        }

        catalog = catalog with { Placements = catalog.Placements.SetItem(change.Group, placement) };
        return null;
    }

    /// <summary>Gives a group a further replica, with a number that none has had.</summary>
    public static GroupPlacement Add(GroupPlacement placement, string silo, Guid store) =>
        placement with
        {
            NextReplica = placement.NextReplica + 1,
            Replicas = placement.Replicas.Add(
                new PlacedReplica(new ReplicaId(placement.NextReplica), silo, store, false)
            ),
        };

    /// <summary>Lists all replicas but one as removed.</summary>
    public static GroupPlacement KeepOnly(GroupPlacement placement, ReplicaId survivor) =>
        placement with
        {
            Replicas = [placement.Replicas.Single(replica => replica.Replica == survivor) with { IsLeaving = false }],
            Removed =
            [
                .. placement.Removed,
                .. placement.Replicas.Select(static replica => replica.Replica).Where(replica => replica != survivor),
            ],
        };

    /// <summary>
    /// Stores the placement of a recovered group. Other commands will get the indexes beyond the survivor's log, so
    /// none of those is skipped any more.
    /// </summary>
    public static Catalog WithRecovered(Catalog catalog, GroupPlacement placement, long lastIndex) =>
        catalog with
        {
            Placements = catalog.Placements.SetItem(placement.Group, placement),
            Skipped = catalog.Skipped.RemoveAll(skipped =>
                skipped.Group == placement.Group && skipped.Index > lastIndex
            ),
        };

    /// <summary>Marks a replica as leaving.</summary>
    public static GroupPlacement MarkLeaving(GroupPlacement placement, PlacedReplica replica) =>
        placement with
        {
            Replicas = placement.Replicas.Replace(replica, replica with { IsLeaving = true }),
        };
}
