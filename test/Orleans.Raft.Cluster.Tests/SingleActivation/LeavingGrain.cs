using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>Says whether a timer ticks while a call runs that has, or has not, begun the grain's deactivation.</summary>
public interface ILeavingGrain : IGrainWithStringKey
{
    Task<bool> Ticks(bool leaves);
}

public sealed class LeavingGrain : Grain, ILeavingGrain
{
    private readonly TaskCompletionSource _delivered = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>A call filter that tells the grain when Orleans has delivered a tick.</summary>
    public static async Task WatchAsync(IIncomingGrainCallContext context)
    {
        await context.Invoke();
        (context.TargetContext.GrainInstance as LeavingGrain)?._delivered.TrySetResult();
    }

    public async Task<bool> Ticks(bool leaves)
    {
        var hasTicked = false;
        this.RegisterGrainTimer(
            () => Task.FromResult(hasTicked = true),
            new GrainTimerCreationOptions(TimeSpan.Zero, Timeout.InfiniteTimeSpan) { Interleave = true }
        );
        if (leaves)
        {
            DeactivateOnIdle();
        }

        await _delivered.Task;
        return hasTicked;
    }
}
