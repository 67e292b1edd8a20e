using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Checks the lease again, after the call filters that were added before <c>UseRaftSingleActivation</c>. No read depends
/// on this check. It keeps a call that such a filter has delayed from having effects beside the grain's next activation.
/// </summary>
internal sealed class LateLeaseFilter(LeasedGrains grains, RunningActivations activations) : IIncomingGrainCallFilter
{
    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context)
    {
        var grain = context.TargetContext;
        var isAbandoned = activations.IsAbandoned(grain);
        if (grain is SystemTarget || (grains.MayRun(grain) && !isAbandoned) || LeaseFilter.IsTick(context))
        {
            return context.Invoke();
        }

        return isAbandoned ? Task.FromException(RefuseAbandoned(grain.GrainId)) : HoldAsync(context);
    }

    private static SiloUnavailableException RefuseAbandoned(GrainId grain) =>
        new(
            $"The call was refused before it began. While it waited in a call filter, Orleans gave {grain} up as stuck; "
                + "it may be active on another silo by now. Repeat the call."
        );

    private async Task HoldAsync(IIncomingGrainCallContext context)
    {
        await grains.AdmitAsync(context.TargetContext).ConfigureAwait(true);
        await context.Invoke().ConfigureAwait(true);
    }
}
