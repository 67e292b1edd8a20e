using System.Collections.Immutable;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>The decisions of <see cref="CatalogMaintenance"/>.</content>
internal static partial class ClusterPlanner
{
    /// <summary>
    /// Whether a silo that has left, and has no replica, is deleted from the catalog. That loses nothing if the silo
    /// would be no holder on its return anyway. So holders stay, and so do drained silos, and the removals of silos that
    /// are configured as holders.
    /// </summary>
    public static bool IsForgotten(Catalog catalog, SiloBinding silo) =>
        silo is { IsFounder: false, IsAdded: false, AwaitsRemoval: false, HolderSetting: not HolderSetting.Holds }
        && !IsUndeclaredRemoval(catalog, silo);

    /// <summary>
    /// Whether a silo that has left, has no replica and is not forgotten is taken out of service until it returns. That
    /// keeps it from holding the feature level down.
    /// </summary>
    public static bool IsSetAside(Catalog catalog, SiloBinding silo) =>
        !silo.IsRetired && !IsForgotten(catalog, silo) && silo.FeatureLevel < FeatureLevels.Known;

    /// <summary>
    /// The steps that raise the control group to the largest factor of a family; none while a holder that is needed for
    /// that does not run. Each factor is reached once, so replicas that an operator removes afterwards stay removed.
    /// </summary>
    public static ImmutableArray<CatalogStep> GrowControlGroup(Catalog catalog, Func<string, bool> isActive)
    {
        var holders = Holders.Of(catalog).ToArray();
        var factor = Math.Min(LargestFactor(catalog), holders.Length);

        // Two replicas survive no more failures than one, and need both silos to run.
        var reached = Math.Max(catalog.ControlFactor, catalog.Silos.Count(static silo => silo.IsFounder));
        if (factor <= Math.Max(reached, 2))
        {
            return [];
        }

        var placement = catalog.PlacementOf(CatalogGroups.MetaId)!;
        var missing = factor - placement.Staying().Count();
        var catalogStep = new CatalogStep.SetControlFactor(factor);
        if (missing <= 0)
        {
            return [catalogStep];
        }

        var targets = holders.Where(silo => !placement.IsOn(silo) && isActive(silo)).Take(missing).ToImmutableArray();
        return targets.Length < missing
            ? []
            : [new CatalogStep.Move(new PlacementChange(CatalogGroups.MetaId, targets, [])), catalogStep];
    }

    // An operator has removed the silo before it could declare a holder setting, and its name may make it a holder.
    private static bool IsUndeclaredRemoval(Catalog catalog, SiloBinding silo) =>
        silo is { IsRetired: true, IsGone: false, HolderSetting: HolderSetting.Unknown }
        && Holders.IsNamedLikeFounder(catalog.Silos, silo.Silo);
}
