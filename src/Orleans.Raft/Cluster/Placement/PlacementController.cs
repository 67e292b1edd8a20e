using System.Collections.Immutable;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Carries out the desired state: brings the replicas of the groups that this silo leads to where the catalog places
/// them, one step at a time.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="catalog">Holds the desired state.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="control">Records the replicas that have left.</param>
/// <param name="peers">Fetches the replicas' state.</param>
/// <param name="progress">Shows whether the catalog is as new as the silo's start.</param>
internal sealed partial class PlacementController(
    RaftSiloSettings settings,
    CatalogView catalog,
    GroupRegistry groups,
    ControlGroup control,
    PeerClient peers,
    SiloJoinProgress progress
)
{
    private const int TicksPerRound = 4;

    // Holds true while a round is due.
    private readonly Channel<bool> _due = Channel.CreateBounded<bool>(1);

    // For groups that this silo leads: the placement that each has reached.
    private readonly Dictionary<RaftGroupId, GroupPlacement> _reached = [];
    private int _ticks;

    /// <summary>Makes a round due on every fourth tick; an idle silo ticks rarely. Called by the ticker only.</summary>
    public void OnTick()
    {
        _ticks = (_ticks + 1) % TicksPerRound;
        if (_ticks == 0)
        {
            _due.Writer.TryWrite(true);
        }
    }

    /// <summary>Runs rounds until the silo stops.</summary>
    public Task RunAsync(CancellationToken stopping) =>
        RoundLoop.RunAsync(
            _due.Reader.ReadAsync,
            RunOnceAsync,
            exception =>
                RoundLoop.LogFailed(settings.Logger, settings.Silo, "bringing groups to their places", exception),
            stopping
        );

    private async Task RunOnceAsync(CancellationToken stopping)
    {
        if (!progress.IsSettled)
        {
            // After a start the catalog may be older than a group's configuration (docs/safety/history.md#replacement).
            return;
        }

        foreach (var placement in catalog.Current?.Placements.Values ?? [])
        {
            if (groups.ReplicaOf(placement.Group) is not { Fault: null, IsLeader: true } replica)
            {
                // Checks again once this silo leads: another leader may follow an older catalog, and bring back a
                // replica that has left.
                _reached.Remove(placement.Group);
            }
            else if (
                !_reached.TryGetValue(placement.Group, out var reached) || !CatalogGroups.IsSame(reached, placement)
            )
            {
                await TakeStepAsync(replica, placement, stopping);
            }
        }
    }

    private async Task TakeStepAsync(Replica replica, GroupPlacement placement, CancellationToken stopping)
    {
        try
        {
            var step = await replica
                .ApproachAsync(placement, await FindPartialAsync(replica, placement))
                .WaitAsync(PeerClient.Timeout, settings.Time, stopping);
            if (step.IsDone)
            {
                _reached[placement.Group] = placement;
            }

            foreach (var left in step.Left)
            {
                await control.TryProposeAsync(new MetaCommand.Forget(placement.Group, left), stopping);
            }
        }
        catch (Exception exception)
            when (exception is TimeoutException || replica is not { Fault: null, IsLeader: true })
        {
            // The replica is busy or has stopped; the next leader goes on from the log.
            LogRequestFailed(settings.Logger, placement.Group, replica.Id, exception.Message);
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            // One group's failure must not keep the other groups from moving.
            RoundLoop.LogFailed(settings.Logger, settings.Silo, $"bringing {placement.Group} to its place", exception);
        }
    }

    // Finds replicas that lack payloads. Payloads in a backing storage don't come with the log or a snapshot: a replica
    // fetches them from the others, possibly long after its log has caught up.
    private async Task<ImmutableArray<ReplicaId>> FindPartialAsync(Replica replica, GroupPlacement placement) =>
        replica.Place is null
            ? []
            : MembershipPlanner.FindPartial(
                await peers.ReportAsync(placement.Replicas.Select(member => member.Silo), placement.Group),
                placement
            );

    [LoggerMessage(
        EventId = (int)RaftEvent.RequestFailed,
        Level = LogLevel.Debug,
        Message = "Replica {Group} {Replica}: the request for the next step of its membership failed: {Reason}."
    )]
    private static partial void LogRequestFailed(ILogger logger, RaftGroupId group, ReplicaId replica, string reason);
}
