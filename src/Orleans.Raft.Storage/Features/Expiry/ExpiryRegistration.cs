using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>Registers the parts of expiry.</summary>
internal static class ExpiryRegistration
{
    /// <summary>Adds a provider's expiry, and with the first one what all providers of a silo share.</summary>
    public static void AddExpiry(this IServiceCollection services, string name)
    {
        services.AddPart(name, Create);
        services.AddSingleton(provider => provider.GetRequiredKeyedService<StateExpiry>(name));
        if (services.Any(static service => service.ServiceType == typeof(ClusterClock)))
        {
            return;
        }

        LocalActivations.AddTo(services);
        services.AddSummarizedLog<ExpirySweeper>([], category: LogCategories.Expiry);
        services.AddSingleton(CreateClock).AddSingleton(CreateShared).AddSingleton<SweepContext>();
        services.AddSingleton<ExpiryPeers>().AddSingleton<ExpiryPause>().AddSingleton<ExpiryManagement>();
        services.AddSingleton<IRaftExpiryManagement>(static one => one.GetRequiredService<ExpiryManagement>());
        services.AddSingleton<IHealthFindings>(static one => one.GetRequiredService<ExpiryManagement>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ExpirySweeper>();
    }

    /// <summary>A provider's expiry; null if it declares none.</summary>
    public static StateExpiry? Find(ProviderParts parts) =>
        parts.Options.Indexes.Any(static index => index is RaftExpiry) ? parts.Own<StateExpiry>() : null;

    private static StateExpiry Create(ProviderParts parts) =>
        new(
            parts.Own<LocalIndexes>(),
            parts.Router,
            parts.Own<StateRecords>(),
            RaftOutboxRegistration.CreateOutbox(parts),
            parts.Shared<ExpiryServices>()
        );

    private static bool IsOfCluster(IServiceProvider services) =>
        IFamilyCatalog.Of(services.GetRequiredService<IRaftGroupFactory>()).IsOfCluster;

    private static ExpiryServices CreateShared(IServiceProvider services) =>
        new(
            ClusterClock.Of(services),
            SiloTime.Of(services),
            new ExpiryMetrics(services.GetRequiredService<IMeterFactory>()),
            IsOfCluster(services) ? services.GetRequiredService<ExpiryPause>() : null
        );

    // Groups that the application supplies belong to no cluster, so there is only this silo's clock.
    private static ClusterClock CreateClock(IServiceProvider services)
    {
        var time = SiloTime.Of(services);
        return IsOfCluster(services)
            ? new ClusterClock(time, services.GetRequiredService<ExpiryPeers>().PollClocks)
            : new ClusterClock(time, () => new ClockPoll([Task.FromResult<DateTimeOffset?>(time.GetUtcNow())], 1));
    }
}
