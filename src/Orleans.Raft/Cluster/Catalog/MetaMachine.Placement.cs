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
                placements[placement.Group] = CatalogMoves.Add(
                    CatalogMoves.MarkLeaving(placement, lost),
                    silo.Silo,
                    silo.Store
                );
            }
        }

        return _catalog with
        {
            Placements = placements.ToImmutable(),
        };
    }

    private string? Move(CommandPosition position, MetaCommand.Move command)
    {
        var moved = _catalog;
        foreach (var change in command.Changes)
        {
            if (CatalogMoves.TryMove(ref moved, change) is { } refusal)
            {
                return refusal;
            }
        }

        var placements = moved.Placements;
        foreach (var named in (string[])[command.Retire, command.Admit])
        {
            if (named.Length > 0 && _catalog.PlaceOf(named) < 0)
            {
                return CatalogMoves.DescribeUnknown(named);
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
