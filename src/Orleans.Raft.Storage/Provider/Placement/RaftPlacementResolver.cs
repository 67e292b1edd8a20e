using Orleans.Metadata;
using Orleans.Runtime.Placement;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Resolves the placement of grains with <see cref="RaftPlacementAttribute"/> from their type's properties. Silos
/// without this provider read the same properties as Orleans' random placement, so they can call these grains too.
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
