using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Orleans.Timers;
using Orleans.Transactions;

namespace Orleans.Raft.Testing;

/// <summary>Keeps Orleans' own work on the machine's clock, while grains and reminders follow the test's.</summary>
/// <remarks>
/// Orleans has a clock for each area. But its system targets, such as the pulling agents of streams, use grain timers. So
/// this class gives them a second registry of timers.
/// </remarks>
internal sealed class RealTime(ITimerRegistry ofGrains, ITimerRegistry ofSystem) : ITimerRegistry
{
    private static readonly string[] Areas =
    [
        TimeProviderNames.Messaging,
        TimeProviderNames.SystemTimers,
        TimeProviderNames.Membership,
        TimeProviderNames.ActivationManagement,
        TimeProviderNames.GrainDirectory,
        StreamingTimeProviderNames.Streaming,
        TransactionTimeProviderNames.Transactions,
    ];

    /// <summary>Sets that up for a silo or a client. A clock that the application has chosen for an area remains.</summary>
    public static void Keep(IServiceCollection services)
    {
        foreach (var area in Areas)
        {
            services.Insert(0, ServiceDescriptor.KeyedSingleton(area, Waits.Time));
        }

        var timers = services
            .LastOrDefault(static one => one.ServiceType == typeof(ITimerRegistry))
            ?.ImplementationType;
        if (timers?.Assembly == typeof(Silo).Assembly)
        {
            services.AddSingleton<ITimerRegistry>(provider => new RealTime(
                (ITimerRegistry)ActivatorUtilities.CreateInstance(provider, timers),
                (ITimerRegistry)ActivatorUtilities.CreateInstance(provider, timers, Waits.Time)
            ));
        }
    }

    /// <inheritdoc/>
    [Obsolete("Orleans has replaced it with RegisterGrainTimer.")]
    public IDisposable RegisterTimer(
        IGrainContext grainContext,
        Func<object?, Task> callback,
        object? state,
        TimeSpan dueTime,
        TimeSpan period
    ) => Of(grainContext).RegisterTimer(grainContext, callback, state, dueTime, period);

    /// <inheritdoc/>
    public IGrainTimer RegisterGrainTimer<TState>(
        IGrainContext grainContext,
        Func<TState, CancellationToken, Task> callback,
        TState state,
        GrainTimerCreationOptions options
    ) => Of(grainContext).RegisterGrainTimer(grainContext, callback, state, options);

    private ITimerRegistry Of(IGrainContext context) => context.GrainId.IsSystemTarget() ? ofSystem : ofGrains;
}
