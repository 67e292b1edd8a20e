using Orleans.Concurrency;
using Orleans.Raft.Hosting;
using Orleans.Serialization.Invocation;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>Keeps the cluster's <see cref="WaitGraph"/>, in memory. Its key is 0.</summary>
[Alias("Orleans.Raft.IDeadlockGrain")]
internal interface IDeadlockGrain : IGrainWithIntegerKey
{
    /// <summary>Ends the deadlocks that a state's report completes.</summary>
    [OneWay]
    [Alias("Report")]
    Task ReportAsync(ParticipantId state, StalledLock stalled);
}

/// <inheritdoc cref="IDeadlockGrain"/>
[GrainType("raft-deadlocks")]
internal sealed class DeadlockGrain(IServiceProvider services) : Grain, IDeadlockGrain, IIncomingGrainCallFilter
{
    private readonly WaitGraph _graph = new(SiloTime.Of(services));

    /// <inheritdoc/>
    public Task ReportAsync(ParticipantId state, StalledLock stalled) =>
        Task.WhenAll(_graph.Add(state, stalled).Select(EndWaitAsync));

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context)
    {
        // It may be placed on a silo without Raft, which has no ClientGuard.
        if (!ClientGuard.IsExternal(context.SourceId))
        {
            return context.Invoke();
        }

        context.Response = Response.Completed;
        return Task.CompletedTask;
    }

    private Task EndWaitAsync(DeadlockVictim victim) =>
        GrainFactory
            .GetGrain<ISettlingExtension>(victim.State.Reference.GrainId)
            .EndWaitAsync(victim.State.Name, victim.Id, victim.Holder);
}
