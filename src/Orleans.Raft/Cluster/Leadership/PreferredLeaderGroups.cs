using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Gives <see cref="LeaderBalancer"/> the state of the groups whose first choice is this silo, and asks their present
/// leaders for leadership.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="catalog">What is decided.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="channels">Knows which silos answer.</param>
/// <param name="peers">Sends requests to the leaders.</param>
/// <param name="stalls">Knows how long the silo's work waits.</param>
/// <param name="gathering">May put other first choices in place of the catalog's.</param>
/// <param name="mayLead">Whether this silo is well enough to ask for leadership, and the autopilot is not paused.</param>
internal sealed partial class PreferredLeaderGroups(
    RaftSiloSettings settings,
    CatalogView catalog,
    GroupRegistry groups,
    ChannelHub channels,
    PeerClient peers,
    StallMonitor stalls,
    LeaderGathering gathering,
    Func<bool> mayLead
) : ILeaderBalancingPort
{
    private readonly CallMeter _calls = new(groups, settings.Clock);
    private HashSet<RaftGroupId>? _plan;

    /// <inheritdoc/>
    public bool IsStrained => stalls.Delay > settings.ElectionTimeout / 50;

    /// <inheritdoc/>
    public object? Plan
    {
        get
        {
            if (!mayLead() || catalog.Current is not { } current)
            {
                return null;
            }

            var preferred = gathering
                .PlanOf(current)
                .Where(choice => choice.Value == settings.Silo)
                .Select(choice => choice.Key)
                .ToHashSet();

            // Keeps the old set if the groups are the same, so that the balancer sees no new plan.
            return _plan = _plan?.SetEquals(preferred) is true ? _plan : preferred;
        }
    }

    /// <inheritdoc/>
    public bool WasBusy() => _calls.WasBusy();

    /// <inheritdoc/>
    public IReadOnlyCollection<PreferredGroupView> Look()
    {
        var views = new List<PreferredGroupView>();
        foreach (var id in _plan!)
        {
            if (groups.TryFind(id, out var group) && group.Replica is { } replica)
            {
                var canAsk = LeaderOf(group, replica) is { } leader && channels.IsAlive(leader);
                var whyNot = replica.WhyNotReady(GroupRuntime.ReadyLag);
                views.Add(new PreferredGroupView(id, replica.IsLeader, canAsk, whyNot, replica.GivenAwayTerm));
            }
        }

        return views;
    }

    /// <inheritdoc/>
    public async Task<LeadershipRequestOutcome> RequestLeadershipAsync(
        RaftGroupId group,
        CancellationToken cancellationToken
    )
    {
        if (
            !groups.TryFind(group, out var own)
            || own.Replica is not { } replica
            || LeaderOf(own, replica) is not { } leader
        )
        {
            return new("its leader is not known any more");
        }

        // Asks the leader how far this replica lags: the replica knows nothing of entries that were not sent yet.
        var reports = await peers.ReportAsync([leader], group);
        if (
            reports.SelectMany(report => report.Replicas).FirstOrDefault() is not { Role: (int)RaftRole.Leader } leading
        )
        {
            return new($"{leader} does not answer or does not lead any more");
        }

        var seen = leading.Peers.FirstOrDefault(peer => peer.Replica == replica.Id.Value);
        if (seen is null || leading.Committed - seen.Match > GroupRuntime.ReadyLag)
        {
            return new($"{leader} sees this replica at {seen?.Match ?? 0} of {leading.Committed}");
        }

        if (LeaderBalancer.WouldCostSnapshot(leading.Peers, replica.CompactedIndex))
        {
            return new(IsPostponed: true);
        }

        var transfer = new LeaderTransfer { Group = group.ToString(), Replica = replica.Id.Value };
        replica.OnLeadershipRequested(leading.Term);
        var answer = await peers.ActAsync(leader, new PeerRequest { Transfer = transfer });
        var deadline = Deadline.After(2 * settings.ElectionTimeout, settings.Time);
        if (await deadline.UntilAsync(() => replica.IsLeader, settings.TickInterval, cancellationToken))
        {
            return default;
        }

        replica.OnLeadershipRequested(term: 0);
        return new($"{leader} answers: {answer.Reason}");
    }

    /// <inheritdoc/>
    public void OnRequested(RaftGroupId group, string? failure)
    {
        settings.Metrics.LeadershipRequested(group.Name, failure is null);
        LogLeaderClaimed(settings.Logger, group, settings.Silo, failure ?? "leads now");
    }

    // The leader's silo; null if no leader is known, or this silo leads.
    private string? LeaderOf(GroupRuntime group, Replica replica) =>
        group.Descriptor.SiloOf(replica.Leader) is { } leader && leader != settings.Silo ? leader : null;

    [LoggerMessage(
        EventId = (int)RaftEvent.LeaderClaimed,
        Level = LogLevel.Information,
        Message = "Replica {Group} on {Silo}: requested leadership, since this silo is the group's first choice: "
            + "{Result}."
    )]
    private static partial void LogLeaderClaimed(ILogger logger, RaftGroupId group, string silo, string result);
}
