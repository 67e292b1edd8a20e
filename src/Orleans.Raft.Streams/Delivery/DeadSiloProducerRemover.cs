using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Rows;
using Orleans.Storage;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Removes the registrations that agents of dead silos have left in a Raft storage of subscriptions.</summary>
/// <remarks>
/// A running agent's registrations are removed by <see cref="StaleProducerRemover"/>. Those of a silo that has crashed stay
/// until their stream is used again, which may be never. So the leader of the first queue reads through the storage
/// once, and again after a silo has died. An address of a dead silo is never used again, so this cannot race with a registration.
/// </remarks>
internal sealed partial class DeadSiloProducerRemover(IServiceProvider services, StreamQueues provider, ILogger logger)
{
    private const int MaxCalls = 8;

    private readonly IClusterMembershipService _membership = services.GetRequiredService<IClusterMembershipService>();
    private readonly SiloAddress _own = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    // The dead silos at the last complete pass; null before it.
    private HashSet<SiloAddress>? _passed;

    /// <summary>Looks once in each period after which agents forget a silent stream.</summary>
    public Task RunAsync(CancellationToken stopping)
    {
        var period = services
            .GetRequiredService<IOptionsMonitor<StreamPullingAgentOptions>>()
            .Get(provider.Name)
            .StreamInactivityPeriod;
        var interval = TimeSpan.FromTicks(Math.Clamp(period.Ticks, TimeSpan.TicksPerSecond, TimeSpan.TicksPerDay));
        return RoundLoop.RunAsync(
            interval,
            provider.Time,
            RemoveAsync,
            error => LogFailed(error, provider.Name),
            stopping
        );
    }

    private async Task RemoveAsync(CancellationToken cancellationToken)
    {
        HashSet<SiloAddress> dead = [.. _membership.CurrentSnapshot.Members.Keys.Where(IsDead)];
        if (
            provider.Found is not [{ IsLedHere: true }, ..]
            || !provider.IsOpen
            || _passed?.IsSupersetOf(dead) is true
            || FindStorage() is not { } storage
        )
        {
            return;
        }

        var pubSub = OrleansStreaming.PubSubOf(services, provider.Name);
        var abandoned = storage
            .ReadAllAsync(cancellationToken)
            .SelectMany(OrleansStreaming.AgentsOf)
            .Where(one =>
                one.Stream.ProviderName == provider.Name
                && SystemTargetGrainId.TryParse(one.Agent, out var agent)
                && IsDead(agent.GetSiloAddress())
            );
        await Parallel.ForEachAsync(
            abandoned,
            new ParallelOptions { MaxDegreeOfParallelism = MaxCalls, CancellationToken = cancellationToken },
            async (one, token) => await pubSub.UnregisterProducer(one.Stream, one.Agent, token)
        );
        _passed = dead;
    }

    // The membership table forgets dead silos. But an unknown silo that has started after this one may just be joining.
    private bool IsDead(SiloAddress silo) =>
        _membership.CurrentSnapshot.GetSiloStatus(silo) switch
        {
            SiloStatus.Dead => true,
            SiloStatus.None => silo.Generation < _own.Generation,
            _ => false,
        };

    private IStateList? FindStorage() =>
        services.GetKeyedService<IStateList>(
            services.GetKeyedService<IGrainStorage>(provider.Name) is null
                ? ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME
                : provider.Name
        );

    [LoggerMessage(
        7,
        LogLevel.Warning,
        "The stream provider '{Name}' could not remove the registrations of dead silos from the storage of subscriptions; this is retried"
    )]
    private partial void LogFailed(Exception exception, string name);
}
