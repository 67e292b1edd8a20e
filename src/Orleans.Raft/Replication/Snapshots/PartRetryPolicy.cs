namespace Orleans.Raft.Replication;

/// <summary>
/// When a part of a snapshot is resent, and when its transfer is given up, in ticks. The wait doubles with each copy,
/// and for the next part starts at twice the time that this part took. Otherwise copies would fill a slow link, and a
/// slow transfer would fail and restart for ever.
/// </summary>
internal sealed class PartRetryPolicy(int electionTicks, long startTick)
{
    /// <summary>Copies of a part that go to a silo without an answer.</summary>
    private const int MaxAttempts = 10;

    /// <summary>Election timeouts that a copy is waited for at most.</summary>
    private const int MaxTimeouts = 16;

    /// <summary>
    /// Election timeouts that the receiver may take to store a part. Meanwhile the log behind the snapshot is kept, and
    /// a disk that hangs for good must not fill the others.
    /// </summary>
    private const int MaxStoringTimeouts = 300;

    private long _startTick = startTick;
    private long _dueTick = startTick;
    private long _wait = electionTicks;
    private int _attempts;

    /// <summary>True when too many copies of the part had no answer.</summary>
    public bool IsExhausted => _attempts >= MaxAttempts;

    /// <summary>True when the part is to be sent again, or given up.</summary>
    public bool IsDue(long tick) => tick >= _dueTick;

    /// <summary>A copy is on its way.</summary>
    public void Sent(long tick)
    {
        _attempts++;
        _dueTick = tick + _wait;
        _wait = Limit(2 * _wait);
    }

    /// <summary>The channel has not taken it.</summary>
    /// <param name="tick">Now.</param>
    /// <param name="isAttempt">False while it only waits for room.</param>
    public void Refused(long tick, bool isAttempt)
    {
        _attempts += isAttempt ? 1 : 0;
        _dueTick = tick + electionTicks;
    }

    /// <summary>The receiver has the part, and its disk takes its time.</summary>
    public void StillStoring(long tick)
    {
        if (tick - _startTick < MaxStoringTimeouts * electionTicks)
        {
            _attempts = 0;
        }
    }

    /// <summary>The receiver has stored the part; the next one follows.</summary>
    public void Stored(long tick)
    {
        _wait = Limit(2 * (tick - _startTick));
        _startTick = tick;
        _attempts = 0;
    }

    private long Limit(long ticks) => Math.Clamp(ticks, electionTicks, MaxTimeouts * electionTicks);
}
