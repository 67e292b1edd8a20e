using Orleans.CodeGeneration;

namespace Orleans.Raft.Testing;

/// <summary>Reports the calls of the application's grains to the run that is under way.</summary>
/// <remarks>A call lasts until its caller has the answer. A one-way call lasts until its grain has handled it.</remarks>
internal sealed class CallWatch(RaftFaults faults, TestSilos silos) : IOutgoingGrainCallFilter, IIncomingGrainCallFilter
{
    /// <inheritdoc/>
    public Task Invoke(IOutgoingGrainCallContext context) =>
        faults.Work is { } work && silos.IsOfApplication(context.TargetId)
            ? SendAsync(context, work)
            : context.Invoke();

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) =>
        faults.Work is { } work && silos.IsOfApplication(context.TargetId)
            ? HandleAsync(context, work)
            : context.Invoke();

    private static bool IsOneWay(IGrainCallContext call) =>
        call.Request is IRequest request && request.Options.HasFlag(InvokeMethodOptions.OneWay);

    private static async Task SendAsync(IOutgoingGrainCallContext call, RunWork work)
    {
        var isOneWay = IsOneWay(call);
        work.Begin(isWrite: false);
        try
        {
            await call.Invoke();
        }
        finally
        {
            if (!isOneWay)
            {
                work.End();
            }
        }
    }

    private async Task HandleAsync(IIncomingGrainCallContext call, RunWork work)
    {
        work.Enter(call.TargetId);
        try
        {
            await call.Invoke();
        }
        finally
        {
            if (work.Leave(call.TargetId))
            {
                silos.DeactivateAsync(call.TargetId, CancellationToken.None).Ignore();
            }

            if (IsOneWay(call))
            {
                work.End();
            }
        }
    }
}
