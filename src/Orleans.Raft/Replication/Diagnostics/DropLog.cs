using System.Collections.Concurrent;

namespace Orleans.Raft.Replication;

/// <summary>
/// Limits the log lines about drops: the first of a peer and reason, then one per interval. All of them are counted.
/// </summary>
internal sealed class DropLog(IReplicaClock clock)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<(string Peer, DropReason Reason), TimeSpan> _lastLogged = new();

    /// <summary>True if this drop is to be logged.</summary>
    public bool IsDue(string peer, DropReason reason)
    {
        var now = clock.Now;
        if (_lastLogged.TryGetValue((peer, reason), out var last) && now - last < Interval)
        {
            return false;
        }

        _lastLogged[(peer, reason)] = now;
        return true;
    }
}
