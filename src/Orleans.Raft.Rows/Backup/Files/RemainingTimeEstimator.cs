namespace Orleans.Raft.Storage.Backup;

/// <summary>Estimates how long one step of a backup or restore will still take, from its mean rate so far.</summary>
internal sealed class RemainingTimeEstimator(TimeProvider time)
{
    private static readonly TimeSpan LeastSample = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Longest = TimeSpan.FromDays(365);

    private (long At, double Done)? _first;

    /// <summary>The first call starts the measurement. Null until there is a rate.</summary>
    public TimeSpan? After(double done, double total)
    {
        var first = _first ??= (time.GetTimestamp(), done);
        var elapsed = time.GetElapsedTime(first.At);
        if (elapsed < LeastSample || done <= first.Done || done > total)
        {
            return null;
        }

        var seconds = elapsed.TotalSeconds * (total - done) / (done - first.Done);
        return TimeSpan.FromSeconds(Math.Ceiling(Math.Min(seconds, Longest.TotalSeconds)));
    }
}
