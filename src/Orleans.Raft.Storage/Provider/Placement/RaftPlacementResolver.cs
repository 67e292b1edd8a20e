using Orleans.Metadata;
using Orleans.Runtime.Placement;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Resolves the placement of grains with <see cref="RaftPlacementAttribute"/> from their type's properties. Silos
/// without this provider read the same properties as Orleans' random placement, so they can call these grains too.
/// </summary>
internal sealed class RaftPlacementResolver(IClusterManifestProvider manifests) : IPlacementStrategyResolver
{
    /// <inheritdoc/>
    public bool TryResolvePlacementStrategy(
        GrainType grainType,
        GrainProperties? properties,
        out PlacementStrategy result
    )
    {
        result = null!;

        // Orleans passes the properties of any silo and keeps the result for good. During a rolling upgrade that may be
        // a silo on which the class has no such placement yet.
        properties = RaftPlacement.PropertiesOn(manifests.LocalGrainManifest, grainType) ?? properties;
        if (properties?.Properties.ContainsKey(RaftPlacement.StateProperty) is not true)
        {
            return false;
        }

        result = new RaftPlacement();
        result.Initialize(properties);
        return true;
    }
}
