using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Testing;

/// <summary>Carries out the faults of what a grain stores outside of its state: reminders, durable jobs and events.</summary>
/// <remarks>
/// The reminder service stores a reminder in a context of its own, so the grain's call to that service gets the fault.
/// </remarks>
internal sealed class RequestFaults(RaftFaults faults, TestSilos silos, IServiceProvider services)
    : IRequestInterceptor,
        IOutgoingGrainCallFilter
{
    // Resolved late, since it needs the call filters.
    private IGrainContextAccessor Contexts => field ??= services.GetRequiredService<IGrainContextAccessor>();

    /// <inheritdoc/>
    public Task PublishAsync(Func<Task> publish) => RunAsync(Contexts.GrainContext, OperationKind.Publish, publish);

    /// <inheritdoc/>
    public Task ChangeJobAsync(Func<Task> change) => RunAsync(Contexts.GrainContext, OperationKind.Job, change);

    /// <inheritdoc/>
    public Task Invoke(IOutgoingGrainCallContext context) =>
        context.Request.GetInterfaceType() == typeof(IReminderService)
        && context.MethodName
            is nameof(IReminderService.RegisterOrUpdateReminder)
                or nameof(IReminderService.UnregisterReminder)
            ? RunAsync(context.SourceContext, OperationKind.Reminder, context.Invoke)
            : context.Invoke();

    private async Task RunAsync(IGrainContext? grain, OperationKind kind, Func<Task> request)
    {
        if (faults.Work is not { } work || grain is null || !silos.IsOfApplication(grain.GrainId))
        {
            await request();
            return;
        }

        await Crashes.HaltAsync(grain);
        work.OnEffect(grain.GrainId);
        work.Begin(isWrite: true);
        try
        {
            var injection = await faults.DecideAsync(
                new(grain.GrainId, StateName: null, Stream: null) { Request = kind }
            );
            if (injection is null)
            {
                await request();
            }
            else
            {
                await FailAsync(grain, injection.Fault, request);
            }
        }
        finally
        {
            work.End();
            await Crashes.HaltAsync(grain);
        }
    }

    private static async Task FailAsync(IGrainContext grain, RaftFault fault, Func<Task> request)
    {
        fault.OnReached();
        if (fault.Kind is FaultKind.UnknownApplied or FaultKind.Crash)
        {
            await request();
        }
        else if (fault.Kind is FaultKind.CrashBefore)
        {
            await Task.Delay(Crashes.AnswerTime, Waits.Time);
        }

        if (fault.Kind is FaultKind.Crash or FaultKind.CrashBefore)
        {
            Crashes.CrashAsync(grain).Ignore();
        }

        var cause = $"The test has injected the fault '{fault}'.";
        throw fault.Kind switch
        {
            FaultKind.Unavailable => new RaftUnavailableException($"{cause} It was not done."),
            FaultKind.Busy => new RaftBusyException($"{cause} It was not done."),
            _ => new OutcomeUnknownException($"{cause} It may have been done."),
        };
    }
}
