using Orleans.Raft.Storage.Streams;

namespace Orleans.Raft.Testing;

/// <summary>Carries out the faults of deliveries, between a Raft stream's pulling agent and the network.</summary>
/// <remarks>
/// It follows the other filters, so the agent's retries and checkpoints are those of production. A subscriber rejects
/// events that its activation has handled before. So events repeat only if that activation has ended, which this filter
/// brings about.
/// </remarks>
internal sealed class DeliveryFaults(RaftFaults faults, TestSilos silos) : IOutgoingGrainCallFilter
{
    /// <inheritdoc/>
    public Task Invoke(IOutgoingGrainCallContext context) =>
        context.Request is LongTimeoutRequest && context.Request.GetArgument(2) is StreamBatch batch
            ? DeliverAsync(context, batch)
            : context.Invoke();

    private async Task DeliverAsync(IOutgoingGrainCallContext call, StreamBatch batch)
    {
        var injection =
            batch.HasEvents && !call.TargetId.IsClient()
                ? await faults.DecideAsync(new(call.TargetId, null, batch.StreamId))
                : null;
        switch (injection?.Fault)
        {
            case { Kind: FaultKind.Held } held:
                await HoldAsync(call, held);
                break;
            case { } repeated:
                repeated.OnReached();
                await call.Invoke();
                await silos.DeactivateAsync(call.TargetId, CancellationToken.None);
                throw new SiloUnavailableException($"The test has injected the fault '{repeated}'.");
            default:
                await SendAsync(call);
                break;
        }
    }

    private async Task HoldAsync(IOutgoingGrainCallContext call, RaftFault fault)
    {
        const TaskCreationOptions Options = TaskCreationOptions.RunContinuationsAsynchronously;
        var released = new TaskCompletionSource(Options);
        var handled = new TaskCompletionSource<bool>(Options);
        fault.OnReached(() =>
        {
            released.SetResult();
            return handled.Task;
        });
        await released.Task;
        try
        {
            await SendAsync(call);
            handled.SetResult(true);
        }
        finally
        {
            handled.TrySetResult(false);
        }
    }

    private Task SendAsync(IOutgoingGrainCallContext call)
    {
        if (!faults.DiscardsEvents)
        {
            return call.Invoke();
        }

        call.Result = null;
        return Task.CompletedTask;
    }
}
