namespace Orleans.Raft.Replication;

/// <summary>
/// The silo's one source of time for its groups. Many groups are spread over the interval, so that not all of them tick
/// at one instant (docs/safety/liveness.md#ticks). While the groups of all slots but the first sleep no thread is
/// woken for them, and an idle silo ticks only for the heartbeats of its channels: waking threads is most of what it
/// costs.
/// </summary>
internal sealed class RaftTicker : IAsyncDisposable
{
    /// <summary>Parts of a tick interval.</summary>
    public const int Slots = 5;

    private readonly Lock _gate = new();
    private readonly TimeProvider _time;
    private readonly TimeSpan _interval;
    private readonly Func<bool> _needsAllSlots;
    private readonly Func<TimeSpan?> _beginIdle;
    private readonly Action<int> _onSlot;
    private readonly ITimer _timer;
    private TimeSpan _period;
    private long _lastTick;
    private int _slots = 1;
    private int _slot;
    private int _isRunning;

    // Ticks were requested since the last interval began.
    private bool _isResumed;

    /// <summary>Starts the ticks.</summary>
    /// <param name="time">Makes the timer.</param>
    /// <param name="interval">Time between two ticks of a slot.</param>
    /// <param name="needsAllSlots">Whether a slot other than the first needs ticks.</param>
    /// <param name="beginIdle">Called before a tick: how long the next one may wait; null unless the silo is
    /// idle.</param>
    /// <param name="onSlot">Ticks a slot.</param>
    public RaftTicker(
        TimeProvider time,
        TimeSpan interval,
        Func<bool> needsAllSlots,
        Func<TimeSpan?> beginIdle,
        Action<int> onSlot
    )
    {
        _time = time;
        _interval = interval;
        _period = interval;
        _needsAllSlots = needsAllSlots;
        _beginIdle = beginIdle;
        _onSlot = onSlot;
        _timer = time.CreateTimer(
            static ticker => ((RaftTicker)ticker!).OnTimer(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );

        // Only now: the callback uses the timer.
        _timer.Change(interval / Slots, interval);
    }

    /// <summary>The silo is no longer idle: the next tick comes within an interval. Called by any thread.</summary>
    public void Resume()
    {
        if (Volatile.Read(ref _isResumed))
        {
            return;
        }

        lock (_gate)
        {
            _isResumed = true;
            if (_period > _interval)
            {
                // In step with the earlier ticks. One message wakes all followers at once, and those that tick
                // together split the vote whenever they draw the same timeout.
                var passed = TimeSpan.FromTicks(_time.GetElapsedTime(_lastTick).Ticks % _interval.Ticks);
                _period = _interval;
                _timer.Change(_interval - passed, _interval);
            }
        }
    }

    /// <summary>Ends the ticks; completes when none is under way any more.</summary>
    public ValueTask DisposeAsync() => _timer.DisposeAsync();

    private void OnTimer()
    {
        // A callback that is late must not pile up on the next one.
        if (Interlocked.Exchange(ref _isRunning, 1) != 0)
        {
            return;
        }

        try
        {
            if (_slot == 0)
            {
                BeginInterval();
            }
            else
            {
                _onSlot(_slot);
            }

            _slot = (_slot + 1) % _slots;
        }
        finally
        {
            Volatile.Write(ref _isRunning, 0);
        }
    }

    private void BeginInterval()
    {
        // The flag is cleared before the idle check, so that a request that the check misses sets it again. Both happen
        // before the tick, whose heartbeats would make the channels look busy.
        Interlocked.Exchange(ref _isResumed, false);
        var idleInterval = _beginIdle();
        _onSlot(0);
        _slots = _needsAllSlots() ? Slots : 1;
        lock (_gate)
        {
            var isNeeded = _isResumed || _slots > 1;
            var period = idleInterval is { } idle && !isNeeded ? idle : _interval / _slots;
            _lastTick = _time.GetTimestamp();
            if (period != _period)
            {
                _period = period;
                _timer.Change(period, period);
            }
        }
    }
}
