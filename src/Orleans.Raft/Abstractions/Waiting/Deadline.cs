namespace Orleans.Raft;

/// <summary>
/// The end of the time that an operation has for all of its attempts. It is measured with the monotonic clock, and
/// interrupts nothing: the operation looks at it between attempts. A pause that begins before the deadline has its full
/// length, so the last attempt comes at the deadline or after it, and sees whatever has happened in time.
/// </summary>
internal readonly struct Deadline
{
    private readonly TimeSpan _limit;
    private readonly TimeProvider _time;
    private readonly long _began;

    private Deadline(TimeSpan limit, TimeProvider time)
    {
        _limit = limit;
        _time = time;
        _began = time.GetTimestamp();
    }

    /// <summary>The time until the deadline; zero once it has passed.</summary>
    public TimeSpan Left
    {
        get
        {
            var elapsed = _time.GetElapsedTime(_began);
            return elapsed < _limit ? _limit - elapsed : TimeSpan.Zero;
        }
    }

    public bool HasPassed => Left == TimeSpan.Zero;

    /// <summary>A deadline that is counted from now.</summary>
    public static Deadline After(TimeSpan limit, TimeProvider time) => new(limit, time);

    /// <summary>Pauses before another attempt. Returns false at once if the deadline has passed.</summary>
    /// <exception cref="OperationCanceledException">The pause was cancelled.</exception>
    public async Task<bool> TryPauseAsync(TimeSpan pause, CancellationToken cancellationToken)
    {
        if (HasPassed)
        {
            return false;
        }

        await Task.Delay(pause, _time, cancellationToken).ConfigureAwait(false);
        return true;
    }

    /// <summary>Polls a condition, on the caller's scheduler. Returns false if it does not hold in time.</summary>
    /// <exception cref="OperationCanceledException">A pause was cancelled.</exception>
    public async Task<bool> UntilAsync(Func<bool> condition, TimeSpan pause, CancellationToken cancellationToken)
    {
        while (!condition())
        {
            if (!await TryPauseAsync(pause, cancellationToken))
            {
                return false;
            }
        }

        return true;
    }
}
