using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>Counts ticks of a timer that goes on and of one that ticks once, half a second after the start.</summary>
public interface ITickingGrain : IGrainWithStringKey
{
    Task Start();

    Task<(int Often, int Once)> Ticks();
}

public sealed class TickingGrain : Grain, ITickingGrain
{
    private static int _often;
    private static int _once;

    /// <summary>The counts as seen without a call.</summary>
    public static (int Often, int Once) Counted => (Volatile.Read(ref _often), Volatile.Read(ref _once));

    public Task Start()
    {
        Register(
            static () => Interlocked.Increment(ref _often),
            TimeSpan.FromMilliseconds(50),
            TimeSpan.FromMilliseconds(50)
        );
        Register(static () => Interlocked.Increment(ref _once), TimeSpan.FromSeconds(0.5), Timeout.InfiniteTimeSpan);
        return Task.CompletedTask;
    }

    public Task<(int Often, int Once)> Ticks() => Task.FromResult(Counted);

    private void Register(Action tick, TimeSpan dueTime, TimeSpan period) =>
        this.RegisterGrainTimer(
            _ =>
            {
                tick();
                return Task.CompletedTask;
            },
            new GrainTimerCreationOptions(dueTime, period)
        );
}
