using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>
/// Remembers when this silo became the leader of groups, by an election or a transfer. Leaders change too often for the
/// catalog's list of events, so each silo keeps its own log in memory, and the console merges those of the silos that run.
/// </summary>
internal sealed class LeadLog(string silo)
{
    private const int KeptEvents = 20;

    private readonly Lock _gate = new();
    private HashSet<RaftGroupId> _led = [];
    private LeadEvent[] _events = [];

    /// <summary>Takes the groups that the silo leads now, and returns the log.</summary>
    public LeadEvent[] Observe(IEnumerable<RaftGroupId> led, DateTimeOffset now)
    {
        lock (_gate)
        {
            var before = _led;
            _led = [.. led];
            if (_led.Except(before).Order(RaftGroupId.Order).ToArray() is [_, ..] gained)
            {
                var reason = $"{silo} has become the leader of {MessageText.List(gained)}";
                _events = [.. _events.TakeLast(KeptEvents - 1), new(now, reason)];
            }

            return _events;
        }
    }
}
