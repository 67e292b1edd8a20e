namespace Orleans.Raft.Replication;

/// <summary>
/// The silo's one source of time for its groups. Many groups are spread over the interval, so that not all of them tick
/// at one instant (docs/safety.md#ticks). While the groups of all slots but the first sleep no thread is woken for them.
/// </summary>
internal sealed class RaftTicker : IAsyncDisposable
{
    /// <summary>Parts of a tick interval.</summary>
    public const int Slots = 5;

    private readonly Action<int> _onSlot;
    private readonly ITimer _timer;
    private readonly Func<bool> _needsAllSlots;
    private readonly TimeSpan _slotPeriod;
    private int _slots = 1;
    private int _slot;
    private int _isRunning;

    public RaftTicker(TimeProvider time, TimeSpan interval, Func<bool> needsAllSlots, Action<int> onSlot)
    {
        _onSlot = onSlot;
        _needsAllSlots = needsAllSlots;
        _slotPeriod = interval / Slots;
        _timer = time.CreateTimer(
            static ticker => ((RaftTicker)ticker!).OnTimer(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );

        // Only now: the callback uses the timer.
        _timer.Change(_slotPeriod, interval);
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
            _onSlot(_slot);
            if (_slot == 0 && (_needsAllSlots() ? Slots : 1) is var slots && slots != _slots)
            {
                _slots = slots;
                var period = _slotPeriod * (Slots / slots);
                _timer.Change(period, period);
            }

            _slot = (_slot + 1) % _slots;
        }
        finally
        {
            Volatile.Write(ref _isRunning, 0);
        }
    }
}
