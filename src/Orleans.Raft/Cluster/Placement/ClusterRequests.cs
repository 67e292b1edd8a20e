using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Operators' requests: to take silos into or out of service, and to skip commands. Each request is written into the
/// catalog as desired state, and carried out afterwards.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="finder">Finds the groups that are named.</param>
/// <param name="control">Reads and changes the catalog.</param>
/// <param name="members">Knows which silos run.</param>
/// <param name="peers">Fetches the replicas' state.</param>
internal sealed partial class ClusterRequests(
    RaftSiloSettings settings,
    GroupFinder finder,
    ControlGroup control,
    IClusterMembers members,
    PeerClient peers
)
{
    /// <summary>How many replicas a family's groups should have, as this silo is configured.</summary>
    public int FactorOf(string family) => settings.Families.GetValueOrDefault(family)?.ReplicationFactor ?? 0;

    /// <summary>Takes a silo into service. Returns how many replicas it will be given.</summary>
    public async Task<int> AdmitAsync(string silo, CancellationToken cancellationToken)
    {
        var catalog = await control.ReadAsync(cancellationToken);
        var changes = SiloPlanner.Admit(catalog, silo, FactorOf, settings.Errors);
        await control.ProposeAsync(new MetaCommand { Changes = changes, Admit = silo }, cancellationToken);
        return changes.Length;
    }

    /// <summary>Takes a silo out of service. Returns how many replicas it will lose.</summary>
    public async Task<int> RetireAsync(string silo, CancellationToken cancellationToken)
    {
        var changes = Retire(await control.ReadAsync(cancellationToken), silo);
        await control.ProposeAsync(new MetaCommand { Changes = changes, Retire = silo }, cancellationToken);
        if (changes.Count(static change => change.Add.IsEmpty) is var lacking and > 0)
        {
            LogFewerReplicas(settings.Logger, silo, lacking);
        }

        await RelieveRetiredAsync(silo, changes, cancellationToken);
        return changes.Length;
    }

    /// <summary>
    /// Skips a command on which a group has stopped. Throws if the group has not stopped there, or if not all replicas
    /// have promised in time.
    /// </summary>
    public async Task SkipAsync(SkippedCommand request, CancellationToken cancellationToken)
    {
        await finder.FindAsync(request.Group, cancellationToken);
        var catalog = await control.ReadAsync(cancellationToken);
        if (!catalog.Skipped.Any(request.IsSameCommand) && await FindObstacleAsync(catalog, request) is { } reason)
        {
            throw settings.Errors.Refused($"{request} can't be passed over: {reason}. Nothing was changed.");
        }

        await control.ProposeAsync(new MetaCommand { Skip = request }, cancellationToken);
        var end = settings.Clock.Now + settings.RequestTimeout;
        while (true)
        {
            catalog = await control.ReadAsync(cancellationToken);
            if (catalog.Skipped.FirstOrDefault(request.IsSameCommand) is not { } known)
            {
                throw settings.Errors.Refused(
                    $"{request} can't be passed over: a replica has applied it meanwhile. Nothing was changed."
                );
            }

            if (known.IsDecided)
            {
                return;
            }

            if (settings.Clock.Now >= end)
            {
                var missing = catalog
                    .MayRun(request.Group)
                    .Where(replica => !known.Agreed.Contains(replica.Replica))
                    .Select(replica => replica.Silo);
                throw settings.Errors.Unavailable(
                    $"{request} is not passed over yet: {string.Join(", ", missing)} has not promised. The others "
                        + $"wait for it."
                );
            }

            await Task.Delay(settings.TickInterval * 2, settings.Time, cancellationToken);
        }
    }

    private async Task<string?> FindObstacleAsync(Catalog catalog, SkippedCommand request)
    {
        var holders = catalog.MayRun(request.Group).ToArray();
        var reports = (await peers.ReportAsync(holders.Select(holder => holder.Silo), request.Group))
            .SelectMany(silo => silo.Replicas)
            .ToDictionary(replica => replica.Replica);
        foreach (var holder in holders)
        {
            var report = reports.GetValueOrDefault(holder.Replica.Value);
            var reason =
                report is null ? "does not answer, and may have applied it"
                : HasStoppedThere(report) ? null
                : report.Fault.Length > 0 ? $"has stopped for another reason: {report.Fault}"
                : report.Applied >= request.Index ? "has applied it"
                : null;
            if (reason is not null)
            {
                return $"{holder.Silo} {reason}";
            }
        }

        return reports.Values.Any(HasStoppedThere) ? null : "no replica has stopped there";

        bool HasStoppedThere(ReplicaReport report) =>
            (report.StoppedEntry, report.StoppedOffset) == (request.Index, request.Offset);
    }

    // Silos that are removed at the same time may have been given each other's replicas. The last request detects that,
    // and moves those replicas on.
    private async Task RelieveRetiredAsync(
        string silo,
        ImmutableArray<PlacementChange> changes,
        CancellationToken cancellationToken
    )
    {
        var successors = changes.SelectMany(change => change.Add).Append(silo).ToHashSet(StringComparer.Ordinal);
        var end = settings.Clock.Now + settings.RequestTimeout;
        while (
            await control.ReadAsync(cancellationToken) is var catalog
            && SiloPlanner.FindRetiredSuccessor(catalog, successors) is { } retired
        )
        {
            // Refused while the other removal makes the same change, or while an earlier move is under way.
            var refusal = await TryRelieveAsync(catalog, retired, successors, cancellationToken);
            if (settings.Clock.Now > end)
            {
                throw settings.Errors.Busy(
                    $"{silo} is out of service. {retired}, which was taken out of service at the same time, is still to "
                        + $"keep some replicas: call RemoveSiloAsync for it once more. {refusal}"
                );
            }

            await Task.Delay(settings.TickInterval, settings.Time, cancellationToken);
        }
    }

    // Returns null on success, else the reason for the failure.
    private async Task<string?> TryRelieveAsync(
        Catalog catalog,
        string silo,
        HashSet<string> successors,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var changes = Retire(catalog, silo);
            successors.UnionWith(changes.SelectMany(change => change.Add));
            await control.ProposeAsync(new MetaCommand { Changes = changes }, cancellationToken);
            return null;
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            return exception.Message;
        }
    }

    private ImmutableArray<PlacementChange> Retire(Catalog catalog, string silo) =>
        SiloPlanner.Retire(catalog, silo, members.IsActive, settings.Errors);

    [LoggerMessage(
        EventId = (int)RaftEvent.FewerReplicas,
        Level = LogLevel.Warning,
        Message = "{Silo} goes out of service, and {Groups} groups have one replica fewer: no silo runs that could take "
            + "it. AddSiloAsync gives them to a silo that has none of the group."
    )]
    private static partial void LogFewerReplicas(ILogger logger, string silo, int groups);
}
