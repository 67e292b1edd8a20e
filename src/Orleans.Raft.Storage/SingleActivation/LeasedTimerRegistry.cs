using Orleans.Runtime;
using Orleans.Timers;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Grain timers that tick only while the silo has a lease. A tick that comes without one is passed over and asked for
/// again a second later, so that the timer goes on when the silo serves again. The timers of a grain that is being
/// deactivated tick no more.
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

        // Set in the turn in which the timer is made; its first tick is a later one.
        public IGrainTimer? Inner { get; set; }

        public void Change(TimeSpan dueTime, TimeSpan newPeriod)
        {
            lock (_gate)
            {
                Inner!.Change(dueTime, newPeriod);
                (_changedAt, _dueTime, period) = (lease.Now(), dueTime, newPeriod);
            }
        }

        public void Dispose() => Inner!.Dispose();

        public Task TickAsync(TState state, CancellationToken cancellationToken)
        {
            if (lease.IsValid && !deactivations.HasBegun(grain))
            {
                return callback(state, cancellationToken);
            }

            // Orleans runs a tick that was queued before a change, too. The due time of that change stays in force.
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
