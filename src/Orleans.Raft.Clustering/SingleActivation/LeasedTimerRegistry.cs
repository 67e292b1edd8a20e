using Orleans.Runtime;
using Orleans.Timers;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Postpones the ticks of a grain that may not run. <see cref="LeaseFilter"/> holds a tick like any call, but can't refuse
/// it. A tick that has waited in vain is skipped here and retried a second later, so the timer resumes when the silo
/// serves again. An activation that Orleans has given up as stuck gets no more ticks.
/// </summary>
internal sealed class LeasedTimerRegistry(
    ITimerRegistry timers,
    SiloLease lease,
    LeasedGrains grains,
    RunningActivations activations
) : ITimerRegistry
{
    private static readonly TimeSpan Again = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    public IDisposable RegisterTimer(
        IGrainContext grainContext,
        Func<object?, Task> callback,
        object? state,
        TimeSpan dueTime,
        TimeSpan period
    ) =>
        RegisterGrainTimer(
            grainContext,
            (state, _) => callback(state),
            state,
            new GrainTimerCreationOptions(dueTime, period) { Interleave = true }
        );

    /// <inheritdoc/>
    public IGrainTimer RegisterGrainTimer<TState>(
        IGrainContext grainContext,
        Func<TState, CancellationToken, Task> callback,
        TState state,
        GrainTimerCreationOptions options
    )
    {
        if (grainContext is SystemTarget)
        {
            return timers.RegisterGrainTimer(grainContext, callback, state, options);
        }

        var timer = new LeasedTimer<TState>(lease, this, grainContext, callback, options.Period);
        timer.Inner = timers.RegisterGrainTimer(grainContext, timer.TickAsync, state, options);
        return timer;
    }

    private bool MayTick(IGrainContext grain) => grains.MayRun(grain) && !activations.IsAbandoned(grain);

    private sealed class LeasedTimer<TState>(
        SiloLease lease,
        LeasedTimerRegistry registry,
        IGrainContext grain,
        Func<TState, CancellationToken, Task> callback,
        TimeSpan period
    ) : IGrainTimer
    {
        private readonly Lock _gate = new();
        private long _changedAt = lease.Now();
        private TimeSpan _dueTime;

        // Set in the turn that creates the timer; the first tick runs in a later turn.
        public IGrainTimer? Inner { get; set; }

        public void Change(TimeSpan dueTime, TimeSpan newPeriod)
        {
            lock (_gate)
            {
                Inner!.Change(dueTime, newPeriod);
                _changedAt = lease.Now();
                _dueTime = dueTime;
                period = newPeriod;
            }
        }

        public void Dispose() => Inner!.Dispose();

        public Task TickAsync(TState state, CancellationToken cancellationToken)
        {
            if (registry.MayTick(grain))
            {
                return callback(state, cancellationToken);
            }

            // Orleans also runs a tick that was queued before a call of Change. The retry must not come before the due
            // time that this call set.
            lock (_gate)
            {
                var left = _dueTime - lease.Since(_changedAt);
                var due = left > Again ? left : Again;
                Inner!.Change(_dueTime == Timeout.InfiniteTimeSpan ? _dueTime : due, period);
            }

            return Task.CompletedTask;
        }
    }
}
