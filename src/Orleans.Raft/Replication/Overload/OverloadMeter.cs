namespace Orleans.Raft.Replication;

/// <summary>Counts what an overload has cost a silo's callers, for the status. Any thread may use it.</summary>
internal sealed class OverloadMeter
{
    // How long an overload is reported after its last sign.
    private static readonly TimeSpan Lingering = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private (long Reads, long Writes, TimeSpan Wait) _costs;
    private TimeSpan? _seenAt;

    /// <summary>Records rejected requests, or a request that has waited for long in a line that moves.</summary>
    public void Record(TimeSpan now, int reads = 0, int writes = 0, TimeSpan wait = default)
    {
        lock (_gate)
        {
            var sum = Read(now) ?? default;
            _costs = (sum.Reads + reads, sum.Writes + writes, wait > sum.Wait ? wait : sum.Wait);
            _seenAt = now;
        }
    }

    /// <summary>The rejections and the longest wait of the present overload; null if there is none.</summary>
    public (long Reads, long Writes, TimeSpan Wait)? Read(TimeSpan now)
    {
        lock (_gate)
        {
            return now - _seenAt < Lingering ? _costs : null;
        }
    }
}
