using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>Lets a grain be activated only while the silo has a lease, before <c>OnActivateAsync</c> runs.</summary>
internal sealed class LeasedActivations(SiloLease lease) : IConfigureGrainContextProvider, IConfigureGrainContext
{
    /// <inheritdoc/>
    public bool TryGetConfigurator(
        GrainType grainType,
        GrainProperties properties,
        [System.Diagnostics.CodeAnalysis.NotNullWhen(true)] out IConfigureGrainContext? configurator
    )
    {
        // The context of a stateless worker has no lifecycle, and Orleans does not configure its workers. Their calls
        // still need the lease, which LeaseFilter checks.
        configurator = ActivationTracker.IsStatelessWorker(properties) ? null : this;
        return configurator is not null;
    }

    /// <inheritdoc/>
    public void Configure(IGrainContext context)
    {
        // Checks twice: the grain's state is read between the two stages, which may take longer than the lease.
        // OnActivateAsync runs after the second check.
        var check = new Check(lease, context);
        context.ObservableLifecycle.Subscribe(nameof(LeasedActivations), GrainLifecycleStage.First, check);
        context.ObservableLifecycle.Subscribe(nameof(LeasedActivations), GrainLifecycleStage.Last, check);
    }

    private sealed class Check(SiloLease lease, IGrainContext context) : ILifecycleObserver
    {
        public Task OnStart(CancellationToken cancellationToken) =>
            lease.IsValid || LeaseFilter.IsExempt(context.GrainInstance)
                ? Task.CompletedTask
                : Task.FromException(lease.Refuse());

        public Task OnStop(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
