using Orleans.Metadata;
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
        configurator = this;
        return true;
    }

    /// <inheritdoc/>
    public void Configure(IGrainContext context)
    {
        // Twice: the state is read in between, which may take longer than the lease, and OnActivateAsync comes after.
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
