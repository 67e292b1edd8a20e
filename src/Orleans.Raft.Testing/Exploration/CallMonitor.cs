using Orleans.CodeGeneration;

namespace Orleans.Raft.Testing;

/// <summary>Reports the calls of the application's grains to the run that is under way, and loses their answers.</summary>
/// <remarks>A call lasts until its caller has the answer. A one-way call lasts until its grain has handled it.</remarks>
internal sealed class CallMonitor(RaftFaults faults, TestSilos silos)
    : IOutgoingGrainCallFilter,
        IIncomingGrainCallFilter
{
    /// <inheritdoc/>
    public async Task Invoke(IOutgoingGrainCallContext context)
    {
        // Orleans' own calls go on, because the deactivation of a crashed grain needs them.
        var isWatched = faults.Work is not null && silos.IsOfApplication(context.TargetId);
        var caller = isWatched ? context.SourceContext : null;
        await Crashes.HaltAsync(caller);
        try
        {
            if (isWatched && faults.Work is { } work)
            {
                await SendAsync(context, work);
            }
            else
            {
                await context.Invoke();
            }
        }
        finally
        {
            await Crashes.HaltAsync(caller);
        }
    }

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) =>
        faults.Work is { } work && silos.IsOfApplication(context.TargetId)
            ? HandleAsync(context, work)
            : context.Invoke();

    private static bool IsOneWay(IGrainCallContext call) =>
        call.Request is IRequest request && request.Options.HasFlag(InvokeMethodOptions.OneWay);

    private static async Task SendAsync(IOutgoingGrainCallContext call, RunOperations work)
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

    // A call without a write counts only if a grain has made it, since that may go to a fake that has no state.
    private async Task AnswerAsync(IIncomingGrainCallContext call, RunOperations work, bool hasWritten)
    {
        if (
            call.SourceId is not { IsDefault: false } caller
            || IsOneWay(call)
            || (call.Request is IRequest request && request.Options.HasFlag(InvokeMethodOptions.ReadOnly))
        )
        {
            return;
        }

        if (hasWritten)
        {
            work.OnEffect(caller);
        }

        if (
            faults.Run is { } run
            && TestSilos.IsOfApplication(call.Request.GetInterfaceType())
            && ((silos.IsOfApplication(caller) && run.IsFirstCall(call.TargetId, call.MethodName)) || hasWritten)
            && await run.DecideAsync(new(call.TargetId, StateName: null, Stream: null)) is { } lost
        )
        {
            throw new SiloUnavailableException($"The test has injected the fault '{lost.Fault}'.");
        }
    }

    private async Task HandleAsync(IIncomingGrainCallContext call, RunOperations work)
    {
        work.Enter(call.TargetId);
        try
        {
            var effects = work.EffectsOf(call.TargetId);
            var crash = Crashes.Of(call.TargetContext);
            var handling = crash.IsCompleted ? crash : call.Invoke();
            await Task.WhenAny(handling, crash);
            if (crash.IsCompleted)
            {
                throw Crashes.ErrorOf(call.TargetContext);
            }

            await handling;
            await AnswerAsync(call, work, hasWritten: work.EffectsOf(call.TargetId) != effects);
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
