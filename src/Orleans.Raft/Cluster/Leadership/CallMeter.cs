using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Tells the leader balancer whether a new silo is under load. It counts the calls that the silo has made, the
/// reads that it has answered for other silos, and the entries that it has applied, which include their writes.
/// </summary>
/// <param name="groups">The silo's groups.</param>
/// <param name="clock">Its clock.</param>
internal sealed class CallMeter(GroupRegistry groups, IReplicaClock clock)
{
    // A silo with fewer has time to spare.
    private const double BusyPerSecond = 100;

    // More than one step of the balancer causes.
    private const int Own = 16;

    private (TimeSpan At, long Count) _last = (clock.Now, Count(groups));

    /// <summary>Whether the silo has been busy since the last question.</summary>
    public bool WasBusy()
    {
        var before = _last;
        _last = (clock.Now, Count(groups));
        return _last.Count - before.Count - Own > BusyPerSecond * (_last.At - before.At).TotalSeconds;
    }

    private static long Count(GroupRegistry groups) =>
        groups.All.Sum(static group =>
            group.Client.Done.Writes
            + group.Client.Done.Reads
            + (group.Replica is { } own ? own.Applied + own.RemoteReads : 0)
        );
}
