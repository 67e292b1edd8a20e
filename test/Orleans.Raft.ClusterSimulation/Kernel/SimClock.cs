namespace Orleans.Raft.ClusterSimulation;

/// <summary>The clock of one process. It may run fast or slow, and its date may be wrong.</summary>
internal sealed class SimClock(World world, SimProcess process, double rate) : TimeProvider
{
    private static readonly DateTimeOffset Beginning = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly TimeSpan _started = world.Now;
    private readonly TimeSpan _uptime = Seconds(world.Random.Next(100, 100_000));

    /// <summary>How far the date is wrong, apart from the drift.</summary>
    public TimeSpan Error { get; set; }

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

    private TimeSpan Elapsed => (world.Now - _started) * rate;

    /// <summary>The true date at a time of the world.</summary>
    public static DateTimeOffset DateAt(TimeSpan time) => Beginning + time;

    public override long GetTimestamp() => (_uptime + Elapsed).Ticks;

    public override DateTimeOffset GetUtcNow() => Beginning + _started + Elapsed + Error;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(this, () => callback(state), world.PeriodicWaits.Add(state));
        timer.Change(dueTime, period);
        return timer;
    }

    // Like real timers, these are a little late.
    private void After(TimeSpan span, Action run) =>
        process.After((span / rate) + new TimeSpan(world.Random.Next(10, 5000)), run);

    private sealed class Timer(SimClock clock, Action callback, Action? onDisposed) : ITimer
    {
        private long _setting;

        // Null once the timer is disposed of. Its events stay in the queue, and must not keep what it refers to.
        private Action? _callback = callback;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            var setting = ++_setting;
            if (dueTime != Timeout.InfiniteTimeSpan && _callback is not null)
            {
                clock.After(dueTime, Fire);
            }

            return _callback is not null;

            void Fire()
            {
                if (setting == _setting && _callback is not null)
                {
                    if (period > TimeSpan.Zero)
                    {
                        clock.After(period, Fire);
                    }

                    _callback();
                }
            }
        }

        public void Dispose()
        {
            _callback = null;
            onDisposed?.Invoke();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
