using Microsoft.Extensions.DependencyInjection;

namespace Orleans.Raft;

/// <summary>The time of this library in a silo or a client: the application's dates, and timers that keep running.</summary>
/// <remarks>
/// A test replaces the application's <see cref="TimeProvider"/> with a clock that stands still, and moves it by days at
/// once. Elections, heartbeats and timeouts can follow neither. So timers and timestamps come from the clock that
/// Orleans has for its system timers, or from the machine's if that is the application's clock too. Dates, such as the
/// deadlines of states and the ages of events, come from the application's.
/// </remarks>
internal sealed class SiloTime(TimeProvider dates, TimeProvider timers) : TimeProvider
{
    /// <inheritdoc/>
    public override long TimestampFrequency => timers.TimestampFrequency;

    /// <inheritdoc/>
    public override TimeZoneInfo LocalTimeZone => dates.LocalTimeZone;

    /// <summary>Use this instead of resolving <see cref="TimeProvider"/>.</summary>
    public static TimeProvider Of(IServiceProvider services)
    {
        var machine = (services.GetService<Platform>() ?? Platform.Current).Time;
        var dates = services.GetService<TimeProvider>() ?? machine;
        var system = services.GetKeyedService<TimeProvider>(TimeProviderNames.SystemTimers);
        var timers = system is null || system == dates ? machine : system;
        return timers == dates ? dates : new SiloTime(dates, timers);
    }

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => dates.GetUtcNow();

    /// <inheritdoc/>
    public override long GetTimestamp() => timers.GetTimestamp();

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        timers.CreateTimer(callback, state, dueTime, period);
}
