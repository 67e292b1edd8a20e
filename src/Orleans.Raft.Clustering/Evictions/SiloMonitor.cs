using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Looks at the other silos several times per second, from the stage at which Orleans begins to probe them. It keeps
/// the <see cref="EvictionGate"/> informed, and ends two waits of Orleans for silos that are gone.
/// </summary>
internal sealed partial class SiloMonitor(
    ClusteringNode node,
    ILocalSiloDetails self,
    IClusterMembershipService membership,
    EvictionGate gate,
    ProbeSettings settings,
    OrleansConnections connections,
    DirectoryCaches caches,
    ILoggerFactory loggers
) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    // Applications filter by this category, so it does not follow the name of the class.
    private const string LogCategory = "Orleans.Raft.Storage.Clustering.SiloWatch";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    // A silo that has stopped itself may still send answers.
    private static readonly TimeSpan LastAnswers = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _stopping = new();
    private readonly ILogger _logger = loggers.CreateLogger(LogCategory);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(SiloMonitor), ServiceLifecycleStage.ValidateInitialConnectivity, Start, _ =>
            _stopping.CancelAsync()
        );

    /// <summary>Orleans does not stop a silo whose start has failed.</summary>
    public void Dispose() => _stopping.Cancel();

    private Task Start(CancellationToken cancellationToken)
    {
        if (settings.EvictAfter is { } limit)
        {
            LogApplied(limit);
        }
        else
        {
            LogNotApplied(settings.IsChosen ? LogLevel.Warning : LogLevel.Information, settings.Obstacle);
        }

        _ = Task.Run(
            () =>
                RoundLoop.RunAsync(
                    Interval,
                    node.Time,
                    LookAsync,
                    failure => RoundLoop.LogFailed(_logger, self.Name, "watching the other silos", failure),
                    _stopping.Token
                ),
            CancellationToken.None
        );
        return Task.CompletedTask;
    }

    private async Task LookAsync(CancellationToken stopping)
    {
        var members = membership.CurrentSnapshot.Members;
        var others = members.Values.Where(silo => !silo.SiloAddress.Equals(self.SiloAddress)).ToList();
        gate.Look(others.FindAll(static silo => silo.Status is not SiloStatus.Dead));
        others.FindAll(static silo => silo.Status is SiloStatus.Dead).ForEach(Disconnect);

        // With each look, since a grain that has yet to deactivate is cached again by its next call.
        caches.Forget(
            others
                .Where(static silo => silo.Status is SiloStatus.ShuttingDown or SiloStatus.Stopping)
                .Select(static silo => silo.SiloAddress)
                .ToHashSet()
        );

        // A joining silo must reach every active one, but probes only those whose rows are 90 s old. After a power cut,
        // no silo is left that would evict the missing ones sooner.
        if (
            settings.EvictAfter is not null
            && members.GetValueOrDefault(self.SiloAddress) is { Status: SiloStatus.Joining }
            && node.Voter is { HasLeader: true, Table: { } table }
            && EvictionRules.IsRestarting(table)
        )
        {
            foreach (var silo in others.Where(silo => IsMissing(silo) && gate.MayEvict(silo.SiloAddress, table)))
            {
                LogMissing(silo.Name, silo.SiloAddress);
                gate.OnMissing(silo.SiloAddress);
                await membership.TryKill(silo.SiloAddress).WaitAsync(stopping).ConfigureAwait(false);
            }
        }
    }

    private bool IsMissing(ClusterMember silo) =>
        silo.Status is SiloStatus.Active && gate.SilenceOf(silo.SiloAddress) >= settings.EvictAfter;

    // Orleans fails the pending calls when a silo is declared dead, but keeps the connection for ten more seconds. What
    // it sends there meanwhile would wait for the response timeout.
    private void Disconnect(ClusterMember silo)
    {
        if (connections.AreKnown && connections.SilenceOf(silo.SiloAddress) >= LastAnswers)
        {
            connections.CloseAsync(silo.SiloAddress).Ignore();
            connections.FailCalls(silo.SiloAddress);
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "A silo that is silent for {EvictAfter} is evicted.")]
    private partial void LogApplied(TimeSpan evictAfter);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Silo {Name} ({Silo}) has not returned with the majority of the voters, and is evicted."
    )]
    private partial void LogMissing(string name, SiloAddress silo);

    [LoggerMessage(Message = "RaftClusteringOptions.EvictAfter has no effect, because {Obstacle}.")]
    private partial void LogNotApplied(LogLevel level, string? obstacle);
}
