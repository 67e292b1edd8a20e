namespace Orleans.Raft.Replication;

/// <summary>
/// Keeps a silo's heartbeats from growing with the size of its cluster.
/// <para>
/// Each silo calls the leaders of all groups, so it soon has a channel to every other silo. But only its
/// <em>neighbors</em>, with which it shares a group, must be watched closely: a sleeping replica learns from their
/// channels that its leader is lost. The other channels share a fixed number of heartbeats, so each of them gets fewer in
/// a larger cluster. A call to such a silo that has ended unnoticed is sent again, like one that was under way when it
/// ended. Used on the channels' scheduler.
/// </para>
/// </summary>
/// <param name="findNeighbors">Lists the silos of the groups of which this silo has a replica.</param>
internal sealed class HeartbeatPace(Func<IEnumerable<string>> findNeighbors)
{
    // The other channels together send as many heartbeats as this many channels to neighbors.
    private const int SharedChannels = 8;

    private static readonly TimeSpan UpdateInterval = TimeSpan.FromSeconds(1);

    private HashSet<string> _distant = [];
    private TimeSpan? _updatedAt;

    /// <summary>By which factor the heartbeats to a silo are rarer than those to a neighbor.</summary>
    public int StretchOf(string peer) => _distant.Contains(peer) ? ((_distant.Count - 1) / SharedChannels) + 1 : 1;

    /// <summary>Finds the neighbors again, if that is due.</summary>
    /// <param name="answering">The silos that answer on their channels.</param>
    /// <param name="now">The present time.</param>
    public void Update(IReadOnlyCollection<string> answering, TimeSpan now)
    {
        if (answering.Count <= SharedChannels)
        {
            _distant.Clear();
        }
        else if (!(now - _updatedAt < UpdateInterval))
        {
            (_distant, _updatedAt) = ([.. answering.Except(findNeighbors())], now);
        }
    }
}
