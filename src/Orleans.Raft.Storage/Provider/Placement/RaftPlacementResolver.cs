using Orleans.Metadata;
using Orleans.Runtime.Placement;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Finds the placement of grains with <see cref="RaftPlacementAttribute"/> by the properties of their type. To silos
/// without this provider the same properties name a placement of Orleans' own, so that they can call these grains, too.
/// </summary>
internal sealed class RaftPlacementResolver : IPlacementStrategyResolver
{
    /// <inheritdoc/>
    public bool TryResolvePlacementStrategy(
        GrainType grainType,
        GrainProperties? properties,
        out PlacementStrategy result
    )
    {
        result = null!;
        if (properties?.Properties.ContainsKey(RaftPlacement.StateProperty) is not true)
        {
            return false;
        }

        result = new RaftPlacement();
        result.Initialize(properties);
        return true;
    }
}
