using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Moves the leadership of a silo's preferred groups back to the silo, one group at a time, once the silo has been
/// healthy for a while. Only a group's first choice requests leadership, and only while it does not lead, so a group
/// moves at most once for each failure. After the silo gave leadership away (its disk hung, or an operator moved it) or
/// requested it in vain, the balancer leaves that group alone for a while, twice as long each time.
/// </summary>
/// <remarks>
/// A process that has just started runs code that is not optimized yet, and a slow leader slows down the callers of all
/// silos. So under load, a new silo takes a part of its groups in each round, and skips every other round while it is
/// strained.
/// </remarks>
internal sealed class LeaderBalancer(ILeaderBalancingPort port, IReplicaClock clock, TimeSpan interval)
{
    // Pause after leadership was given away or requested in vain: long enough for a disk to recover, short enough for
    // leadership to return within a minute at the default interval.
    private const int HoldIntervals = 6;
    private const int MaxDoublings = 6;

    // At the default interval: the groups return within half a minute, and a silo is new for two minutes.
    private const int WarmUpParts = 6;
    private const int WarmUpIntervals = 24;

    private readonly TimeSpan _warmAt = clock.Now + (interval * WarmUpIntervals);
    private Dictionary<RaftGroupId, LeadershipRequest> _requests = [];
    private bool _hasLooked;
    private bool _hasSkipped;
    private object? _plan;
    private TimeSpan _since;

    /// <summary>
    /// True if a change of leader would restart a snapshot, or cause one: a replica that is catching up lacks entries
    /// which the new leader has cut.
    /// </summary>
    /// <param name="peers">The replicas as the present leader sees them.</param>
    /// <param name="compacted">The last index that the new leader has cut.</param>
    public static bool WouldCostSnapshot(IEnumerable<PeerReport> peers, long compacted) =>
        peers.Any(peer => peer.State == "snapshot" || (peer.IsActive && peer.Match < compacted));

    /// <summary>Runs one round: requests the leadership of one group after the other until none is left.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var plan = port.Plan;
        if (plan is null || !ReferenceEquals(plan, _plan))
        {
            _plan = plan;
            _since = clock.Now;
            return;
        }

        // FindNext runs even before the interval is over, so that it notices leadership given away meanwhile.
        var most = CountAllowed();
        while (
            FindNext() is { } group && most-- > 0 && clock.Now - _since >= interval && ReferenceEquals(plan, port.Plan)
        )
        {
            var (failure, isPostponed) = await port.RequestLeadershipAsync(group, cancellationToken)
                .ConfigureAwait(false);
            if (isPostponed)
            {
                _requests[group] = _requests[group] with { NotBefore = clock.Now + interval };
                continue;
            }

            if (failure is not null)
            {
                Hold(group, clock.Now);
            }

            port.OnRequested(group, failure);
        }
    }

    // How many groups the silo may ask for in this round.
    private int CountAllowed()
    {
        if (clock.Now >= _warmAt || !port.WasBusy())
        {
            return int.MaxValue;
        }

        _hasSkipped = port.IsStrained && !_hasSkipped;
        return _hasSkipped ? 0 : (port.Look().Count + WarmUpParts - 1) / WarmUpParts;
    }

    // The group to ask for; null if there is none.
    private RaftGroupId? FindNext()
    {
        var views = port.Look();
        var now = clock.Now;
        var known = _requests;
        _requests = [];
        foreach (var view in views)
        {
            // What the silo gave away while another was the first choice says nothing against it.
            var leadershipRequest = known.GetValueOrDefault(
                view.Group,
                new(_hasLooked ? view.GivenAwayTerm : 0, 0, default)
            );
            _requests[view.Group] = leadershipRequest with { GivenAwayTerm = view.GivenAwayTerm };
            if (leadershipRequest.GivenAwayTerm != view.GivenAwayTerm)
            {
                Hold(view.Group, now);
            }
        }

        _hasLooked = true;
        return views
            .Where(view => !view.Leads && view.CanAsk && view.WhyNot is null && now >= _requests[view.Group].NotBefore)
            .OrderBy(view => view.Group, RaftGroupId.Order)
            .Select(view => (RaftGroupId?)view.Group)
            .FirstOrDefault();
    }

    private void Hold(RaftGroupId group, TimeSpan now)
    {
        var leadershipRequest = _requests[group];
        var pause = Backoff.Doubling(interval * HoldIntervals, MaxDoublings).After(leadershipRequest.Holds);
        _requests[group] = leadershipRequest with { Holds = leadershipRequest.Holds + 1, NotBefore = now + pause };
    }

    private readonly record struct LeadershipRequest(long GivenAwayTerm, int Holds, TimeSpan NotBefore);
}
