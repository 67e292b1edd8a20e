using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Applies a <see cref="CatalogChange"/> to a catalog. It checks only what keeps the catalog consistent. Which silo
/// should hold what is the proposer's decision, and the catalog's version shows that the decision is still current
/// (docs/safety/commands.md#catalog-changes).
/// </summary>
internal static class CatalogChanges
{
    /// <summary>Applies all steps and returns null, or returns why not; then the catalog is unchanged.</summary>
    /// <param name="catalog">The catalog.</param>
    /// <param name="change">The change.</param>
    /// <param name="index">Index of the change's entry.</param>
    public static string? TryApply(ref Catalog catalog, CatalogChange change, long index)
    {
        if (
            catalog.FeatureLevel
            < change.Steps.Select(static step => step.Level).DefaultIfEmpty(FeatureLevels.Holders).Max()
        )
        {
            return "some silos run older binaries; upgrade them first";
        }

        if (change.IfVersion is { } version && version != catalog.Version)
        {
            return WireTexts.CatalogOutdated;
        }

        var next = catalog with { Version = index };
        foreach (var step in change.Steps)
        {
            if (TryApply(ref next, step) is { } refusal)
            {
                return refusal;
            }
        }

        catalog = next;
        return null;
    }

    private static string? TryApply(ref Catalog catalog, CatalogStep step) =>
        step switch
        {
            CatalogStep.Declare declare => TryUpdate(ref catalog, declare.Silo, silo =>
                silo.Process == declare.Process ? silo with { HolderSetting = declare.HolderSetting } : silo
            ),
            CatalogStep.SetBackupMetadata set => Accept(out catalog, catalog with { BackupMetadata = set.Metadata }),
            CatalogStep.Create create => TryCreate(ref catalog, create.Family),
            CatalogStep.Move move => CatalogMoves.TryMove(ref catalog, move.Change),
            CatalogStep.Admit admit => TryUpdate(ref catalog, admit.Silo, Admitted),
            CatalogStep.Retire retire => TryUpdate(ref catalog, retire.Silo, Retired),
            CatalogStep.AwaitRemoval drained => TryUpdate(ref catalog, drained.Silo, static silo =>
                silo with
                {
                    AwaitsRemoval = true,
                }
            ),
            CatalogStep.Pause pause => Accept(out catalog, catalog with { PausedUntil = pause.Until }),
            CatalogStep.Forget forget => TryForget(ref catalog, forget.Silo),
            CatalogStep.Recover recover => TryRecover(ref catalog, recover),
            CatalogStep.SetControlFactor set => Accept(out catalog, catalog with { ControlFactor = set.Factor }),
            CatalogStep.RaiseLevel raise => Accept(
                out catalog,
                catalog with
                {
                    FeatureLevel = Math.Max(catalog.FeatureLevel, raise.To),
                }
            ),
            CatalogStep.Locate locate => TryUpdate(ref catalog, locate.Silo, silo => silo with { Zone = locate.Zone }),
            CatalogStep.SetDead set => TryUpdate(ref catalog, set.Silo, silo => silo with { IsDead = set.IsDead }),
            CatalogStep.SetTarget { Target: var target } => Accept(
                out catalog,
                catalog with
                {
                    Targets = catalog.Targets.RemoveAll(former => former.Family == target.Family).Add(target),
                }
            ),
            CatalogStep.SetAudit { Audit: var audit } => Accept(
                out catalog,
                catalog with
                {
                    Audits = catalog.Audits.SetItem(audit.Group, audit),
                }
            ),
            CatalogStep.Split split => CatalogSplits.TryBegin(ref catalog, split.Family, split.Added),
            CatalogStep.EndSplit end => CatalogSplits.TryEnd(ref catalog, end.Target),
            CatalogStep.Pin pin => TryUpdate(ref catalog, pin.Group, placement =>
                placement with
                {
                    IsPinned = pin.IsPinned,
                }
            ),
            CatalogStep.SetEmptied set => TryUpdate(ref catalog, set.Group, placement =>
                placement with
                {
                    IsEmptied = set.IsEmptied,
                }
            ),
            CatalogStep.Keep keep => TryKeep(ref catalog, keep),
            CatalogStep.RecordEvent record => Accept(out catalog, WithEvent(catalog, record.Event)),
            CatalogStep.Drop drop => Accept(out catalog, CatalogDrops.With(catalog, drop.Family)),
            CatalogStep.FinishUpgrade finish => Accept(out catalog, WithSilosAt(catalog, finish.Known)),
        };

