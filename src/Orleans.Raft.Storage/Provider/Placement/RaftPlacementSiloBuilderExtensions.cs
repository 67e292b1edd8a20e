using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Metadata;
using Orleans.Raft;
using Orleans.Raft.Storage.Provider;

namespace Orleans.Hosting;

/// <summary>Places grains on the silos that lead their states' groups.</summary>
public static class RaftPlacementSiloBuilderExtensions
{
    /// <summary>
    /// Activates every grain that has a state in a Raft grain storage on the silo that leads that state's group, as
    /// <see cref="RaftPlacementAttribute"/> does for one class. This saves a network hop on each write. A class with a
    /// placement attribute of its own, or without such a state, keeps its placement. Call it on all silos, before or
    /// after adding the providers.
    /// </summary>
    /// <remarks>
    /// States are found in the base classes <c>Grain&lt;TState&gt;</c> and <c>JournaledGrain</c>, and in constructor
    /// parameters with <c>[PersistentState]</c> or <c>[TransactionalState]</c>. The first one that is in a Raft grain
    /// storage decides. Only silos that hold replicas lead groups, so other silos get few of these grains.
    /// </remarks>
    /// <example>
    /// <code>
    /// siloBuilder.AddRaftGrainStorageAsDefault().UseRaftPlacement();
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    public static ISiloBuilder UseRaftPlacement(this ISiloBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IGrainPropertiesProvider, DefaultRaftPlacement>()
        );
        return builder;
    }
}
