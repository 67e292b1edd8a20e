using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Lets a grain call begin only while the silo has a lease. It looks at the clock when the call's turn has come, so a
/// call that waited in a queue while the silo was frozen is refused, too. System targets, grain services, observers
/// and this library's own grains are served always: replicas and voters do not depend on the lease.
/// </summary>
internal sealed class LeaseFilter(SiloLease lease, RangeRecoveries recoveries) : IIncomingGrainCallFilter
{
    // A timer's tick is a call that must reach the timer, or it never ticks again; see LeasedTimerRegistry.
    private const string TimerTick = "IGrainTimerInvoker";

    /// <summary>Whether a grain, or whatever else is called, needs no lease.</summary>
    public static bool IsExempt(object? grain) =>
        grain is SystemTarget || grain?.GetType().Assembly == typeof(Configuration.RaftOptions).Assembly;

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) =>
        context.TargetContext is SystemTarget ? recoveries.AnswerAsync(context)
        : lease.IsValid || IsExempt(context.Grain) || context.TargetId.IsClient() || context.InterfaceName == TimerTick
            ? context.Invoke()
        : Task.FromException(lease.Refuse());
}
