using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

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

    /// <summary>Takes the replicas that lead now, and returns the log.</summary>
    public LeadEvent[] Observe(Replica[] leaders, DateTimeOffset now)
    {
        lock (_gate)
        {
            var gained = leaders
                .Where(one => !_led.Contains(one.Group))
                .GroupBy(static one => one.LeadCause, static one => one.Group)
                .Select(same => Describe(same.Key, same.Order(RaftGroupId.Order), now));
            _events = [.. _events.Concat(gained).TakeLast(KeptEvents)];
            _led = [.. leaders.Select(static one => one.Group)];
            return _events;
        }
    }

    private LeadEvent Describe(LeadCause cause, IEnumerable<RaftGroupId> groups, DateTimeOffset now)
    {
        var why = cause switch
        {
            LeadCause.Election => "by an election, because no leader was heard",
            LeadCause.HandOver => "by a hand-over, as for an operator's request, a stop, a move or a slow silo",
            LeadCause.Balancing => "to balance the leaders",
        };
        return new(now, $"{silo} has become the leader of {MessageText.List(groups)} {why}")
        {
            IsRoutine = cause is LeadCause.Balancing,
        };
    }
}
