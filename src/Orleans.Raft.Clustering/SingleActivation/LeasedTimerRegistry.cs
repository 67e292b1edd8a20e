using Orleans.Runtime;
using Orleans.Timers;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Grain timers that tick only while the silo has a lease. A tick without a lease is skipped and retried a second
/// later, so the timer resumes when the silo serves again. A grain's timers stop ticking once its deactivation has
/// begun.
/// </summary>
internal sealed class LeasedTimerRegistry(ITimerRegistry timers, SiloLease lease, Deactivations deactivations)
    : ITimerRegistry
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
        if (LeaseFilter.IsExempt(grainContext) || LeaseFilter.IsExempt(grainContext.GrainInstance))
        {
            return timers.RegisterGrainTimer(grainContext, callback, state, options);
        }

        var timer = new LeasedTimer<TState>(lease, deactivations, grainContext, callback, options.Period);
        timer.Inner = timers.RegisterGrainTimer(grainContext, timer.TickAsync, state, options);
        return timer;
    }

    private sealed class LeasedTimer<TState>(
        SiloLease lease,
        Deactivations deactivations,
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
            if (lease.IsValid && !deactivations.HasBegun(grain))
            {
                return callback(state, cancellationToken);
            }

            // Orleans also runs a tick that was queued before a call of Change. The retry must not come before the due
            // time that this call set.
            lock (_gate)
            {
                var left = _dueTime - lease.Since(_changedAt);
                Inner!.Change(
                    _dueTime == Timeout.InfiniteTimeSpan ? _dueTime
                        : left > Again ? left
                        : Again,
                    period
                );
            }

            return Task.CompletedTask;
        }
    }
}
