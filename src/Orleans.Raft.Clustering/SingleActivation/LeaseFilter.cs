using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Hosting;
using Orleans.Runtime;
using Orleans.Serialization.Invocation;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Holds a grain call until the silo has a lease, if the grain needs one. The filter checks the clock when the call's turn
/// starts, so it also holds a call that was queued while the silo was frozen. It is the first filter. A lease at any
/// moment after a call has arrived shows that no other activation had written before that call began, so the filters
/// behind it may take any time.
/// </summary>
internal sealed class LeaseFilter : IIncomingGrainCallFilter
{
    private readonly SiloLease _lease;
    private readonly LeasedGrains _grains;
    private readonly EvictedSenders _evicted;
    private readonly GatewayFilter? _gateway;
    private readonly DirectoryRangeGuard? _recoveries;
    private readonly IIncomingGrainCallFilter? _next;

    public LeaseFilter(SiloLease lease, LeasedGrains grains, EvictedSenders evicted, IServiceProvider services)
    {
        _lease = lease;
        _grains = grains;
        _evicted = evicted;
        _gateway = services.GetService<GatewayFilter>();
        _recoveries = services.GetService<DirectoryRangeGuard>();
        _next = services.GetService<Next>()?.Filter;
    }

    /// <summary>Whether a call is a timer's tick. A refusal would stop its timer for good.</summary>
    public static bool IsTick(IIncomingGrainCallContext context) => context.InterfaceName == OrleansInternals.TimerTick;

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context)
    {
        if (_gateway?.RejectAsync(context) is { } rejection)
        {
            return rejection;
        }

        if (context.TargetContext is not SystemTarget)
        {
            return _grains.MayRun(context.TargetContext) ? ContinueAsync(context) : HoldAsync(context);
        }

        if (_evicted.HaveSent(context))
        {
            // A batch has no caller, and Orleans would log an exception for each.
            context.Response = Response.Completed;
            return Task.CompletedTask;
        }

        return _recoveries?.AnswerAsync(context) ?? context.Invoke();
    }

    // ConfigureAwait(true): the call must continue on the grain's scheduler.
    private async Task HoldAsync(IIncomingGrainCallContext context)
    {
        // LeasedTimerRegistry postpones a tick that has waited in vain.
        var held = IsTick(context) ? _lease.TryHoldAsync() : _lease.HoldAsync();
        await held.ConfigureAwait(true);
        await ContinueAsync(context).ConfigureAwait(true);
    }

    private Task ContinueAsync(IIncomingGrainCallContext context) =>
        _next is null ? context.Invoke() : _next.Invoke(context);

    /// <summary>
    /// The storage's filter for calls of grains. This filter calls it directly, because each registered filter adds an
    /// async method to every call of the silo.
    /// </summary>
    internal sealed record Next(IIncomingGrainCallFilter Filter);
}
