using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>Moving replicas: the desired state is written here; the groups' leaders carry it out, one step at a
/// time.</content>
internal sealed partial class MetaMachine
{
    // The former store's data is lost or unreliable: each of its replicas is replaced by a new replica with an unused
    // number.
    private Catalog Replace(SiloBinding silo)
    {
        var placements = _catalog.Placements.ToBuilder();
        foreach (var placement in CatalogGroups.Placements(_catalog))
        {
            if (placement.StayingOn(silo.Silo) is { } lost)
            {
                placements[placement.Group] = Add(MarkLeaving(placement, lost), silo.Silo, silo.Store);
            }
        }

        return _catalog with
        {
            Placements = placements.ToImmutable(),
        };
    }

    private string? Move(CommandPosition position, MetaCommand command)
    {
        var placements = _catalog.Placements;
        foreach (var change in command.Changes)
        {
            var placement = CatalogGroups.PlacementOf(_catalog with { Placements = placements }, change.Group);
            var refusal = placement is null ? $"there is no group {change.Group}" : TryMove(ref placement, change);
            if (refusal is not null)
            {
                return refusal;
            }

            placements = placements.SetItem(change.Group, placement!);
        }

        foreach (var named in (string[])[command.Retire, command.Admit])
        {
            if (named.Length > 0 && _catalog.PlaceOf(named) < 0)
            {
                return $"the silo {named} has not introduced itself yet; start it first";
            }
        }

        var isGone = command.IsGone && _catalog.FeatureLevel >= FeatureLevels.GoneSilos;
        var silos = SetRetired(_catalog.Silos, command.Retire, isRetired: true, isGone);
        if (!command.IsGone || _catalog.BindingOf(command.Admit) is { IsGone: true })
        {
            silos = SetRetired(silos, command.Admit, isRetired: false, isGone: false);
        }

        if (placements != _catalog.Placements || silos != _catalog.Silos)
        {
            Change(Raised(_catalog with { Version = position.Index, Placements = placements, Silos = silos }));
        }

        return null;
    }

    private string? TryMove(ref GroupPlacement placement, PlacementChange change)
    {
        foreach (var silo in change.Add)
        {
            var place = _catalog.PlaceOf(silo);
            if (place < 0)
            {
                return $"the silo {silo} has not introduced itself yet; start it first";
            }

            var store = _catalog.Silos[place].Store;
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

        return placement.Replicas.Any(replica => !replica.IsLeaving)
            ? null
            : $"{change.Group} would have no replica left";
    }

    private void Forget(CommandPosition position, RaftGroupId group, ReplicaId replica)
    {
        if (
            !_catalog.Placements.TryGetValue(group, out var placement)
            || placement.Replicas.FirstOrDefault(known => known.Replica == replica) is not { IsLeaving: true } leaving
        )
        {
            return;
        }

        var left = placement with
        {
            Replicas = placement.Replicas.Remove(leaving),
            Removed = placement.Removed.Add(replica),
        };
        Change(_catalog with { Version = position.Index, Placements = _catalog.Placements.SetItem(group, left) });
    }

    private static GroupPlacement Add(GroupPlacement placement, string silo, Guid store) =>
        placement with
        {
            NextReplica = placement.NextReplica + 1,
            Replicas = placement.Replicas.Add(
                new PlacedReplica(new ReplicaId(placement.NextReplica), silo, store, false)
            ),
        };

    private static GroupPlacement MarkLeaving(GroupPlacement placement, PlacedReplica replica) =>
        placement with
        {
            Replicas = placement.Replicas.Replace(replica, replica with { IsLeaving = true }),
        };

    private ImmutableArray<SiloBinding> SetRetired(
        ImmutableArray<SiloBinding> silos,
        string silo,
        bool isRetired,
        bool isGone
    )
    {
        var place = silo.Length == 0 ? -1 : _catalog.PlaceOf(silo);
        if (place < 0 || (isGone && silos[place].IsRetired))
        {
            // A silo that an operator removed is not marked as gone: that would let it admit itself again.
            return silos;
        }

        var next = silos[place] with { IsRetired = isRetired, IsGone = isGone };
        return next == silos[place] ? silos : silos.SetItem(place, next);
    }
}
