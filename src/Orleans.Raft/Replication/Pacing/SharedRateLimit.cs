namespace Orleans.Raft.Replication;

/// <summary>
/// A rate that several users share. Each use takes its part of the time, behind all earlier uses. Time that passes
/// unused is not saved up. Used from any thread.
/// </summary>
internal sealed class SharedRateLimit
{
    private readonly Lock _gate = new();
    private TimeSpan _usedUntil;

    /// <summary>Takes some of the time from a moment on, but none beyond a limit. Returns when that part ends.</summary>
    public TimeSpan Take(TimeSpan length, TimeSpan from, TimeSpan? limit = null)
    {
        lock (_gate)
        {
            var end = (_usedUntil > from ? _usedUntil : from) + length;
            return _usedUntil = limit < end ? limit.Value : end;
        }
    }
}