    // For the steps that are never refused.
    private static string? Accept(out Catalog catalog, Catalog changed)
    {
        catalog = changed;
        return null;
    }

    private static SiloBinding Admitted(SiloBinding silo) =>
        silo with
        {
            IsRetired = false,
            IsGone = false,
            IsAdded = true,
            AwaitsRemoval = false,
        };

    private static SiloBinding Retired(SiloBinding silo) =>
        silo with
        {
            IsRetired = true,
            IsGone = false,
            IsAdded = false,
            AwaitsRemoval = false,
        };

    private static Catalog WithEvent(Catalog catalog, PlanEvent added) =>
        catalog with
        {
            Events = [.. catalog.Events.TakeLast(PlanEvent.Kept - 1), added],
        };

    private static Catalog WithSilosAt(Catalog catalog, int level) =>
        catalog with
        {
            Silos = [.. catalog.Silos.Select(silo => silo.IsRetired ? silo : silo with { FeatureLevel = level })],
        };

    private static string? TryUpdate(
        ref Catalog catalog,
        RaftGroupId group,
        Func<GroupPlacement, GroupPlacement> update
    )
    {
        if (catalog.PlacementOf(group) is not { } placement)
        {
            return $"there is no group {group}";
        }

        catalog = catalog with { Placements = catalog.Placements.SetItem(group, update(placement)) };
        return null;
    }

    // A replica that is listed as removed, or whose store was replaced, has lost its votes and must never return.
    private static string? TryKeep(ref Catalog catalog, CatalogStep.Keep step) =>
        catalog.PlacementOf(step.Group) is { } found
        && catalog.MayRun(step.Group).FirstOrDefault(replica => replica.Replica == step.Replica) is { } kept
        && found.StayingOn(kept.Silo) is null
            ? TryUpdate(ref catalog, step.Group, placement =>
                placement with
                {
                    Replicas = placement.Replicas.Replace(kept, kept with { IsLeaving = false }),
                }
            )
            : $"replica {step.Replica} of {step.Group} can't stay";

    private static string? TryUpdate(ref Catalog catalog, string silo, Func<SiloBinding, SiloBinding> update)
    {
        var place = catalog.PlaceOf(silo);
        if (place < 0)
        {
            return CatalogMoves.DescribeUnknown(silo);
        }

        catalog = catalog with { Silos = catalog.Silos.SetItem(place, update(catalog.Silos[place])) };
        return null;
    }

    private static string? TryCreate(ref Catalog catalog, CatalogFamily family)
    {
        var known = catalog;
        if (known.Families.Any(other => other.Name == family.Name))
        {
            return $"the groups {family.Name} exist already";
        }

        if (family.Silos.FirstOrDefault(silo => known.PlaceOf(silo) < 0) is { } unknown)
        {
            return CatalogMoves.DescribeUnknown(unknown);
        }

        if (
            family.ReplicationFactor < 1
            || family.ReplicationFactor > family.Silos.Length
            || family.Silos.Distinct(StringComparer.Ordinal).Count() < family.Silos.Length
        )
        {
            return $"the groups {family.Name} need {family.ReplicationFactor} different silos, and at least one";
        }

        var used = known.Dropped.FirstOrDefault(dropped => dropped.Name == family.Name)?.UsedNumbers ?? 0;
        catalog = known with
        {
            Families = known.Families.Add(family with { Incarnation = known.Version, UsedNumbers = used }),
        };
        return null;
    }

    private static string? TryRecover(ref Catalog catalog, CatalogStep.Recover step)
    {
        if (
            step.Group == CatalogGroups.MetaId
            || catalog.PlacementOf(step.Group) is not { } placement
            || !placement.Replicas.Any(replica => replica.Replica == step.Survivor)
        )
        {
            return $"{step.Group} can't be recovered from replica {step.Survivor}";
        }

        var recovered = CatalogMoves.KeepOnly(placement, step.Survivor) with { RecoveredAt = catalog.Version };
        catalog = CatalogMoves.WithRecovered(catalog, recovered, step.LastIndex);
        return null;
    }

    // A founder stays: the control group's first placement is derived from the founders' bindings.
    private static string? TryForget(ref Catalog catalog, string silo)
    {
        if (catalog.BindingOf(silo) is not { } binding)
        {
            return null;
        }

        if (binding.IsFounder || CatalogGroups.Occupied(catalog).Contains(silo))
        {
            return $"the silo {silo} is a founder or has replicas";
        }

        catalog = catalog with { Silos = catalog.Silos.Remove(binding) };
        return null;
    }
}
