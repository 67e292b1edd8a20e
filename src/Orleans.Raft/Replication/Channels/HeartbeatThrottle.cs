namespace Orleans.Raft.Replication;

/// <summary>
/// Keeps a silo's heartbeats from growing with the size of its cluster.
/// <para>
/// Each silo calls the leaders of all groups, so it soon has a channel to every other silo. Its <em>neighbors</em>,
/// with which it shares a group, matter most: a sleeping replica learns from their channels that its leader is lost.
/// After many moves, most silos may be neighbors. So the neighbors share a fixed number of heartbeats, and the other
/// channels share a smaller one. Each channel thus gets fewer in a larger cluster.
/// </para>
/// <para>
/// Heartbeats only reveal the end of a silo that is not called. A call or a replica that wakes sends a batch at once,
/// whose deadline does not depend on this pace. Used on the channels' scheduler.
/// </para>
/// </summary>
/// <param name="findNeighbors">Lists the silos of the groups of which this silo has a replica.</param>
internal sealed class HeartbeatThrottle(Func<IEnumerable<string>> findNeighbors)
{
    // Each kind of channel together sends as many heartbeats as this many channels at the full rate.
    private const int NeighborChannels = 16;
    private const int DistantChannels = 8;

    private static readonly TimeSpan UpdateInterval = TimeSpan.FromSeconds(1);

    private HashSet<string> _distant = [];
    private int _neighbors;
    private TimeSpan? _updatedAt;

    /// <summary>By which factor the heartbeats to a silo are rarer than the full rate.</summary>
    public int StretchOf(string peer) =>
        _distant.Contains(peer) ? Stretch(_distant.Count, DistantChannels) : Stretch(_neighbors, NeighborChannels);

    /// <summary>Finds the neighbors again, if that is due.</summary>
    /// <param name="answering">The silos that answer on their channels.</param>
    /// <param name="now">The present time.</param>
    public void Update(IReadOnlyCollection<string> answering, TimeSpan now)
    {
        if (answering.Count <= DistantChannels)
        {
            _distant.Clear();
            _neighbors = 0;
        }
        else if (!(now - _updatedAt < UpdateInterval))
        {
            _distant = [.. answering.Except(findNeighbors())];
            _updatedAt = now;
            _neighbors = answering.Count - _distant.Count;
        }
    }

    private static int Stretch(int channels, int atFullRate) => Math.Max(1, (channels + atFullRate - 1) / atFullRate);
}
