using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Orleans.Concurrency;
using Orleans.Metadata;

namespace Orleans.Raft.Hosting;

/// <summary>
/// A list of the silo's activations that needs only Orleans' public API. Orleans lets it configure each activation
/// before the grain's constructor runs, and the activation tells when it has ended.
/// </summary>
internal sealed class ActivationTracker : IConfigureGrainContextProvider, IConfigureGrainContext
{
    private readonly ConcurrentDictionary<GrainId, IGrainContext> _grains = new();
    private readonly Pools _pools = new();

    /// <summary>The activations, and the pools of stateless workers.</summary>
    public IEnumerable<IGrainContext> All => _grains.Values.Concat(_pools.All);

    /// <summary>Whether a type's contexts are pools of workers. Those have no lifecycle, and never migrate.</summary>
    public static bool IsStatelessWorker(GrainProperties properties) =>
        properties.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.PlacementStrategy)
        == new StatelessWorkerAttribute().PlacementStrategy!.GetType().Name;

    /// <inheritdoc cref="ILocalActivations.IsActive"/>
    public bool IsActive(GrainId grain) => Find(grain) is not null;

    /// <inheritdoc cref="LocalActivations.Find"/>
    public IGrainContext? Find(GrainId grain) =>
        _grains.GetValueOrDefault(grain) ?? _pools.All.FirstOrDefault(one => one.GrainId == grain);

    /// <inheritdoc/>
    public bool TryGetConfigurator(
        GrainType grainType,
        GrainProperties properties,
        [NotNullWhen(true)] out IConfigureGrainContext? configurator
    )
    {
        configurator = IsStatelessWorker(properties) ? _pools : this;
        return true;
    }

    /// <inheritdoc/>
    public void Configure(IGrainContext context)
    {
        _grains[context.GrainId] = context;
        ForgetAsync(context).Ignore();
    }

    private async Task ForgetAsync(IGrainContext context)
    {
        await context.Deactivated.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The grain's next activation may have begun already.
        _grains.TryRemove(KeyValuePair.Create(context.GrainId, context));
    }

    // A pool does not tell its end, so it counts as active until it is collected.
    private sealed class Pools : IConfigureGrainContext
    {
        private readonly ConditionalWeakTable<IGrainContext, object?> _pools = [];

        public IEnumerable<IGrainContext> All => _pools.Select(static one => one.Key);

        public void Configure(IGrainContext context) => _pools.TryAdd(context, null);
    }
}
