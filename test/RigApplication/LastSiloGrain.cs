using Orleans.Placement;
using Orleans.Runtime.Placement;

namespace RigApplication;

/// <summary>A <see cref="WorkGrain"/> that is activated on the active silo whose name sorts last.</summary>
[GrainType(Type)]
[LastSilo]
internal sealed class LastSiloGrain(IGrainContext context, WorkStore store) : WorkGrain(context, store)
{
    public new const string Type = "work-on-last-silo";
}

internal sealed class LastSiloPlacement : PlacementStrategy;

[AttributeUsage(AttributeTargets.Class)]
internal sealed class LastSiloAttribute() : PlacementAttribute(new LastSiloPlacement());

internal sealed class LastSiloDirector(IClusterMembershipService membership) : IPlacementDirector
{
    public Task<SiloAddress> OnAddActivation(
        PlacementStrategy strategy,
        PlacementTarget target,
        IPlacementContext context
    ) =>
        Task.FromResult(
            context
                .GetCompatibleSilos(target)
                .MaxBy(silo => membership.CurrentSnapshot.Members[silo].Name, StringComparer.Ordinal)!
        );
}
