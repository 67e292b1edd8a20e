using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Serialization.Invocation;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Lets a grain call begin only while the silo has a lease. The filter checks the clock when the call's turn starts, so
/// it also refuses a call that was queued while the silo was frozen. System targets, grain services, observers and this
/// library's own grains are always served: replicas and voters do not depend on the lease.
/// </summary>
internal sealed class LeaseFilter : IIncomingGrainCallFilter
{
    private readonly SiloLease _lease;
    private readonly DirectoryRangeGuard _recoveries;
    private readonly Deactivations _deactivations;
    private readonly DeepCopier<Response> _copier;
    private readonly Action<Task<Response>, object?> _respond;

    // Lazy: the list of filters contains this one, so the constructor cannot ask for it.
    private readonly Lazy<bool> _isOnlyFilter;

    public LeaseFilter(
        SiloLease lease,
        DirectoryRangeGuard recoveries,
        Deactivations deactivations,
        DeepCopier copier,
        IServiceProvider services
    )
    {
        _lease = lease;
        _recoveries = recoveries;
        _deactivations = deactivations;
        _copier = copier.GetCopier<Response>();
        _respond = (call, context) =>
            ((IIncomingGrainCallContext)context!).Response = CopyIfMutable(call.GetAwaiter().GetResult());
        _isOnlyFilter = new Lazy<bool>(() => services.GetServices<IIncomingGrainCallFilter>().Count() == 1);
    }

    /// <summary>Whether the target of a call is served without a lease.</summary>
    public static bool IsExempt(object? grain) =>
        grain is SystemTarget || grain?.GetType().Assembly == typeof(Configuration.RaftOptions).Assembly;

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context)
    {
        if (context.TargetContext is SystemTarget)
        {
            return _recoveries.AnswerAsync(context);
        }

        var hasOtherFilters = !_isOnlyFilter.Value || context.Grain is IIncomingGrainCallFilter;

        // Orleans begins no call on a grain that is being deactivated, but an earlier filter may have held this one.
        var isReplaced = hasOtherFilters && _deactivations.MayBeReplaced(context.TargetContext);
        if (
            (_lease.IsValid && !isReplaced)
            || IsExempt(context.Grain)
            || context.TargetId.IsClient()
            // A refused tick would stop its timer for good, so LeasedTimerRegistry checks the lease instead.
            || context.InterfaceName == OrleansInternals.TimerTick
        )
        {
            return hasOtherFilters ? context.Invoke() : InvokeMethodAsync(context);
        }

        return Task.FromException(isReplaced ? RefuseReplaced(context.TargetId) : _lease.Refuse());
    }

    private static SiloUnavailableException RefuseReplaced(GrainId grain) =>
        new(
            $"The call was refused before it began. While it waited in a call filter, {grain} began to deactivate; "
                + "it may be active on another silo by now. Repeat the call."
        );

    // Invokes the method directly, as Orleans does in a silo without filters. context.Invoke() would add an async
    // method and copy every response, which together cost 3 % of an empty call within a silo.
    private Task InvokeMethodAsync(IIncomingGrainCallContext context)
    {
        var call = context.Request.Invoke();
        if (call.IsCompletedSuccessfully)
        {
            context.Response = CopyIfMutable(call.Result);
            return Task.CompletedTask;
        }

        // The continuation runs in the grain's turn, so no other call changes the result before it is copied. An await
        // would do the same but cost 3 % more.
        return call.AsTask()
            .ContinueWith(
                _respond,
                context,
                CancellationToken.None,
                TaskContinuationOptions.ExecuteSynchronously,
                TaskScheduler.Current
            );
    }

    private Response CopyIfMutable(Response response) =>
        response is CompletedResponse
        || (response.GetSimpleResultType() is { } type && (type.IsPrimitive || type == typeof(string)))
            ? response
            : _copier.Copy(response)!;
}
