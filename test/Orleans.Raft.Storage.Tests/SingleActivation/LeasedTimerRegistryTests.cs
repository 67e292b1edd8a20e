using System.Reflection;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Orleans.Timers;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>Ticks on a silo without a lease. The test stands for Orleans' timer.</summary>
public sealed class LeasedTimerRegistryTests : ITimerRegistry, IGrainTimer
{
    private readonly HandClock _time = new();
    private readonly IGrainTimer _timer;
    private Func<Task>? _tick;
    private (TimeSpan DueTime, TimeSpan Period) _set;

    public LeasedTimerRegistryTests()
    {
        var lease = SiloLeaseTests.Lease(_time.AtRate(1), TimeSpan.FromSeconds(5));
        var activations = new RunningActivations(find: null);
        var grains = new LeasedGrains(lease, activations, coversAll: true);
        _timer = new LeasedTimerRegistry(this, lease, grains, activations).RegisterGrainTimer(
            DispatchProxy.Create<IGrainContext, EmptyProxy>(),
            static (_, _) => throw new InvalidOperationException("A tick ran without a lease."),
            0,
            new GrainTimerCreationOptions(TimeSpan.Zero, TimeSpan.FromHours(1))
        );
    }

    [Fact]
    public async Task A_skipped_tick_comes_again_after_a_second()
    {
        await _tick!();
        Assert.Equal((TimeSpan.FromSeconds(1), TimeSpan.FromHours(1)), _set);
    }

    // Orleans runs a tick that was queued before the change.
    [Theory]
    [InlineData(60_000, 50_000)]
    [InlineData(10_000, 1_000)]
    [InlineData(0, 1_000)]
    [InlineData(Timeout.Infinite, Timeout.Infinite)]
    public async Task A_skipped_tick_keeps_the_due_time_of_a_change(int dueTime, int left)
    {
        _timer.Change(TimeSpan.FromMilliseconds(dueTime), Timeout.InfiniteTimeSpan);
        _time.Advance(TimeSpan.FromSeconds(10));
        await _tick!();
        Assert.Equal((TimeSpan.FromMilliseconds(left), Timeout.InfiniteTimeSpan), _set);
    }

    IGrainTimer ITimerRegistry.RegisterGrainTimer<TState>(
        IGrainContext grainContext,
        Func<TState, CancellationToken, Task> callback,
        TState state,
        GrainTimerCreationOptions options
    )
    {
        _tick = () => callback(state, CancellationToken.None);
        return this;
    }

    IDisposable ITimerRegistry.RegisterTimer(
        IGrainContext grainContext,
        Func<object?, Task> callback,
        object? state,
        TimeSpan dueTime,
        TimeSpan period
    ) => throw new NotSupportedException();

    void IGrainTimer.Change(TimeSpan dueTime, TimeSpan period) => _set = (dueTime, period);

    void IDisposable.Dispose() { }

    /// <summary>Answers each call with a default value.</summary>
    public class EmptyProxy : DispatchProxy
    {
        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            targetMethod!.ReturnType == typeof(GrainId) ? default(GrainId) : null;
    }
}
